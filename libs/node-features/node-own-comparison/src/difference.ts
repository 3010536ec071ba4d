/**
 * Measures the difference between two profiles of a model. A profile's intervals of latency, cost and speed omit
 * sampling error. Two equal workloads differ by chance, so this module adds that error.
 */
import { type FieldSpec } from '@secagg/schema';
import { clamp } from '@secagg/schema/internal/clamp';
import { readPercentile } from '@secagg/schema/internal/layout/displayed-values';
import { findMeasureBound, getDenominator } from '@secagg/schema/internal/layout/fields';
import {
  decodeHistogram,
  estimateQuantile,
  findHistogram,
  PEAK_ERRORS,
  readKnotCounts,
} from '@secagg/schema/internal/layout/histogram';
import { computeQuantileError } from '@secagg/schema/internal/layout/histogram-intervals';
import { type ModelProfile } from '@secagg/schema/internal/layout/model-profiles';
import {
  computeHistogramDeviation,
  computeMaxDeviation,
  MIN_SKEWED_VALUES,
} from '@secagg/schema/internal/layout/sampling-error';
import { type MeasureName, SIGNAL_MEASURES, toRecord } from '@secagg/schema/internal/signal/measures';
import {
  DISPLAYED_MEASURES,
  type DisplayedQuantity,
  isPercentile,
  type Percentile,
  PERCENTILE_BY_NAME,
  QUANTITY_BY_NAME,
} from '@secagg/schema/internal/signal/quantities';

/** A profile, with the totals from which it was decoded. */
export interface Side {
  readonly profile: ModelProfile;
  readonly fields: readonly FieldSpec[];
  readonly sums: Float64Array;
  readonly noiseVariance: number;
  /** The standard error that noisy weights add to the mean. */
  readonly weightError?: number;
}

export interface Difference {
  readonly value: number;
  /** The 95% interval. An unknown bound is infinite. */
  readonly low: number;
  readonly high: number;
  /** The difference in standard errors. */
  readonly score: number;
  /** The standard error without a median's fixed allowance for the distance between knots. */
  readonly randomError: number;
}

/** A value, and the distances to the ends of its 95% interval. */
interface Reading {
  readonly value: number;
  readonly below: number;
  readonly above: number;
  readonly randomError: number;
}

const MEANS = toRecord(SIGNAL_MEASURES, ({ mean, name }) => [mean, name]);

type Mean = keyof typeof MEANS;
/** A mean or a median. */
export type ComparedQuantity = Mean | Percentile['name'];

export const getMeasure = (quantity: ComparedQuantity): MeasureName =>
  isPercentile(quantity) ? PERCENTILE_BY_NAME[quantity].measure : MEANS[quantity];

/**
 * Selects each measure's first quantity that is a mean or an available median. For latency, this prefers the median,
 * because noise hides the slow requests of the other members but not the gateway's own.
 */
export function listComparedQuantities(fields: readonly FieldSpec[]): ComparedQuantity[] {
  const isComparable = (quantity: ComparedQuantity): boolean =>
    !isPercentile(quantity) ||
    (PERCENTILE_BY_NAME[quantity].rank === 0.5 && findHistogram(fields, getMeasure(quantity)) !== undefined);
  return DISPLAYED_MEASURES.flatMap(({ quantities }) => quantities.map(({ name }) => name).find(isComparable) ?? []);
}

function readHistogram(side: Side, measure: string) {
  const { fields, sums, noiseVariance } = side;
  const histogram = findHistogram(fields, measure);
  if (!histogram) return undefined;
  const { knots, scale } = histogram;
  const error = Math.sqrt(noiseVariance) / scale;
  const estimate = decodeHistogram(knots, readKnotCounts(histogram, sums, 0), error);
  return estimate && { ...estimate, knots, error };
}

/** The rank of a sample's median has a standard error of 0.5 / sqrt(n). */
function readMedian(side: Side, quantity: Percentile['name']): Reading | undefined {
  const median = readPercentile(side.profile, quantity);
  const histogram = readHistogram(side, getMeasure(quantity));
  if (!median || !histogram || histogram.count < MIN_SKEWED_VALUES) return undefined;
  const { value, low, high } = median;
  const { knots, shares, count } = histogram;
  const rankMargin = 1 / Math.sqrt(count);
  const lower = estimateQuantile(knots, shares, 0.5 - rankMargin);
  const upper = estimateQuantile(knots, shares, 0.5 + rankMargin);
  return {
    value,
    below: Math.hypot(value - low, value - lower),
    above: Math.hypot(high - value, upper - value),
    randomError: computeQuantileError(knots, histogram, histogram.error, 0.5),
  };
}

