/**
 * Scales the waits for the committee with the size of a round.
 *
 * The waits end as soon as the members respond, so a generous estimate costs time only if a member fails.
 */
import { type RoundConfig } from '@secagg/schema';
import { layoutDimension } from '@secagg/schema/internal/layout/layout';
import { PREPARATION_MS } from './preparation-time';

/** Like a router's allowances, this is about ten times the cost on an idle machine. */
const PER_CONTRIBUTION_MS = 10;
/** The work that the unscaled waits cover. */
const COVERED_MS = 30_000;
/** With default settings, the votes are then still due before members erase the secrets of a replaced epoch. */
const MAX_FACTOR = 10;

type RoundSize = Pick<RoundConfig, 'layout' | 'verified_inputs'>;

/** Returns the time that a member on a busy machine needs to check this many contributions. */
export function estimateCheckingMs(config: RoundSize, contributions: number): number {
  // Checking a contribution takes no longer than preparing it.
  const perCoordinate = config.verified_inputs ? PREPARATION_MS.perProvenCoordinate : PREPARATION_MS.perCoordinate;
  return contributions * (PER_CONTRIBUTION_MS + layoutDimension(config.layout) * perCoordinate);
}

/** Returns the factor, from 1 to 10, by which members get more time to process this many contributions. */
export function getWaitFactor(config: RoundSize, contributions: number): number {
  return Math.min(MAX_FACTOR, Math.max(1, estimateCheckingMs(config, contributions) / COVERED_MS));
}
