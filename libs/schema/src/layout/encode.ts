import { SecaggError } from '../problems';
import { joinKey } from '../signal/key';
import { MEASURES, type MeasureSpec } from '../signal/measures';
import { type RewardObservation } from '../signal/observation';
import { type FederatedRewardSignal, type RewardSignal } from '../signal/signal';
import { isWatchKey } from '../signal/watch-keys';
import {
  type FieldSpec,
  findScoreLimit,
  getFieldMeasure,
  isMeasureCount,
  separatesComparisons,
  toComparisonField,
} from './fields';
import { addKnots, getKnots } from './histogram';
import { keyIndex, layoutDimension, type RoundLayout } from './layout';
import { limitPresence } from './presence';
import { getPairLimit, getScoreLimit } from './signed-pairs';

/** The measure that a field sums or counts. A count is 1 for each request that has a value for its measure. */
function findSource({ name: field }: FieldSpec) {
  const measure = getFieldMeasure(field);
  const position = MEASURES.findIndex(({ name }) => name === measure);
  const { mean }: MeasureSpec = MEASURES[position];
  const [isCount, isDerived] = [measure !== field, isMeasureCount({ name: field })];
  return { measure, position, mean, isCount, isDerived, knots: getKnots(field) };
}

/** Converts a non-negative value to units: rounds it (halves up), clamps it to the bound, and subtracts the centre. */
export const encodeValue = (field: Pick<FieldSpec, 'scale' | 'bound_units' | 'centre_units'>, value: number): number =>
  Math.min(Math.round(value * field.scale), field.bound_units) - field.centre_units;

/**
 * Encodes a valid observation into `out`, which has one element per field. The elements are integers with a norm of at
 * most `requestNorm`. An element is 0 if the observation lacks the field. Unlike {@link accumulate}, a plain sum of
 * these elements can exceed the layout's limit on `presence`, and lacks the presence of measures.
 * @returns The index of the observation's key, or -1 if the key is not in the catalogue, in which case `out` is
 * unchanged.
 */
export function encodeObservation(layout: RoundLayout, observation: RewardObservation, out: Float64Array): number {
  const index = keyIndex(layout, joinKey(observation.model, observation.task));
  if (index < 0) return -1;
  const { fields } = layout;
  if (isWatchKey(layout.keys[index]) && separatesComparisons(fields))
    encodeComparison(fields, observation.quality, out);
  else {
    writeMeasures(observation, latestValues, 0);
    getRequestAdder(fields)(latestValues, 0, out.fill(0, 0, fields.length));
  }
  return index;
}

const latestValues = /* @__PURE__ */ new Float64Array(MEASURES.length);
const SUCCESS_POSITION = /* @__PURE__ */ MEASURES.findIndex(({ name }) => name === 'successes');

/** Writes a request's value of each of `MEASURES`, or NaN if it lacks that measure. */
export function writeMeasures(
  observation: RewardObservation,
  values: Float32Array | Float64Array,
  start: number,
): void {
  for (let i = 0; i < MEASURES.length; i++) values[start + i] = MEASURES[i].read(observation) ?? NaN;
}

/** Adds the units of one request, as {@link writeMeasures} has stored it, to a sum that has one element per field. */
export type RequestAdder = (values: Float32Array | Float64Array, start: number, sum: Float64Array) => void;

const adders = new WeakMap<readonly FieldSpec[], RequestAdder>();

/** Returns the encoder of {@link encodeObservation} for a pair that is not watched. It examines the fields only once. */
export function getRequestAdder(fields: readonly FieldSpec[]): RequestAdder {
  let adder = adders.get(fields);
  if (!adder) adders.set(fields, (adder = createRequestAdder(fields)));
  return adder;
}

function createRequestAdder(fields: readonly FieldSpec[]): RequestAdder {
  const steps = fields.flatMap((field, f) => {
    const { measure, position, isCount, isDerived, knots } = findSource(field);
    const isLaterKnot =
      knots !== undefined && (f - fields.findIndex(({ name }) => name === field.name)) % knots.length > 0;
    if (isLaterKnot || (!knots && isDerived && !field.name.endsWith('_clipped'))) return [];
    const histogram = knots && { offset: f, scale: field.scale, knots };
    const omitsFailures = Boolean(field.successes_only);
    return {
      f,
      // The engine reads objects of one shape faster, and the fields differ in their optional properties.
      field: { scale: field.scale, bound_units: field.bound_units, centre_units: field.centre_units },
      measured: fields.find(({ name }) => name === measure),
      position,
      omitsFailures,
      histogram,
      isDerived,
      isCount,
      countUnits: encodeValue(field, 1),
    };
  });
  return (values, start, sum) => {
    for (const { f, field, measured, position, omitsFailures, histogram, isDerived, isCount, countUnits } of steps) {
      const value = values[start + position];
      if (Number.isNaN(value) || (omitsFailures && values[start + SUCCESS_POSITION] === 0)) continue;
      if (histogram) addKnots(histogram, value, sum);
      else if (isDerived) sum[f] += measured && isClipped(measured, value) ? field.scale : 0;
      else sum[f] += isCount ? countUnits : encodeValue(field, value);
    }
  };
}

const isClipped = ({ scale, bound_units: bound }: FieldSpec, value: number): boolean =>
  Math.round(value * scale) > bound;

