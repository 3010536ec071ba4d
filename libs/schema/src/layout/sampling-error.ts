/** Describes how the values of single requests vary. Two equal workloads differ by chance, even without noise. */
import { clamp } from '../clamp';
import { type HistogramEstimate } from './histogram';

/** With fewer values, a skewed latency or cost has no reliable interval. */
export const MIN_SKEWED_VALUES = 20;

/**
 * Returns the largest standard deviation that values between 0 and `bound` can have (R. Bhatia and C. Davis, "A Better
 * Bound on the Variance", American Mathematical Monthly 107, 2000). Quick requests with a few timeouts come close to it.
 * @param mean may lie outside the bounds, because of noise
 */
export function computeMaxDeviation(mean: number, bound: number): number {
  const clamped = clamp(mean, 0, bound);
  return Math.sqrt(clamped * (bound - clamped));
}

export const computeHistogramDeviation = (knots: readonly number[], { shares, mean }: HistogramEstimate): number =>
  Math.sqrt(shares.reduce((sum, share, i) => sum + share * (knots[i] - mean) ** 2, 0));
