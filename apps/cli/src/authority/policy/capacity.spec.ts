import { DEFAULT_ROUND_PLAN } from '@secagg/schema/internal/layout/round-defaults';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { DAY_MS, HOUR_MS } from '@secagg/schema/internal/time-units';
import { estimateCapacity, type SizeTerms } from './capacity';
import { type PairCluster } from './pair-cluster';

const TERMS = { suites: ['rlwe-4096'], committee: { size: 4, threshold: 3 } } as SizeTerms;
const layout = createSignedLayout({ pairs: { models: ['m'], maxRequests: 2500, proofs: false } });

it.each([
  ['the default period', DEFAULT_ROUND_PLAN.periodMs, undefined, 1],
  ['a schedule that is as frequent as the period', DEFAULT_ROUND_PLAN.periodMs, 6 * HOUR_MS, 4],
  ['a shorter period', HOUR_MS, undefined, 24],
  ['a longer period', 2 * DAY_MS, undefined, 0.5],
])('counts the transcripts of a day with %s', (_, periodMs, intervalMs, rounds) => {
  const limits = { min_participants_per_group: 4, max_round_rho_units: 1e6 };
  const cluster = { layout, periods: { min_ms: periodMs }, ...limits } as PairCluster;
  const { dailyBytes, transcriptBytes } = estimateCapacity(TERMS, cluster, { routers: 6, plannedKeys: [], intervalMs });
  expect(dailyBytes / transcriptBytes).toBe(rounds);
});
