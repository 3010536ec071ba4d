/** Encodes the totals of signals for a round (docs/design/privacy-analysis.md, "Precomputed signals"). */
import { type RandomBytes } from '../ids';
import { CONTINUOUS_MEASURES, type ContinuousMeasure } from '../signal/measures';
import { COUNT_NAMES, type PairTotals, type SignalTotals, sumPairs } from '../signal/totals';
import { coversExchange } from './exchange';
import { countsLatencies, fieldMagnitude, type FieldSpec, getDenominator } from './fields';
import { keyIndex, layoutDimension, type RoundLayout } from './layout';
import { drawBytes } from '../bytes';
import { limitPresence } from './presence';
import { getRowNorm } from './request-norm';

/** Returns one coordinate of a pair in units. `samples` is the pair's number of requests at the round's weight. */
type FieldEncoder = (pair: PairTotals, samples: number) => number;

/** Covers the norm of rounding four coordinates by one unit each. */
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

/**
 * Returns true if a round sends a measure. Rounded and exact signals meet if the owner changes the declaration. At a
 * limit, a request with a rounded rate would then also rescale the other measures, which a quota's noise does not cover.
 */
export const sendsMeasure: typeof fitsBound = (fields, name, totals) =>
  fitsBound(fields, name, totals) && (totals.bounds.rounded === undefined || !coversExchange(fields));

/** Returns the largest effect of one request of a rounded signal on the coordinates other than `successes`. */
function getCountNorm(fields: readonly FieldSpec[]): number {
  const latency = fields.find(({ name }) => name === 'latency');
  const presence = fields.find(({ name }) => name === 'presence');
  const latencyEffect = !latency || countsLatencies(fields) ? 0 : latency.centre_units;
  return Math.hypot(fields[0].scale, latencyEffect, presence?.scale ?? 0);
}

/** Returns the number of successes that the sensitivity covers if a request sends no other measure. */
export function findMaxRoundedEffect(fields: readonly FieldSpec[]): number {
  const spare = (getRowNorm({ fields }) - ROUNDING_UNITS) ** 2 - getCountNorm(fields) ** 2;
  return Math.max(1, Math.sqrt(Math.max(0, spare)) / fields[1].scale);
}

export const getWeight = (pair: PairTotals, roundedScale: number): number =>
  (pair.samples ?? 0) + roundedScale * (pair.rounded_samples ?? 0);

/**
 * Returns the factors by which a round reduces the weight of the listed pairs. `rounded` fits the declared effect of a
 * rounded signal into the sensitivity, whichever fields the coordinator chose. `getLimit` enforces the limit of the
 * pair or the router.
 */
export function findScales(
  layout: Pick<RoundLayout, 'fields' | 'max_requests_per_router' | 'max_requests_per_pair'>,
  listed: SignalTotals,
): { rounded: number; getLimit: (pair: PairTotals) => number } {
  const { fields, max_requests_per_router: perRouter, max_requests_per_pair: perPair } = layout;
  const { scale, centre_units: centre } = fields[1];
  const effect = Math.hypot(getCountNorm(fields), scale * (listed.bounds.rounded ?? 0) + Math.abs(scale / 2 - centre));
  const rounded = Math.min(1, Math.max(0, getRowNorm({ fields }) - ROUNDING_UNITS) / effect);
  if (perPair !== undefined) return { rounded, getLimit: (pair) => Math.min(1, perPair / getWeight(pair, rounded)) };
  const weight = sumPairs(listed, 'samples') + rounded * sumPairs(listed, 'rounded_samples');
  return { rounded, getLimit: () => Math.min(1, perRouter / weight) };
}

