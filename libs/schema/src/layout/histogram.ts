/** Encodes and decodes measures as histograms on fixed knots (docs/design/protocol.md, "Signed layouts"). */
import { clamp } from '../clamp';
import { HISTOGRAM_MEASURES, toRecord } from '../signal/measures';

/** The values at which a histogram counts requests, in the unit of a signal. */
export const KNOTS = toRecord(HISTOGRAM_MEASURES, ({ name, histogram }) => [name, histogram.knots]);

/** A layout repeats such a field once for each knot, so every field is still one coordinate. */
export const KNOT_FIELD_NAMES = HISTOGRAM_MEASURES.map(({ name }) => `${name}_knot` as const);

const KNOTS_BY_FIELD = new Map<string, readonly number[]>(
  HISTOGRAM_MEASURES.map(({ name, histogram }) => [`${name}_knot`, histogram.knots]),
);

export interface Histogram {
  /** The position of the first knot among the fields. */
  readonly offset: number;
  /** The units that one request divides between two knots. */
  readonly scale: number;
  readonly knots: readonly number[];
}

/** Returns the knots of a field, or undefined if the field is not part of a histogram. */
export const getKnots = (field: string): readonly number[] | undefined => KNOTS_BY_FIELD.get(field);

/** Returns a measure's histogram, or undefined if the layout lacks the measure or has a linear field for it. */
export function findHistogram(
  fields: readonly { readonly name: string; readonly scale: number }[],
  measure: string,
): Histogram | undefined {
  const field = `${measure}_knot`;
  const knots = getKnots(field);
  const offset = fields.findIndex(({ name }) => name === field);
  return knots && offset >= 0 ? { offset, scale: fields[offset].scale, knots } : undefined;
}

/**
 * Adds `scale` units to the two knots around a value, which preserves both the count and the sum. The parts are
 * non-negative integers that add up to `scale`, so their L2 norm is at most `scale`.
 */
export function addKnots({ offset, scale, knots }: Histogram, value: number, sum: Float64Array): void {
  let upper = 1;
  while (upper < knots.length - 1 && knots[upper] < value) upper++;
  const units = Math.round(scale * Math.min(1, (value - knots[upper - 1]) / (knots[upper] - knots[upper - 1])));
  sum[offset + upper - 1] += scale - units;
  sum[offset + upper] += units;
}

/** Returns the noisy number of requests at each knot of the pair whose coordinates begin at `start`. */
export const readKnotCounts = ({ offset, scale, knots }: Histogram, sums: ArrayLike<number>, start: number): number[] =>
  knots.map((_, i) => sums[start + offset + i] / scale);

/** A knot with this many standard errors of requests is always selected. */
export const PEAK_ERRORS = 5;
const NEIGHBOUR_ERRORS = 2;

/**
 * Selects the knots whose counts stand out from the noise. The noise of empty high knots would swamp a mean.
 * @param error the standard error of each count
 */
export function selectKnots(counts: readonly number[], error: number): boolean[] {
  const reaches = (i: number, errors: number): boolean => counts[i] > 0 && counts[i] >= errors * error;
  const selected = counts.map((_, i) => reaches(i, PEAK_ERRORS));
  for (let i = 1; i < counts.length; i++) selected[i] ||= selected[i - 1] && reaches(i, NEIGHBOUR_ERRORS);
  for (let i = counts.length - 2; i >= 0; i--) selected[i] ||= selected[i + 1] && reaches(i, NEIGHBOUR_ERRORS);
  return selected;
}

/**
 * Returns the sum of the values and their count at the selected knots, with the variances and covariance of their noise.
 * @param variance the noise variance of each count
 */
export function sumKnots(
  knots: readonly number[],
  counts: readonly number[],
  variance: number,
  selected: readonly boolean[],
): Record<'sum' | 'count' | 'sumVariance' | 'countVariance' | 'covariance', number> {
  const totals = { sum: 0, count: 0, sumVariance: 0, countVariance: 0, covariance: 0 };
  for (let i = 0; i < knots.length; i++) {
    if (!selected[i]) continue;
    totals.sum += counts[i] * knots[i];
    totals.count += counts[i];
    totals.sumVariance += variance * knots[i] * knots[i];
    totals.countVariance += variance;
    totals.covariance += variance * knots[i];
  }
  return totals;
}

export interface HistogramEstimate {
  /** The number of requests at the selected knots. */
  readonly count: number;
  readonly mean: number;
  readonly standardError: number;
  /** The highest selected knot. The estimates omit rare requests above it. */
  readonly highestKnot: number;
  /** The fraction of `count` at each knot, which is 0 unless the knot is selected. */
  readonly shares: readonly number[];
}

// Published results are compared byte for byte, so the code below avoids `**`, whose rounding is engine-specific.
const square = (value: number): number => value * value;

/** Estimates the mean from the selected knots, or returns undefined if there are none. */
export function decodeHistogram(
  knots: readonly number[],
  counts: readonly number[],
  error: number,
): HistogramEstimate | undefined {
  const selected = selectKnots(counts, error);
  return selected.includes(true) ? summariseKnots(knots, counts, error, selected) : undefined;
}

/** @param selected must include at least one knot */
export function summariseKnots(
  knots: readonly number[],
  counts: readonly number[],
  error: number,
  selected: readonly boolean[],
): HistogramEstimate {
  const addSelected = (term: (i: number) => number): number =>
    selected.reduce((sum, isSelected, i) => (isSelected ? sum + term(i) : sum), 0);
  const count = addSelected((i) => counts[i]);
  const mean = addSelected((i) => counts[i] * knots[i]) / count;
  const highestKnot = knots[selected.lastIndexOf(true)];
  // The next knot can hide up to two standard errors without being selected.
  const hidden = NEIGHBOUR_ERRORS * (2 * Math.max(highestKnot, knots[1]) - mean);
  const standardError = (error / count) * Math.sqrt(addSelected((i) => square(knots[i] - mean)) + square(hidden));
  const shares = counts.map((value, i) => (selected[i] ? value / count : 0));
  return { count, mean, standardError, highestKnot, shares };
}

/** Estimates the value below which `fraction` of the requests lie, for a fraction strictly between 0 and 1. */
export function estimateQuantile(knots: readonly number[], shares: readonly number[], fraction: number): number {
  const centre = shares.reduce((sum, share, i) => sum + share * i, 0);
  const variance = shares.reduce((sum, share, i) => sum + share * square(i - centre), 0);
  let index = 0;
  let below = 0;
  while (below + shares[index] < fraction) below += shares[index++];
  const interpolated = index - 0.5 + (fraction - below) / shares[index];
  // Splitting adds 1/6 to the variance of the index, and interpolating adds 1/12. Remove both.
  const narrowing = Math.sqrt(Math.max(0, variance - 1 / 6) / (variance + 1 / 12));
  const position = clamp(centre + (interpolated - centre) * narrowing, 0, knots.length - 1);
  const lower = Math.min(Math.floor(position), knots.length - 2);
  return knots[lower] + (position - lower) * (knots[lower + 1] - knots[lower]);
}
