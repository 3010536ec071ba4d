/**
 * Gives the demo's traffic the terms of the recommended fleet. The policy lists the model–task pairs, routers prove that
 * they stay within a limit per pair, each pair has a quota, and a pair is decrypted only if enough routers used it.
 */
import { addRecommendedMinimum } from '@secagg/fixtures/recommended';
import { estimateProvenBytes } from '@secagg/protocol/internal/core/verified-inputs/capacity';
import { type Counts, count } from '@secagg/sandbox/report';
import { type RewardObservation, type RoundConfig, signalKey } from '@secagg/schema';
import { chooseOwnLimits } from '@secagg/schema/internal/layout/own-limits';
import { fitsQuotas } from '@secagg/schema/internal/layout/quotas';
import { SCORES_PER_PAIR } from '@secagg/schema/internal/layout/select-scores';
import { createSignedLayout, type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { countListedPairs, REQUESTS_PER_PAIR, type SignedPairs } from '@secagg/schema/internal/layout/signed-pairs';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { costPerToken } from '@secagg/schema/internal/signal/request-values';
import { countOutputTokens } from '@secagg/schema/internal/signal/token-counts';
import { type DemoOptions } from './options';

export interface PairTerms {
  readonly layout: SignedLayout & { readonly pairs: SignedPairs };
  /** The settings with which every node stores and contributes all of its rows. */
  readonly nodeLimits: { readonly maxRequestsPerRound: number; readonly maxObservations: number };
}

export interface PairChoices {
  readonly suite: RoundConfig['suite'];
  /** The cost of a round. */
  readonly rho: number;
  /** Set this to false for a fleet without proofs. By default, proofs are required if they support the fleet. */
  readonly proofs?: boolean;
  /** The most requests that one router receives for one pair. By default, it follows from the rows. */
  readonly largestPair?: number;
}

/** A linear field cannot have a higher bound. */
const MAX_BOUNDS = { latencySeconds: 14_400, costUsdPerToken: 1 };
const MIN_COST_BOUND_USD_PER_TOKEN = 1e-5;

/**
 * Chooses terms under which every row counts.
 * @throws SecaggError `invalid` if a policy cannot list the rows' models and tasks.
 */
export function choosePairTerms(
  rows: readonly RewardObservation[],
  options: DemoOptions,
  { suite, rho, proofs = suite === 'pad', largestPair = countLargestPair(rows, options.routers) }: PairChoices,
): PairTerms {
  const names = { models: rows.map(({ model }) => model), tasks: rows.map(({ task }) => task) };
  const pairCount = countListedPairs(names.models, names.tasks);
  const maxRequests = choosePairLimit(largestPair, pairCount, options);
  // The demo compares the result with all rows, so every score must count too.
  const mostScores = countLargestPair(rows, options.routers, ({ quality }) => quality !== undefined);
  const maxScores = Math.max(SCORES_PER_PAIR, mostScores);
  const proven = createSignedLayout({
    ...chooseFields(rows, options),
    suites: [suite],
    pairs: { ...names, maxRequests, maxScores, quotas: fitsQuotas(pairCount, maxRequests) },
  });
  const candidate = addMinimumIfReachable(proven, rows, options, rho) as PairTerms['layout'];
  const layout =
    proofs && supportsProofs(candidate, pairCount, options)
      ? candidate
      : { ...proven, pairs: { ...(proven.pairs as SignedPairs), proofs: false } };
  // With quotas, a node divides its limits equally among the pairs, so each share must cover the busiest pair.
  if (layout.pairs.quota !== undefined) return { layout, nodeLimits: chooseOwnLimits(layout.pairs, largestPair) };
  // Rows from killed routers carry over to later rounds, so one round may have to include all of a router's rows.
  const rowsPerRouter = Math.min(1_000_000, Math.ceil(rows.length / options.routers));
  const maxObservations = Math.max(10_000, 2 * rowsPerRouter);
  return { layout, nodeLimits: { maxRequestsPerRound: rowsPerRouter, maxObservations } };
}

/** Selects the measures that the rows have. Exact means need the linear fields of the input `signals`. */
function chooseFields(
  rows: readonly RewardObservation[],
  { unsafeNoNoise }: DemoOptions,
): NonNullable<Parameters<typeof createSignedLayout>[0]> {
  const hasCost = rows.some((row) => costPerToken(row) !== undefined);
  const hasQuality = rows.some(({ quality }) => quality !== undefined);
  const measures = ['success', 'latency', ...(hasQuality ? ['quality'] : []), ...(hasCost ? ['cost'] : [])];
  if (!unsafeNoNoise) {
    const hasSpeed = rows.some((row) => countOutputTokens(row) !== undefined);
    return { input: 'requests', measures: hasSpeed ? [...measures, 'speed'] : measures };
  }
  // The tightest bounds that clip no row give the finest resolution. With noise, bounds must not depend on the data.
  const latency = rows.reduce((max, row) => Math.max(max, row.latency_s ?? 0), 1);
  const cost = rows.reduce((max, row) => Math.max(max, costPerToken(row) ?? 0), MIN_COST_BOUND_USD_PER_TOKEN);
  return {
    input: 'signals',
    measures,
    latencyBoundSeconds: Math.min(MAX_BOUNDS.latencySeconds, Math.ceil(latency)),
    ...(hasCost && { costBoundUsdPerToken: Math.min(MAX_BOUNDS.costUsdPerToken, Math.ceil(cost * 1e6) / 1e6) }),
  };
}

/** Chooses a limit on a router's requests per pair that is high enough for every row to count. */
function choosePairLimit(neededLimit: number, pairCount: number, options: DemoOptions): number {
  // If a router is dropped or rejected, the round waits for its deadline, which a higher limit extends.
  if (options.drop + options.dropCommittee + options.malicious > 0) return neededLimit;
  const recommended = Math.max(neededLimit, REQUESTS_PER_PAIR.several);
  return fitsQuotas(pairCount, recommended) ? recommended : neededLimit;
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
  return Object.values(counts).reduce((max, rowCount) => Math.max(max, rowCount), 0);
}

/**
 * Adds the recommended minimum of routers per pair. Returns the layout unchanged if an average pair would miss that
 * minimum, because the demo would then have few results to show.
 */
function addMinimumIfReachable(
  layout: SignedLayout,
  rows: readonly RewardObservation[],
  options: DemoOptions,
  rho: number,
): SignedLayout {
  // A round without noise must show every pair. The two fleets of `--malicious` must differ only in their proofs.
  if (options.unsafeNoNoise || options.malicious > 0) return layout;
  const { routers, threshold, minParticipants, assumedColluders: colluders, rounds } = options;
  const recommended = addRecommendedMinimum(layout, { nodes: routers, threshold, minParticipants, colluders, rho });
  if (!recommended) return layout;

  const survivingRouters = routers - options.drop - options.dropCommittee;
  const neededRouters = recommended.layout.pairs?.minimum?.routers ?? 0;
  const usedPairs = new Set(rows.map(({ model, task }) => signalKey(model, task))).size;
  // The rows of the surviving routers are spread over all rounds and all pairs.
  const requestsPerPair = (rows.length * survivingRouters) / (routers * rounds * usedPairs);
  const isReachable = survivingRouters >= neededRouters && requestsPerPair > recommended.neededRequests;
  return isReachable ? recommended.layout : layout;
}

/** The estimate of the proofs' size throws if proofs do not support the fleet, so it also serves as the check. */
function supportsProofs(layout: SignedLayout, pairCount: number, { committee, threshold }: DemoOptions): boolean {
  return unlessRefused(() => estimateProvenBytes(layout, pairCount, { size: committee, threshold })) !== undefined;
}