function createFieldEncoder(
  field: FieldSpec,
  fields: readonly FieldSpec[],
  totals: SignalTotals,
  roundedScale: number,
): FieldEncoder {
  const { scale, centre_units: centre } = field;
  if (field.name === 'samples' || field.name === 'presence') return (_, samples) => samples * scale;
  if (field.name === 'successes')
    return (pair, samples) =>
      ((pair.successes ?? 0) + roundedScale * (pair.rounded_successes ?? 0)) * scale - samples * centre;
  const measure = CONTINUOUS_MEASURES.find(
    ({ name }) =>
      field.name === name || field.name === COUNT_NAMES[name].samples || field.name === COUNT_NAMES[name].clipped,
  );
  // Totals cannot fill a histogram, and `limitPresence` derives the presence of each measure.
  if (!measure) return () => 0;
  const { name } = measure;
  const countName = COUNT_NAMES[name].samples;
  const isSent = sendsMeasure(fields, name, totals);
  const read = (pair: PairTotals, sum: keyof PairTotals): number => (isSent ? (pair[sum] ?? 0) : 0);
  const count = [countName, COUNT_NAMES[name].clipped].find((candidate) => candidate === field.name);
  if (count) return (pair) => read(pair, count) * scale;

  // The field's bound was rounded to whole units, and a request at the declared bound must not exceed it.
  const bound = totals.bounds[name];
  const boundedScale = bound ? Math.min(scale, field.bound_units / bound) : scale;
  // Leave a quarter of a unit for floating-point error, so that rounding cannot add a unit to a request's effect.
  const margin = 1 - 0.25 / fieldMagnitude(field);
  // Without a count of its own, a withheld value has to count as a constant.
  const hasCount = getDenominator(name, fields) !== 'samples';
  return (pair, samples) =>
    (read(pair, name) * boundedScale - (hasCount ? read(pair, countName) : samples) * centre) * margin;
}

/**
 * Encodes totals for the privacy unit `request`. Adding or removing one request moves the vector by at most
 * `getRowNorm`, or by twice that if the totals exceed the request limit and the policy has no quota.
 * @param listed the totals of the pairs in the layout
 * @param random the secret source with which scaled totals are rounded, or undefined in a round without noise
 */
export function encodeRequestTotals(
  layout: RoundLayout,
  listed: SignalTotals,
  random: RandomBytes | undefined,
): Float64Array {
  const { fields } = layout;
  const { rounded, getLimit } = findScales(layout, listed);
  const vector = new Float64Array(layoutDimension(layout));
  const encoders = fields.map((field) => createFieldEncoder(field, fields, listed, rounded));
  for (const [key, pair] of Object.entries(listed.pairs)) {
    const start = keyIndex(layout, key) * fields.length;
    const samples = getWeight(pair, rounded);
    if (samples === 0) continue;
    const limit = getLimit(pair);
    // Without noise, the plausibility check tolerates no rounding error, so each count must be a whole number.
    const scale = random ? limit : Math.floor(samples * limit + 1e-6) / samples;
    // One request rescales many coordinates. Rounding to the nearest integer could then change them all together.
    const offsets = random && limit < 1 ? drawOffsets(fields.length, random) : undefined;
    encoders.forEach((encode, f) => {
      const units = encode(pair, samples) * scale;
      // Adding 0 converts -0 to 0.
      vector[start + f] = (offsets ? Math.floor(units + offsets[f]) : Math.round(units)) + 0;
    });
  }
  limitPresence(layout, vector);
  return vector;
}

/** Returns the real coordinates that {@link encodeRequestTotals} scales to the limits and rounds. */
export function sumRequestTotals(layout: RoundLayout, listed: SignalTotals): Float64Array {
  const { fields } = layout;
  const { rounded } = findScales(layout, listed);
  const vector = new Float64Array(layoutDimension(layout));
  const encoders = fields.map((field) => createFieldEncoder(field, fields, listed, rounded));
  for (const [key, pair] of Object.entries(listed.pairs)) {
    const units = encoders.map((encode) => encode(pair, getWeight(pair, rounded)));
    vector.set(units, keyIndex(layout, key) * fields.length);
  }
  return vector;
}

/** Draws uniform numbers in [0, 1). */
const drawOffsets = (count: number, random: RandomBytes): number[] =>
  Array.from(new Uint32Array(Uint8Array.from(drawBytes(random, 4 * count)).buffer), (word) => word / 2 ** 32);
