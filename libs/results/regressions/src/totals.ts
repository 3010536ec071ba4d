/** Noisy totals, which can be added over rounds and tasks. Each request's value is scaled to the range from 0 to 1. */
import { clamp } from '@secagg/schema/internal/clamp';
import { type ClippedCount } from '@secagg/schema/internal/layout/mean-sums';
import { type Regression } from '@secagg/schema/internal/regression-report';

export type Measure = Regression['measure'];

/** The sum of the requests' values and their count. The variances and the covariance cover only the noise. */
export interface Totals {
  sum: number;
  count: number;
  sumVariance: number;
  countVariance: number;
  covariance: number;
  /** An allowance for the slow requests that a histogram's noise hides, in the units of `sum`. */
  hiddenSum?: number;
  /** The values that the routers lowered to the bound, if the rounds count them. */
  clipped?: ClippedCount;
  /** One round's requests at each latency knot, which are 0 unless the knot is selected. */
  knotCounts?: readonly number[];
}

/** A list of totals, usually one for each round of a table. An element is undefined if it has no usable value. */
export type Points = readonly (Totals | undefined)[];

/** A part of a model's traffic that has its own baseline: one task or, for comparisons, one rival. */
export interface Stratum {
  readonly name: string;
  readonly points: Points;
}

/** The half-width of a 95% interval, in standard errors. */
export const INTERVAL_ERRORS = 1.96;

/** Adds the items from position `from` up to, but not including, `to`. Their noise is independent. */
export function addTotals(items: Points, from = 0, to = items.length): Totals {
  let clipped: ClippedCount | undefined;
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
    if (item.clipped)
      clipped = {
        count: (clipped?.count ?? 0) + item.clipped.count,
        variance: (clipped?.variance ?? 0) + item.clipped.variance,
      };
  }
  return clipped ? { ...totals, clipped } : totals;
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
 * Returns the assumed variance of one request with the mean m, because rounds publish no squares:
 *
 * - A comparison has 1/6, because two thirds of them are decisive. With 1/8, more than a tenth of the four-week runs on
 *   recorded traffic had a false alarm, both with three watched models and with 300 gateways.
 * - A rate or a score has m (1 - m), the largest variance that its mean allows.
 * - A latency has m², so that its standard deviation equals its mean, but at most m (1 - m).
 *
 * @param otherMean The result is the maximum for any m between the two means, so that a few rare failures raise no
 * alarm.
 */
export function getRequestVariance(measure: Measure, mean: number, otherMean = mean): number {
  if (measure === 'comparison') return 1 / 6;
  // The variance is highest at a mean of 1/2.
  const nearestToHalf = clamp(0.5, Math.min(mean, otherMean), Math.max(mean, otherMean));
  // A fast model's latency is a tiny fraction of a histogram's last knot, so its floor is lower.
  const m = clamp(nearestToHalf, measure === 'latency' ? 1e-6 : 1e-4, 1 - 1e-4);
  return measure === 'latency' ? m * Math.min(m, 1 - m) : m * (1 - m);
}
