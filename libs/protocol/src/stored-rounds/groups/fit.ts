/** Estimates the centre and spread of each statistic over the trusted groups. */
import { type Measure } from '@secagg/schema';
import { normalQuantile } from '@secagg/schema/internal/normal-quantile';
import { BOUNDED_MEASURES } from '@secagg/schema/internal/signal/measures';
import { type GroupEntry, type GroupStatistic } from './group-statistics';
import { append } from '../../core/collections';

export interface Fit {
  readonly centre: number;
  /** The number of groups used to estimate the centre. */
  readonly count: number;
  /** Returns the standard deviation of a group's value. */
  readonly deviation: (entry: GroupEntry) => number;
  /**
   * Degrees of freedom of `deviation`, assuming that all model–task pairs of a measure vary between groups equally and
   * independently. May be infinite.
   */
  readonly pooledDegrees: number;
  /** Degrees of freedom of `deviation` if its non-noise part is estimated from this statistic only. */
  readonly unpooledDegrees: number;
  /** The fraction of a typical group's variance that known noise does not explain, in [0, 1]. */
  readonly excessFraction: number;
}

/**
 * Returns the effective degrees of freedom of a spread that is r >= 1 times a known component, if only the excess is
 * estimated, with `degrees` degrees of freedom (Satterthwaite 1946). The result is infinite for r = 1.
 */
export const computeExcessDegrees = (degrees: number, r: number): number =>
  r > 1 ? degrees * (r ** 2 / (r ** 2 - 1)) ** 2 : Infinity;

/**
 * Returns whether routers differ multiplicatively in this measure. Counts, latencies and costs differ by a factor,
 * while rates differ by an additive amount.
 */
const isMultiplicative = (measure: Measure): boolean =>
  measure === 'total_samples' || BOUNDED_MEASURES.some(({ mean }) => mean === measure);

/** The statistical efficiency of the median relative to the mean. */
const MEDIAN_EFFICIENCY = 2 / Math.PI;

/**
 * The fit of a single statistic without pooling. Variances are for a group of one participant, in squared units of the
 * measure.
 */
interface UnpooledFit {
  readonly trustedEntries: readonly GroupEntry[];
  readonly centre: number;
  readonly noise: number;
  /** The between-group variance minus the noise variance. */
  readonly excess: number;
  /** The scale to which differences between routers are proportional. */
  readonly level: number;
}

function fitUnpooled({ measure, entries }: GroupStatistic, trusted: readonly boolean[]): UnpooledFit | undefined {
  const trustedEntries = entries.filter(({ position }) => trusted[position]);
  if (trustedEntries.length < 2) return undefined;
  const centre = median(trustedEntries.map(({ value }) => value));
  const noise = median(trustedEntries.map((entry) => entry.noise ** 2 * entry.size));
  const { value } = spread(trustedEntries.map((entry) => (entry.value - centre) * Math.sqrt(entry.size)));
  const level = isMultiplicative(measure) ? Math.max(Math.abs(centre), Math.sqrt(noise)) : 1;
  return { trustedEntries, centre, noise, excess: Math.max(0, value ** 2 - noise), level };
}

/**
 * Fits the centre and spread of each statistic over the trusted groups. An entry is undefined if fewer than 2 trusted
 * groups have a value.
 *
 * A group of n participants has variance noise^2 + kappa^2 level^2 / n, where the noise is known and kappa is the
 * remaining variation between routers. Kappa is pooled as the median over all model–task pairs of a measure, because
 * one pair's spread over a few groups is sometimes far too small by chance. If a pair's own spread exceeds the pooled
 * value, its own spread is used.
 */
export function fitAll(statistics: readonly GroupStatistic[], trusted: readonly boolean[]): (Fit | undefined)[] {
  const unpooledFits = statistics.map((statistic) => fitUnpooled(statistic, trusted));
  const ratios = new Map<Measure, number[]>();
  unpooledFits.forEach((fit, i) => {
    if (fit && fit.level > 0) append(ratios, statistics[i].measure, fit.excess / fit.level ** 2);
  });
  const typical = new Map(
    [...ratios].map(([measure, values]) => [measure, { ratio: median(values), keys: values.length }]),
  );
  return unpooledFits.map((fit, i) => {
    if (!fit) return undefined;
    const { trustedEntries, centre, level } = fit;
    const pool = typical.get(statistics[i].measure) ?? { ratio: 0, keys: 1 };
    const between = pool.ratio * level ** 2;
    const modelled = ({ noise, size }: GroupEntry): number => Math.sqrt(noise ** 2 + between / size);
    const { value, degrees } = spread(
      trustedEntries.map((entry) => standardised(entry.value - centre, modelled(entry))),
    );
    const multiple = Math.max(1, value);
    const total = (fit.noise + between) * multiple ** 2;
    const beyondNoise = (freedom: number, variance: number): number =>
      fit.noise > 0 ? computeExcessDegrees(freedom, Math.sqrt(variance / fit.noise)) : freedom;
    const pooled = beyondNoise(degrees * Math.max(1, MEDIAN_EFFICIENCY * pool.keys), fit.noise + between);
    return {
      centre,
      count: trustedEntries.length,
      deviation: (entry) => modelled(entry) * multiple,
      pooledDegrees: Math.min(pooled, computeExcessDegrees(degrees, multiple)),
      unpooledDegrees: beyondNoise(degrees, total),
      excessFraction: total > 0 ? 1 - fit.noise / total : 0,
    };
  });
}

