/** Noisy totals, which can be added over rounds and tasks. Values range from 0 to 1. */
import { clamp, type Regression } from '@secagg/schema/internal';

export type Measure = Regression['measure'];

export interface Totals {
  sum: number;
  count: number;
  sumVariance: number;
  countVariance: number;
  covariance: number;
  /** An allowance for the slow requests that a histogram's noise hides, in the units of `sum`. */
  hiddenSum?: number;
  /** One round's requests at each latency knot, which are 0 unless the knot is selected. */
  knotCounts?: readonly number[];
}

/** The half-width of a 95% interval, in standard errors. */
export const INTERVAL_ERRORS = 1.96;

export function addTotals(items: readonly (Totals | undefined)[], from = 0, to = items.length): Totals {
  const totals = { sum: 0, count: 0, sumVariance: 0, countVariance: 0, covariance: 0, hiddenSum: 0 };
  for (let i = from; i < to; i++) {
    const item = items[i];
    if (!item) continue;
    totals.sum += item.sum;
    totals.count += item.count;
    totals.sumVariance += item.sumVariance;
    totals.countVariance += item.countVariance;
    totals.covariance += item.covariance;
    totals.hiddenSum += item.hiddenSum ?? 0;
  }
  return totals;
}

/** Returns true if the count is at least one request, and at least this many standard errors. */
export const hasTraffic = (
  { count, countVariance }: Pick<Totals, 'count' | 'countVariance'>,
  errors: number,
): boolean => count >= Math.max(1, errors * Math.sqrt(countVariance));

/** Returns the noise variance of `sum - mean * count`. Unlike a ratio, this is Gaussian for any count. */
export const getNoiseVariance = (totals: Totals, mean: number): number =>
  Math.max(0, totals.sumVariance - 2 * mean * totals.covariance + mean * mean * totals.countVariance);

/**
 * Returns the assumed variance of one request, because rounds publish no squares. Two thirds of the comparisons are
 * decisive, a latency's standard deviation equals its mean, and a rate has the largest variance that its mean allows.
 * @param other a second mean. The result is the maximum between the two, so that a few rare failures raise no alarm.
 */
export function getRequestVariance(measure: Measure, mean: number, other = mean): number {
  if (measure === 'comparison') return 1 / 6;
  // A fast model's latency is a tiny fraction of a histogram's last knot.
  const floor = measure === 'latency' ? 1e-6 : 1e-4;
  const worst = clamp(clamp(0.5, Math.min(mean, other), Math.max(mean, other)), floor, 1 - 1e-4);
  return worst * Math.min(1 - worst, measure === 'latency' ? worst : 1);
}
