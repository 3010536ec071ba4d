/**
 * Encodes bounded, fractional values as integer totals, and decodes the noisy totals (docs/design/annex.md,
 * "Sums and means of one data holder"). Neighbouring inputs differ by one added or removed value.
 */
import { DpNoiseError } from '../errors';
import { getTypeName, invalid } from '../validation';

/** The range to which each value is clamped. Choose it without looking at the data. */
export interface ValueBounds {
  readonly lower: number;
  readonly upper: number;
}

/** A noisy statistic. */
export interface NoisyValue {
  readonly value: number;
  /** The standard deviation of the noise in `value`. It does not include the effect of clamping, or sampling error. */
  readonly standardError: number;
}

/** Integer totals that are ready for noise. Only `totals` depends on the data. */
export interface EncodedStatistic {
  readonly totals: readonly number[];
  /** The greatest L2 distance by which one value can move `totals`. */
  readonly sensitivity: number;
  /** @param sigma the standard deviation of the noise in each total */
  decode(noisyTotals: readonly number[], sigma: number): NoisyValue;
}

/** Each value is rounded to this many binary places, so the rounding errors of 2^32 values add up to at most 2^-21. */
const FRACTION_BITS = 52;

/** A value adds at most (4, 3) steps to a mean's sum and count, so the sensitivity is exactly 5 steps. */
const MEAN_WEIGHTS = { sum: 4, count: 3, norm: 5 } as const;

const clamp = (value: number, lower: number, upper: number): number => Math.min(upper, Math.max(lower, value));

/**
 * Returns the resolution of the grid for a cost in units of 2^-40 rho. The noise then has a standard deviation between
 * 2^13 and 2^24, which the sampler supports, and which makes the rounding of a total negligible.
 */
const chooseSteps = (units: number): number => Math.min(2 ** 18, Math.floor(4 * Math.sqrt(units)));

/** @throws DpNoiseError `invalid` unless the bounds are finite and in order */
function checkBounds({ lower, upper }: ValueBounds): void {
  if (!Number.isFinite(lower)) throw invalid('lower', 'a finite number', lower);
  if (!Number.isFinite(upper) || !(upper / 2 > lower / 2))
    throw invalid('upper', `a finite number above ${lower}`, upper);
}

/**
 * Maps each clamped value to [-1, 1], and returns their number and their sum in multiples of 1/`resolution`.
 *
 * Floating-point addition could exceed the sensitivity (Casacuberta, Shoemate, Vadhan and Wagaman 2022), so the sum is
 * exact and is rounded only once. That rounding is monotonic and commutes with adding an integer, so one value changes
 * the result by at most `resolution`.
 */
function sumOnGrid(
  values: Iterable<number>,
  { lower, upper }: ValueBounds,
  { centre, scale, resolution }: { readonly centre: number; readonly scale: number; readonly resolution: number },
): { readonly sum: number; readonly count: number } {
  if (typeof values !== 'object' || typeof values?.[Symbol.iterator] !== 'function')
    throw new DpNoiseError('invalid', `invalid values: expected an array of numbers, got ${getTypeName(values)}`);
  let total = 0n;
  let count = 0;
  for (const value of values) {
    // The message omits the value and its position, because both are private.
    if (typeof value !== 'number' || Number.isNaN(value)) {
      const actual = typeof value === 'number' ? 'NaN' : `a value of type ${getTypeName(value)}`;
      throw new DpNoiseError('invalid', `invalid values: expected numbers, got ${actual}; remove or replace it first`);
    }
    const scaled = clamp((clamp(value, lower, upper) - centre) / scale, -1, 1);
    total += BigInt(Math.round(scaled * 2 ** FRACTION_BITS));
    count++;
  }
  const bits = BigInt(FRACTION_BITS);
  return { sum: Number((total * BigInt(resolution) + (1n << (bits - 1n))) >> bits), count };
}

/** @throws DpNoiseError `invalid` for invalid bounds, or a value that is NaN or not a number */
export function encodeSum(values: Iterable<number>, bounds: ValueBounds, units: number): EncodedStatistic {
  checkBounds(bounds);
  const scale = Math.max(Math.abs(bounds.lower), Math.abs(bounds.upper));
  const resolution = MEAN_WEIGHTS.sum * chooseSteps(units);
  return {
    totals: [sumOnGrid(values, bounds, { centre: 0, scale, resolution }).sum],
    sensitivity: resolution,
    decode: ([sum], sigma) => ({ value: (sum / resolution) * scale, standardError: (sigma / resolution) * scale }),
  };
}

/** @throws DpNoiseError as {@link encodeSum} does */
export function encodeMean(values: Iterable<number>, bounds: ValueBounds, units: number): EncodedStatistic {
  checkBounds(bounds);
  const { lower, upper } = bounds;
  const [centre, scale] = [lower / 2 + upper / 2, upper / 2 - lower / 2];
  const steps = chooseSteps(units);
  const [sumSteps, countSteps] = [MEAN_WEIGHTS.sum * steps, MEAN_WEIGHTS.count * steps];
  const { sum, count } = sumOnGrid(values, bounds, { centre, scale, resolution: sumSteps });
  return {
    totals: [sum, count * countSteps],
    sensitivity: MEAN_WEIGHTS.norm * steps,
    decode([noisySum, noisyCount], sigma) {
      const ratio = estimateRatio(
        { value: noisySum / sumSteps, standardError: sigma / sumSteps },
        { value: noisyCount / countSteps, standardError: sigma / countSteps },
      );
      return { value: clamp(centre + ratio.value * scale, lower, upper), standardError: ratio.standardError * scale };
    },
  };
}

/**
 * Estimates a mean m in [-1, 1]. The error of the ratio is exactly (noise of the sum - m * noise of the count) / noisy
 * count. Because m is private, the standard error uses an upper confidence bound on |m|.
 */
function estimateRatio(sum: NoisyValue, count: NoisyValue): NoisyValue {
  const getError = (mean: number): number => Math.hypot(sum.standardError, mean * count.standardError) / count.value;
  const maxError = getError(1);
  // The middle of the range is never further than 1 from the mean, so it is the better estimate here.
  if (!(maxError > 0 && maxError < 1)) return { value: 0, standardError: 1 };
  const value = sum.value / count.value;
  return { value, standardError: getError(Math.min(1, Math.abs(value) + 2 * maxError)) };
}