/** Returns the number of values and their standard deviation. Without a histogram, it is the largest possible one. */
function readSpread(side: Side, quantity: Mean): { count: number; deviation: number } {
  const { profile, fields, sums } = side;
  const measure = MEANS[quantity];
  const mean = profile.estimates?.[quantity]?.value ?? 0;
  const histogram = readHistogram(side, measure);
  if (histogram) return { count: histogram.count, deviation: computeHistogramDeviation(histogram.knots, histogram) };
  const at = fields.findIndex(({ name }) => name === getDenominator(measure, fields));
  return {
    count: at < 0 ? 0 : sums[at] / fields[at].scale,
    deviation: computeMaxDeviation(mean, findMeasureBound(fields, measure) ?? 0),
  };
}

/**
 * Estimates how far a mean is too low or too high, because noise hides knots at which the other side has values.
 * Otherwise, a gateway's rare expensive requests would count, and the other members' would not.
 */
function estimateHiddenShift(side: Side, other: Side, quantity: Mean): number {
  const visible = readHistogram(side, MEANS[quantity]);
  const expected = readHistogram(other, MEANS[quantity]);
  if (!visible || !expected) return 0;
  const { knots, shares, mean, count, error } = visible;
  const maxShare = (PEAK_ERRORS * error) / count;
  return knots.reduce(
    (sum, knot, i) => (shares[i] > 0 ? sum : sum + Math.min(expected.shares[i], maxShare) * (knot - mean)),
    0,
  );
}

/** Returns whether the routers clipped some values of a linear mean, which is its only reason to lack an upper end. */
export const isClipped = ({ profile, fields }: Side, quantity: DisplayedQuantity): boolean =>
  profile.estimates?.[quantity]?.high === null && !findHistogram(fields, QUANTITY_BY_NAME[quantity].measure ?? '');

/** @param other A small sample often lacks the rare large values, so the other side's spread is a lower limit. */
function readMean(side: Side, other: Side, quantity: Mean): Reading | undefined {
  const estimate = side.profile.estimates?.[quantity];
  if (!estimate) return undefined;
  const { value, error: known = 0 } = estimate;
  const { count, deviation } = readSpread(side, quantity);
  const withError = (error: number): Reading => {
    const margin = 2 * Math.hypot(error, side.weightError ?? 0);
    return { value, below: margin, above: isClipped(side, quantity) ? Infinity : margin, randomError: margin / 2 };
  };
  const otherSpread = readSpread(other, quantity);
  if (QUANTITY_BY_NAME[quantity].isRate) {
    const otherValue = other.profile.estimates?.[quantity]?.value ?? 0;
    // `known` includes the sampling error, but understates it if a small sample happens to have few failures.
    const pooled = (value * count + otherValue * otherSpread.count) / (count + otherSpread.count);
    return withError(Math.max(known, Math.sqrt((pooled * (1 - pooled)) / count)));
  }
  if (count < MIN_SKEWED_VALUES) return undefined;
  // This error already allows for one hidden knot next to the visible ones.
  const noise = Math.max(known, Math.abs(estimateHiddenShift(side, other, quantity)) / 2);
  // A range already allows for the large values that cause it.
  const minDeviation = other.profile.estimates?.[quantity]?.is_range ? 0 : otherSpread.deviation;
  return withError(Math.hypot(noise, Math.max(deviation, minDeviation) / Math.sqrt(count)));
}

/**
 * Moves the other members' cost to the point of its range that is nearest to the gateway's, and extends its margins to
 * both ends. A difference then holds for the whole range. The gateway's own cost is always the plain mean that it reported.
 */
function coverRange(reading: Reading, { profile }: Side, quantity: ComparedQuantity, ownValue: number): Reading {
  const range = profile.estimates?.[quantity];
  if (!range?.is_range) return reading;
  const high = range.high ?? Infinity;
  const value = clamp(ownValue, range.low, high);
  const randomError = (reading.randomError * value) / reading.value;
  return { value, below: 2 * randomError + value - range.low, above: 2 * randomError + high - value, randomError };
}

/**
 * Combines two intervals that can be asymmetric (R. G. Newcombe, Statistics in Medicine 17, 1998, method 10).
 * Returns undefined if either side has too little data.
 */
export function measureDifference(own: Side, others: Side, quantity: ComparedQuantity): Difference | undefined {
  const read = (side: Side, other: Side): Reading | undefined =>
    isPercentile(quantity) ? readMedian(side, quantity) : readMean(side, other, quantity);
  const a = read(own, others);
  const reading = read(others, own);
  if (!a || !reading) return undefined;
  const b = coverRange(reading, others, quantity, a.value);
  const value = a.value - b.value;
  const below = Math.hypot(a.below, b.above);
  const above = Math.hypot(a.above, b.below);
  const score = value === 0 ? 0 : (2 * value) / (value > 0 ? below : above);
  return {
    value,
    low: value - below,
    high: value + above,
    score,
    randomError: Math.hypot(a.randomError, b.randomError),
  };
}