function encodeComparison(fields: readonly FieldSpec[], verdict: number | undefined, out: Float64Array): void {
  fields.map(toComparisonField).forEach((field, f) => {
    out[f] = field && verdict !== undefined ? encodeValue(field, field.name === 'quality' ? verdict : 1) : 0;
  });
}

export interface EncodedSignal {
  /** The encoded vector of d integers. */
  readonly vector: Float64Array;
  /** The signal's keys that are not in the catalogue, in their original order. Show them only to the local operator. */
  readonly missing: readonly string[];
  /**
   * The factor applied to all counts to fit `max_requests_per_router`, or 1 if no scaling was needed. With a limit per
   * pair, each pair has its own factor, and this is the smallest.
   */
  readonly scaledBy: number;
}

/** Encodes the sum of `samples` requests (possibly fractional) with the given mean, clamping before rounding. */
function encodeSum(field: FieldSpec, value: number, samples: number): number {
  const units = Math.min(value * field.scale, field.bound_units);
  const sum = Math.round(samples * units) - Math.round(samples * field.centre_units);
  return sum === 0 ? 0 : sum;
}

/**
 * Encodes a valid local signal (see `parseSignal`) for the privacy unit `router`. Each key gets the sums that requests
 * with its averages would produce. Means are clamped to the field's bound, and an optional mean is weighted by all of
 * the entry's samples. If the signal has more requests than a router may send, its counts are scaled down and its means
 * are preserved. The quality counts for at most the limit on scores. A mean does not determine a distribution, so
 * histograms remain empty.
 */
export function encodeSignal(
  layout: RoundLayout,
  signal: Pick<FederatedRewardSignal, 'reward_signals'>,
): EncodedSignal {
  const width = layout.fields.length;
  const vector = new Float64Array(layoutDimension(layout));
  const missing: string[] = [];
  const known: { key: string; start: number; entry: RewardSignal }[] = [];
  let total = 0;
  for (const [key, entry] of Object.entries(signal.reward_signals)) {
    const index = keyIndex(layout, key);
    if (index < 0) {
      missing.push(key);
    } else {
      known.push({ key, start: index * width, entry });
      total += entry.total_samples;
    }
  }
  const hasScoreLimit = findScoreLimit(layout.fields) !== undefined;
  const sources = layout.fields.map(findSource);
  let scaledBy = 1;
  for (const { key, start, entry } of known) {
    const limited = layout.max_requests_per_pair === undefined ? total : entry.total_samples;
    const factor = Math.min(1, getPairLimit(layout, key) / limited);
    scaledBy = Math.min(scaledBy, factor);
    const requests = entry.total_samples * factor;
    const scores = hasScoreLimit ? Math.min(requests, getScoreLimit(layout, key)) : requests;
    layout.fields.forEach((field, f) => {
      const { mean, isCount, isDerived, knots } = sources[f];
      const value = mean && entry[mean];
      if (value !== undefined && !knots && !isDerived)
        vector[start + f] = encodeSum(field, isCount ? 1 : value, mean === 'quality_score' ? scores : requests);
    });
  }
  limitPresence(layout, vector);
  return { vector, missing, scaledBy };
}

export interface Accumulated {
  /** The sum of the observations' vectors, as d integers. Each observation is clamped separately (unit `request`). */
  readonly vector: Float64Array;
  /** The number of observations included in the vector. */
  readonly taken: number;
  /** Observation counts for keys that are not in the catalogue. Show them only to the local operator. */
  readonly missing: ReadonlyMap<string, number>;
}

/**
 * Builds a router's vector for a round from its valid observations.
 * @throws `invalid` if more than `max_requests_per_router` observations match the catalogue, or if a pair exceeds
 * `max_requests_per_pair` or the limit on its scores. The caller must select which ones to send.
 */
export function accumulate(layout: RoundLayout, observations: Iterable<RewardObservation>): Accumulated {
  const { max_requests_per_router: most } = layout;
  const width = layout.fields.length;
  const vector = new Float64Array(layoutDimension(layout));
  const one = new Float64Array(width);
  const missing = new Map<string, number>();
  const remaining = layout.max_requests_per_pair && layout.keys.map((key) => getPairLimit(layout, key));
  const hasScoreLimit = findScoreLimit(layout.fields) !== undefined;
  const remainingScores = hasScoreLimit && layout.keys.map((key) => getScoreLimit(layout, key));
  let taken = 0;
  for (const observation of observations) {
    const index = encodeObservation(layout, observation, one);
    if (index < 0) {
      const key = joinKey(observation.model, observation.task);
      missing.set(key, (missing.get(key) ?? 0) + 1);
      continue;
    }
    if (remaining && --remaining[index] < 0) {
      const key = layout.keys[index];
      const problem = `too many observations of ${key} for one round (limit: ${getPairLimit(layout, key)})`;
      throw new SecaggError('invalid', problem, { path: 'observations' });
    }
    if (remainingScores && observation.quality !== undefined && --remainingScores[index] < 0) {
      const key = layout.keys[index];
      const problem = `too many scores of ${key} for one round (limit: ${getScoreLimit(layout, key)})`;
      throw new SecaggError('invalid', problem, { path: 'observations' });
    }
    if (++taken > most)
      throw new SecaggError('invalid', `too many observations for one round (limit: ${most})`, {
        path: 'observations',
      });
    const start = index * width;
    for (let f = 0; f < width; f++) vector[start + f] += one[f];
  }
  limitPresence(layout, vector);
  return { vector, taken, missing };
}
