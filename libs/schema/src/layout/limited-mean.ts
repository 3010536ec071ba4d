/**
 * Limits each latency to a multiple of the median, so that a minority of false or mis-scaled requests has a bounded
 * effect on the served mean (docs/reference/measures.md, "The mean latency").
 */
import { decodeHistogram, estimateQuantile, type HistogramEstimate, KNOTS } from './histogram';
import { type KnotTotals } from './pool-rounds';

const MAX_MEDIANS = 8;
/** The relative standard error of the limit. It also allows for the unknown distribution between two knots. */
const LIMIT_ERROR = 0.1;

/** Returns the latency at which each knot counts. */
export function limitKnots({ shares }: HistogramEstimate): number[] {
  // The first knot after 0 also represents the requests below it, however fast they are.
  const limit = Math.max(MAX_MEDIANS * estimateQuantile(KNOTS.latency, shares, 0.5), KNOTS.latency[1]);
  return KNOTS.latency.map((knot) => Math.min(knot, limit));
}

/** Returns the limited estimate, whose `highestKnot` is the limit, or undefined if no visible request exceeds it. */
export function estimateLimitedMean({ counts, error }: KnotTotals): HistogramEstimate | undefined {
  const plain = decodeHistogram(KNOTS.latency, counts, error);
  if (!plain) return undefined;
  const knots = limitKnots(plain);
  const limit = Math.max(...knots);
  if (plain.highestKnot <= limit) return undefined;
  const limited = decodeHistogram(knots, counts, error) as HistogramEstimate;
  const shareAtLimit = plain.shares.reduce((sum, share, i) => (knots[i] === limit ? sum + share : sum), 0);
  return { ...limited, standardError: Math.hypot(limited.standardError, LIMIT_ERROR * limit * shareAtLimit) };
}
