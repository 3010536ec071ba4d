/** Gives generated traffic the layout, proofs and minimum per pair of the recommended fleet. */
import { addRecommendedMinimum, createPairLayout } from '@secagg/fixtures/recommended';
import { estimateProvenBytes } from '@secagg/protocol/internal';
import { type Counts, count } from '@secagg/sandbox/report';
import { type RewardObservation, signalKey, unlessRefused } from '@secagg/schema';
import { REQUESTS_PER_PAIR } from '@secagg/schema/internal';
import { type DemoOptions } from './options';
import { type DemoPlan } from './plan';

/** Returns the most rows that one router receives for one model–task pair. */
function countLargestPair(rows: readonly RewardObservation[], routers: number): number {
  const counts: Counts = {};
  rows.forEach(({ model, task }, i) => count(counts, `${i % routers} ${signalKey(model, task)}`));
  return Math.max(...Object.values(counts));
}

/**
 * Returns the plan unchanged if it needs exact sums, or if proofs do not support its committee. Omits the minimum if
 * the options leave too few routers or too few rows per round to open a typical pair.
 */
export function withSignedPairs(plan: DemoPlan, rows: readonly RewardObservation[], options: DemoOptions): DemoPlan {
  if (!plan.layout) return plan;
  const { routers, committee: size, threshold, drop, dropCommittee } = options;
  const largest = countLargestPair(rows, routers);
  const plain = createPairLayout({
    measures: [...plan.layout.measures, 'speed'],
    models: rows.map(({ model }) => model),
    tasks: rows.map(({ task }) => task),
    // A round with a dropped router waits for its deadline, which grows with the limit.
    maxRequests: drop + dropCommittee > 0 ? largest : Math.max(largest, REQUESTS_PER_PAIR.several),
  });
  const { minParticipants, assumedColluders: colluders, rounds } = options;
  const added = addRecommendedMinimum(plain, { nodes: routers, threshold, minParticipants, colluders, rho: plan.rho });
  const survivors = routers - drop - dropCommittee;
  const canOpen =
    added &&
    survivors >= (added.layout.pairs?.minimum?.routers ?? 0) &&
    (rows.length * survivors) / (routers * rounds * plan.keys.length) > added.neededRequests;
  const layout = canOpen ? added.layout : plain;
  const isProvable =
    unlessRefused(() => estimateProvenBytes(layout, plan.keys.length, { size, threshold })) !== undefined;
  return isProvable ? { ...plan, layout } : plan;
}
