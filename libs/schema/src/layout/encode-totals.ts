/** Encodes the totals of signals for a round (docs/design/privacy-analysis.md, "Precomputed signals"). */
import { type RandomBytes } from '../ids';
import { CONTINUOUS_MEASURES, type ContinuousMeasure } from '../signal/measures';
import { type RewardSignal } from '../signal/signal';
import { type PairTotals, type SignalTotals, sumPairs } from '../signal/totals';
import { encodeSignal, requestNorm } from './encode';
import { countsLatencies, fieldMagnitude, type FieldName, type FieldSpec, getDenominator } from './fields';
import { keyIndex, layoutDimension, type RoundLayout } from './layout';

/** The number of requests that have a field, the sum of their values, and the declared bound of one value. */
type Total = readonly [count: number, sum: number, bound?: number];

/** Exceeds the norm of rounding three coordinates by one unit each. */
const ROUNDING_UNITS = 2;

/** Returns true if the layout has the field, and the field's bound is not below the declared bound. */
export function fitsBound(
  fields: readonly FieldSpec[],
  name: ContinuousMeasure['name'],
  { bounds }: SignalTotals,
): boolean {
  const field = fields.find((candidate) => candidate.name === name);
  return field !== undefined && Math.round((bounds[name] ?? 0) * field.scale) <= field.bound_units;
}

/** Returns the largest effect of one request of a rounded signal on the coordinates other than `successes`. */
function getCountNorm(fields: readonly FieldSpec[]): number {
  const latency = fields.find(({ name }) => name === 'latency');
  return Math.hypot(fields[0].scale, !latency || countsLatencies(fields) ? 0 : latency.centre_units);
}

/** Returns the number of successes that the sensitivity covers if a request sends no other measure. */
export function findMaxRoundedEffect(fields: readonly FieldSpec[]): number {
  const spare = (requestNorm({ fields }) - ROUNDING_UNITS) ** 2 - getCountNorm(fields) ** 2;
  return Math.max(1, Math.sqrt(Math.max(0, spare)) / fields[1].scale);
}

/**
 * Returns the factors by which a round reduces the weight of the listed pairs. `rounded` fits the declared effect of a
 * rounded signal into the sensitivity, whichever fields the coordinator chose. `limit` enforces the request limit.
 */
export function findScales(
  { fields, max_requests_per_router: maxRequests }: Pick<RoundLayout, 'fields' | 'max_requests_per_router'>,
  listed: SignalTotals,
): { rounded: number; limit: number; weight: number } {
  const { scale, centre_units: centre } = fields[1];
  const effect = Math.hypot(getCountNorm(fields), scale * (listed.bounds.rounded ?? 0) + Math.abs(scale / 2 - centre));
  const rounded = Math.min(1, Math.max(0, requestNorm({ fields }) - ROUNDING_UNITS) / effect);
  const weight = sumPairs(listed, 'samples') + rounded * sumPairs(listed, 'rounded_samples');
  return { rounded, limit: Math.min(1, maxRequests / weight), weight };
}

function getTotals(
  fields: readonly FieldSpec[],
  totals: SignalTotals,
  pair: PairTotals,
  roundedScale: number,
): Record<FieldName, Total> {
  const samples = (pair.samples ?? 0) + roundedScale * (pair.rounded_samples ?? 0);
  const byField = {} as Record<FieldName, Total>;
  byField.samples = [samples, samples];
  byField.successes = [samples, (pair.successes ?? 0) + roundedScale * (pair.rounded_successes ?? 0)];
  for (const { name } of CONTINUOUS_MEASURES) {
    const [count = 0, sum = 0] = fitsBound(fields, name, totals) ? [pair[`${name}_samples`], pair[name]] : [];
    // Without a count of its own, a withheld value has to count as a constant.
    byField[name] = [getDenominator(name, fields) === 'samples' ? samples : count, sum, totals.bounds[name]];
    byField[`${name}_samples`] = [count, count];
  }
  return byField;
}

/**
 * Encodes totals for the privacy unit `request`. Adding or removing one request moves the vector by at most
 * `requestNorm`, or by twice that if the totals exceed the request limit.
 * @param listed the totals of the pairs in the layout
 * @param random the secret source with which scaled totals are rounded, or undefined in a round without noise
 */
export function encodeRequestTotals(
  layout: RoundLayout,
  listed: SignalTotals,
  random: RandomBytes | undefined,
): Float64Array {
  const { fields } = layout;
  const { rounded, limit } = findScales(layout, listed);
  const vector = new Float64Array(layoutDimension(layout));
  for (const [key, pair] of Object.entries(listed.pairs)) {
    const start = keyIndex(layout, key) * fields.length;
    // Totals cannot fill a histogram.
    const totals: Record<string, Total> = getTotals(fields, listed, pair, rounded);
    const [samples] = totals.samples;
    if (samples === 0) continue;
    // Without noise, the plausibility check tolerates no rounding error, so each count must be a whole number.
    const scale = random ? limit : Math.floor(samples * limit + 1e-6) / samples;
    // One request changes the scale of every key. Rounding to the nearest integer could then change them all together.
    const offsets = random && limit < 1 ? drawOffsets(fields.length, random) : undefined;
    fields.forEach((field, f) => {
      const units = toUnits(field, totals[field.name] ?? [0, 0]) * scale;
      // Adding 0 turns -0 into 0.
      vector[start + f] = (offsets ? Math.floor(units + offsets[f]) : Math.round(units)) + 0;
    });
  }
  return vector;
}

/** Encodes totals for the privacy unit `router`. The caller must clip the vector. */
export function encodeRouterTotals(layout: RoundLayout, listed: SignalTotals): Float64Array {
  const toEntry = (pair: PairTotals): RewardSignal => {
    const { samples = 0, successes = 0 } = pair;
    const entry: RewardSignal = {
      total_samples: samples,
      success_rate: samples && successes / samples,
      avg_latency: 0,
    };
    for (const { name, mean } of CONTINUOUS_MEASURES) {
      const count = pair[`${name}_samples`];
      if (count) entry[mean] = (pair[name] ?? 0) / count;
    }
    return entry;
  };
  const entries = Object.entries(listed.pairs).map(([key, pair]) => [key, toEntry(pair)] as const);
  return encodeSignal(layout, { reward_signals: Object.fromEntries(entries) }).vector;
}

/** Draws uniform numbers in [0, 1). */
const drawOffsets = (count: number, random: RandomBytes): number[] =>
  Array.from(new Uint32Array(Uint8Array.from(random(4 * count)).buffer), (word) => word / 2 ** 32);

function toUnits(field: FieldSpec, [count, sum, bound]: Total): number {
  // The field's bound was rounded to whole units, and a request at the declared bound must not exceed it.
  const scale = bound ? Math.min(field.scale, field.bound_units / bound) : field.scale;
  const isExact = field.name === 'successes' || field.name.endsWith('samples');
  // Leave a quarter of a unit for floating-point error, so that rounding cannot add a unit to a request's effect.
  const margin = isExact ? 1 : 1 - 0.25 / fieldMagnitude(field);
  return (sum * scale - count * field.centre_units) * margin;
}
