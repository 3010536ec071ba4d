import { computeRenewalLead } from './schedule';

it.each([
  ['a tenth of the lifetime', [1000], 10_000],
  ['the longest round and a setup', [1000, 30_000], 35_000],
  ['at most half of the lifetime', [90_000], 50_000],
])('renews an epoch early by %s', (_, durationsMs, leadMs) =>
  expect(computeRenewalLead({ epochLifetimeMs: 100_000, epochSetupTimeoutMs: 5000 }, durationsMs)).toBe(leadMs),
);
