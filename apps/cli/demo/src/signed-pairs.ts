/**
 * Gives the demo's generated traffic the terms of the recommended fleet. The policy lists the model–task pairs, routers
 * prove that they stay within a limit per pair, each pair has a quota, and a pair is decrypted only if enough routers
 * used it.
 */
import { addRecommendedMinimum, createPairLayout } from '@secagg/fixtures/recommended';
import { estimateProvenBytes } from '@secagg/protocol/internal';
import { type Counts, count } from '@secagg/sandbox/report';
import { type RewardObservation, signalKey } from '@secagg/schema';
import {
  chooseOwnLimits,
  REQUESTS_PER_PAIR,
  SCORES_PER_PAIR,
  type SignedLayout,
  unlessRefused,
} from '@secagg/schema/internal';
import { type DemoOptions } from './options';
import { type DemoPlan } from './plan';

/** Adds the recommended terms to the plan. Returns the plan unchanged if its rounds cannot use them. */
export function addSignedPairs(plan: DemoPlan, rows: readonly RewardObservation[], options: DemoOptions): DemoPlan {
  // Rounds without noise, and rounds with malicious routers, have no signed layout to extend.
  if (!plan.layout) return plan;
  const largestPair = countLargestPair(rows, options.routers);
  const pairLayout = createPairLayout({
    measures: [...plan.layout.measures, 'speed'],
    models: rows.map(({ model }) => model),
    tasks: rows.map(({ task }) => task),
    maxRequests: choosePairLimit(largestPair, options),
    // The demo compares the result with all rows, so every score must count too.
    maxScores: Math.max(
      SCORES_PER_PAIR,
      countLargestPair(rows, options.routers, ({ quality }) => quality !== undefined),
    ),
  });
  const layout = addMinimumIfReachable(pairLayout, plan, rows.length, options);
  if (!layout.pairs || !supportsProofs(layout, plan, options)) return plan;
  // With quotas, a node divides its limits equally among the pairs, so each share must cover the busiest pair.
  return { ...plan, layout, nodeLimits: chooseOwnLimits(layout.pairs, largestPair) };
}

/** Chooses a limit on a router's requests per pair that is high enough for every row to count. */
function choosePairLimit(neededLimit: number, { drop, dropCommittee }: DemoOptions): number {
  // A round with a dropped router waits for its deadline. A higher limit extends the deadline, so use the lowest.
  if (drop + dropCommittee > 0) return neededLimit;
  return Math.max(neededLimit, REQUESTS_PER_PAIR.several);
}

/** Returns the most rows that one router receives for one pair. The routers receive the rows in rotation. */
function countLargestPair(
  rows: readonly RewardObservation[],
  routers: number,
  isCounted: (row: RewardObservation) => boolean = () => true,
): number {
  const counts: Counts = {};
  for (const [index, row] of rows.entries()) {
    const router = index % routers;
    if (isCounted(row)) count(counts, `${router} ${signalKey(row.model, row.task)}`);
  }
  return Math.max(0, ...Object.values(counts));
}

/**
 * Adds the recommended minimum of routers per pair. Returns the layout unchanged if an average pair would miss that
 * minimum, because the demo would then have few results to show.
 */
function addMinimumIfReachable(
  layout: SignedLayout,
  { rho, keys }: DemoPlan,
  rowCount: number,
  options: DemoOptions,
): SignedLayout {
  const { routers, threshold, minParticipants, assumedColluders: colluders, rounds } = options;
  const recommended = addRecommendedMinimum(layout, { nodes: routers, threshold, minParticipants, colluders, rho });
  if (!recommended) return layout;

  const survivingRouters = routers - options.drop - options.dropCommittee;
  const neededRouters = recommended.layout.pairs?.minimum?.routers ?? 0;
  // The rows of the surviving routers are spread over all rounds and all pairs.
  const requestsPerPair = (rowCount * survivingRouters) / (routers * rounds * keys.length);
  const isReachable = survivingRouters >= neededRouters && requestsPerPair > recommended.neededRequests;
  return isReachable ? recommended.layout : layout;
}

/** The estimate of the proofs' size throws if proofs do not support the committee, so it also serves as the check. */
function supportsProofs(layout: SignedLayout, { keys }: DemoPlan, { committee, threshold }: DemoOptions): boolean {
  const provenBytes = unlessRefused(() => estimateProvenBytes(layout, keys.length, { size: committee, threshold }));
  return provenBytes !== undefined;
}
