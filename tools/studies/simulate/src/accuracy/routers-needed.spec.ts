import { type RoundLayout } from '@secagg/schema';
import { decodeSums, defaultFields } from '@secagg/schema/internal';
import { routersNeeded } from './tables';

const layout: RoundLayout = {
  keys: ['m:t'],
  fields: defaultFields(),
  max_requests_per_router: 100,
  max_participants: 1e6,
  word_bits: 48,
};
const units = layout.fields[0].scale;
const noise = 50;

/**
 * Decodes a pair for which every router sent the same number of requests. All succeed, which maximises the rate's
 * error.
 */
const decoded = (routers: number, requests: number) =>
  decodeSums(layout, Float64Array.of(routers * requests * units, routers * requests * units, 0), {
    noiseVariance: (noise * units) ** 2,
    header: {
      aggregation_round: 1,
      cluster_hash: 'ab'.repeat(16),
      timestamp: '2024-01-01T00:00:00Z',
      participant_count: 1,
    },
  });

it.each([1, 4, 7])('matches the publication threshold at %d requests per router', (requests) => {
  const routers = routersNeeded(noise, requests);
  expect(Object.keys(decoded(routers, requests).details)).toEqual(['m:t']);
  expect(decoded(routers - 1, requests).withheld).toHaveLength(1);
});

it.each([0.05, 0.02])('returns the smallest fleet with a standard error within %d', (target) => {
  const routers = routersNeeded(noise, 4, target);
  const standardError = (n: number): number => decoded(n, 4).details['m:t'].standard_errors.success_rate;
  expect(standardError(routers)).toBeLessThanOrEqual(target);
  expect(standardError(routers - 1)).toBeGreaterThan(target);
});
