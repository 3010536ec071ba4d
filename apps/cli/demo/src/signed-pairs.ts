/** Gives generated traffic the layout and proofs of the recommended fleet. */
import { estimateProvenBytes } from '@secagg/protocol/internal';
import { createPairLayout } from '@secagg/sandbox/recommended';
import { type Counts, count } from '@secagg/sandbox/report';
import { type RewardObservation, signalKey, unlessRefused } from '@secagg/schema';
import { type DemoOptions } from './options';
import { type DemoPlan } from './plan';

/** Returns the most rows that one router receives for one model–task pair. */
function countLargestPair(rows: readonly RewardObservation[], routers: number): number {
  const counts: Counts = {};
  rows.forEach(({ model, task }, i) => count(counts, `${i % routers} ${signalKey(model, task)}`));
  return Math.max(...Object.values(counts));
}

/** Returns the plan unchanged if it needs exact sums, or if proofs do not support its committee. */
export function withSignedPairs(plan: DemoPlan, rows: readonly RewardObservation[], options: DemoOptions): DemoPlan {
  if (!plan.layout) return plan;
  const { routers, committee: size, threshold, drop, dropCommittee } = options;
  const layout = createPairLayout({
    measures: plan.layout.measures,
    models: rows.map(({ model }) => model),
    tasks: rows.map(({ task }) => task),
    // A round with a dropped router waits for its deadline, which grows with the limit.
    ...(drop + dropCommittee > 0 && { maxRequests: countLargestPair(rows, routers) }),
  });
  const isProvable =
    unlessRefused(() => estimateProvenBytes(layout, plan.keys.length, { size, threshold })) !== undefined;
  return isProvable ? { ...plan, layout } : plan;
}
