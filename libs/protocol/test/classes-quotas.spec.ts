/** Tests the option `quotas` of the aggregator classes. */
import { createSecureAggregationKeys, parseRouterKeys, type SecureAggregationOptions } from '../src';

const listPairs = (count: number): string[] => Array.from({ length: count }, (_, i) => `m${i}:general`);
const createKeys = (options: Partial<SecureAggregationOptions>) =>
  createSecureAggregationKeys(6, { catalogue: listPairs(1), ...options });

it.each([
  [{ owners: 'several' }, 12_500, 6],
  [{ owners: 'several', catalogue: listPairs(512) }, 2500, 6],
  [{ owners: 'several', quotas: false }, undefined, 3],
  [{ owners: 'one' }, undefined, 3],
  [{ owners: 'one', quotas: true, catalogue: listPairs(12) }, 100_000, 6],
] as const)('signs and stores the quota that the options select (%#)', (options, quota, version) => {
  const stored = JSON.stringify(createKeys(options).routers[0]);
  expect(JSON.parse(stored)).toMatchObject({ version });
  expect(parseRouterKeys(stored).party.state.view.policy.clusters[0].layout?.pairs?.quota).toBe(quota);
});

it.each([
  [{ quotas: true, unit: 'router' }, 'quotas conflicts with this value of unit'],
  [{ owners: 'several', quotas: 'off' as never }, 'quotas must be true or false'],
  [{ owners: 'one', quotas: true, catalogue: listPairs(13) }, /quotas allow 12 combinations .* got 13/],
] as const)('rejects quotas that the keys cannot have (%#)', (options, message) => {
  expect(() => createKeys(options)).toThrow(message);
});
