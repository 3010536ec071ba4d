/**
 * Limits the effect of latencies and costs far above the median, so that a minority of false or mis-scaled requests has
 * a bounded effect on a served mean (docs/reference/measures.md, "The mean latency" and "The mean cost").
 */
import { decodeHistogram, estimateQuantile, type HistogramEstimate, KNOTS, summariseKnots } from './histogram';
import { type KnotTotals } from './pool-rounds';

export type LimitedMeasure = 'latency' | 'cost';

/** How the requests at each knot count in a limited mean. */
export interface KnotLimit {
  /** In seconds, or in USD per token. */
  readonly limit: number;
  /** The value at which each knot counts. */
  readonly knots: readonly number[];
  /** The fraction of each knot's requests that count. */
  readonly weights: readonly number[];
}

export interface LimitedEstimate extends HistogramEstimate, Pick<KnotLimit, 'limit' | 'knots'> {
  /**
   * The standard error for a comparison with an equal workload. It omits the allowance for the coarse knots, which both
   * sides share, and allows for the other side having no limit.
   */
  readonly comparisonError: number;
}

const MAX_LATENCY_MEDIANS = 8;
/** The relative standard error of the latency limit. It also allows for the unknown distribution between two knots. */
const LATENCY_LIMIT_ERROR = 0.1;
/** A plain call can honestly cost 20 times as much per token as a cached one (docs/design/adr/0278). */
const MAX_COST_MEDIANS = 24;
/** If a limit omits more than this share of the requests, chance can put an equal workload's median among them. */
const UNSTABLE_SHARE = 0.4;

/** Counts a slower request as the limit, because slow requests are common and should still raise the mean. */
function limitLatency({ shares, highestKnot }: HistogramEstimate): KnotLimit | undefined {
  const knots = KNOTS.latency;
  // The first knot after 0 also represents the requests below it, however fast they are.
  const limit = Math.max(MAX_LATENCY_MEDIANS * estimateQuantile(knots, shares, 0.5), knots[1]);
  if (highestKnot <= limit) return undefined;
  return { limit, knots: knots.map((knot) => Math.min(knot, limit)), weights: knots.map(() => 1) };
}

/**
 * Omits the requests above the limit, because they would multiply the mean even if they counted as the limit.
 *
 * A request is divided between two knots, so one just below the limit also adds to the first knot above it. That knot
 * retains as many requests as such a division can explain. The mean is therefore unchanged if no cost exceeds the limit.
 */
function limitCost({ shares }: HistogramEstimate): KnotLimit | undefined {
  const knots = KNOTS.cost;
  if (shares[0] >= 0.5) return undefined;
  // Free requests would move the median to the lowest knot of the paid ones, or to a knot that has only noise.
  const paid = shares.map((share, i) => (i === 0 ? 0 : share / (1 - shares[0])));
  const limit = MAX_COST_MEDIANS * Math.max(estimateQuantile(knots, paid, 0.5), knots[1]);
  const weights = knots.map((knot, i) => {
    if (knot <= limit) return 1;
    if (knots[i - 1] > limit || shares[i] === 0) return 0;
    const explained = (shares[i - 1] * (limit - knots[i - 1])) / (knot - limit);
    return Math.min(1, explained / shares[i]);
  });
  return shares.some((share, i) => share > 0 && weights[i] < 1) ? { limit, knots, weights } : undefined;
}

/** Returns undefined if the limit affects no visible request. */
export const findKnotLimit = (measure: LimitedMeasure, plain: HistogramEstimate): KnotLimit | undefined =>
  measure === 'latency' ? limitLatency(plain) : limitCost(plain);

const computeLatencyLimitError = ({ limit, knots, shares }: LimitedEstimate): number =>
  LATENCY_LIMIT_ERROR * limit * shares.reduce((sum, share, i) => (knots[i] === limit ? sum + share : sum), 0);

/**
 * If omitted requests adjoin the limit, some of those that remain at the two knots around it exceed the limit too. Two
 * standard errors allow for all of them.
 */
function computeCostLimitError(limited: LimitedEstimate, plain: HistogramEstimate, weights: readonly number[]): number {
  const { limit, knots, shares, mean } = limited;
  const above = knots.findIndex((knot) => knot > limit);
  const isAdjoining = plain.shares[above] > 0 && (weights[above] < 1 || plain.shares[above + 1] > 0);
  if (!isAdjoining) return 0;
  return [above - 1, above].reduce((sum, i) => sum + shares[i] * (knots[i] - mean), 0) / 2;
}

/** Returns the limited estimate, or undefined if the limit affects no visible request. */
export function estimateLimitedMean(
  measure: LimitedMeasure,
  { counts, error }: KnotTotals,
): LimitedEstimate | undefined {
  const plain = decodeHistogram(KNOTS[measure], counts, error);
  const found = plain && findKnotLimit(measure, plain);
  if (!found) return undefined;
  const { limit, knots, weights } = found;
  const retained = counts.map((count, i) => count * weights[i]);
  const selected = plain.shares.map((share, i) => share * weights[i] > 0);
  const estimate = summariseKnots(knots, retained, error, selected);
  const isUnstable = estimate.count < (1 - UNSTABLE_SHARE) * plain.count;
  const comparisonError = Math.hypot(estimate.standardError, isUnstable ? (plain.mean - estimate.mean) / 2 : 0);
  const limited = { ...estimate, limit, knots, comparisonError };
  const limitError =
    measure === 'cost' ? computeCostLimitError(limited, plain, weights) : computeLatencyLimitError(limited);
  return { ...limited, standardError: Math.hypot(limited.standardError, limitError) };
}