/** Divides a difference by a standard deviation, treating 0/0 as 0. */
export const standardised = (difference: number, deviation: number): number =>
  difference === 0 ? 0 : difference / deviation;

// Estimators of centre and spread that tolerate a minority of outliers.

/** Returns the median of a non-empty array. */
export function median(values: readonly number[]): number {
  const sorted = Float64Array.from(values).sort();
  const middle = sorted.length >> 1;
  return sorted.length % 2 === 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2;
}

interface Spread {
  /** The estimated standard deviation. */
  readonly value: number;
  /** Degrees of freedom of a sample standard deviation with the same precision. */
  readonly degrees: number;
}

/** The largest sample for which the more efficient Qn estimator justifies its O(n^2) cost. */
const MAX_PAIRED = 64;

/** Correction factors that make Qn unbiased for 2 to 9 normal values. */
const SMALL_SAMPLE_FACTORS = [0.399, 0.994, 0.512, 0.844, 0.611, 0.857, 0.669, 0.872];

/**
 * Estimates the standard deviation of n >= 2 values, fewer than half of which may be arbitrary outliers.
 *
 * Up to 64 values, this uses the Qn estimator (Rousseeuw and Croux, J. Am. Stat. Assoc. 88, 1993) with the
 * finite-sample factors of Croux and Rousseeuw (1992). Qn is the k-th smallest pairwise distance, where k = h(h-1)/2
 * and h = floor(n/2)+1. Larger samples use the median absolute deviation. Both have a 50% breakdown point, but for 11
 * normal values Qn is worth 6.1 degrees of freedom and the median absolute deviation only 3.7. With few groups, that
 * difference determines how reliable a standard error is. The degrees of freedom are fitted, to within 15%, to the
 * variance of each estimator on simulated normal samples.
 */
export function spread(values: readonly number[]): Spread {
  const n = values.length;
  if (n > MAX_PAIRED) {
    const centre = median(values);
    const distance = median(values.map((value) => Math.abs(value - centre)));
    return { value: (1.4826 * n * distance) / (n - 0.8), degrees: 0.35 * n };
  }
  const distances = new Float64Array((n * (n - 1)) / 2);
  for (let i = 0, at = 0; i < n; i++) for (let j = 0; j < i; j++) distances[at++] = Math.abs(values[i] - values[j]);
  distances.sort();
  const half = (n >> 1) + 1;
  const factor = n < 10 ? SMALL_SAMPLE_FACTORS[n - 2] : n / (n + (n % 2 === 1 ? 1.4 : 3.8));
  return { value: 2.2219 * factor * distances[(half * (half - 1)) / 2 - 1], degrees: Math.max(0.8, 0.7 * n - 1.6) };
}

// Approximations of the normal, chi-squared and Student distributions for the group tests.

/**
 * Returns the chi-squared quantile for p in (0, 1) and at least 1 degree of freedom (Wilson and Hilferty 1931). For p
 * from 0.99 to 0.999 the error is within 1%, or within 3.5% for 1 or 2 degrees of freedom.
 */
export function chiSquaredQuantile(p: number, degrees: number): number {
  const c = 2 / (9 * degrees);
  return degrees * (1 - c + normalQuantile(p) * Math.sqrt(c)) ** 3;
}

/**
 * Converts a Student's t value to the standard normal deviate with the same tail probability (Wallace 1959, Ann. Math.
 * Statist. 30, eq. 1.2, with his correction (8n+1)/(8n+3)). `degrees` must be positive and may be infinite. The result
 * grows only as sqrt(log|t|), so even an extreme value is weak evidence if the spread was estimated from few groups.
 */
export function normalEquivalent(t: number, degrees: number): number {
  if (degrees === Infinity) return t;
  const magnitude = (Math.sqrt(degrees * Math.log1p((t * t) / degrees)) * (8 * degrees + 1)) / (8 * degrees + 3);
  return t < 0 ? -magnitude : magnitude;
}
