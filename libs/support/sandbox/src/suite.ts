/** Selects the cipher suite for test fleets. Tests that start processes can run with any suite. */
import { suiteNames } from '@secagg/crypto';
import { type RoundConfig } from '@secagg/schema';

/**
 * Returns the suite named by `TEST_SUITE`, which defaults to `pad`.
 * @throws Error if the suite is unknown
 */
export function suiteUnderTest(name = process.env.TEST_SUITE ?? 'pad'): RoundConfig['suite'] {
  if (!suiteNames.includes(name))
    throw new Error(`invalid TEST_SUITE: expected one of ${suiteNames.join(', ')}, got ${name}`);
  return name as RoundConfig['suite'];
}
