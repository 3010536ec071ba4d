/** Detects groups whose sums could not have come from honest routers (docs/design/annex.md, "Implausible groups"). */
import { type FieldSpec, type RoundConfig } from '@secagg/schema';
import {
  DENOMINATOR,
  findScoreLimit,
  getDenominator,
  getKeyFields,
  separatesComparisons,
} from '@secagg/schema/internal/layout/fields';
import { findHistogram } from '@secagg/schema/internal/layout/histogram';
import { NOISE_TAIL_STD_DEVS } from '@secagg/schema/internal/layout/layout';
import { getPairLimit } from '@secagg/schema/internal/layout/signed-pairs';
import { computeUnitNorm } from '@secagg/schema/internal/layout/vector';
import { HISTOGRAM_MEASURES } from '@secagg/schema/internal/signal/measures';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { noiseVariance } from '../core/round/privacy';
import { computeProvenDeviation } from '../core/verified-inputs/terms';

/** The opened sum of a group of `size` contributions, as d signed integers. */
export interface GroupSums {
  readonly group: number;
  readonly size: number;
  readonly values: Float64Array;
}

/**
 * The reason why a group's sums are impossible:
 * - `out_of_range`: a coordinate is outside the range that `size` routers can send, or the sum of a vector round is
 *   longer than their bounds allow.
 * - `too_many_requests`: the total over all model–task pairs exceeds the request limit. Signed pairs have no such limit.
 * - `inconsistent`: a sum contradicts its count, such as more successes than samples.
 * - `spoiled`: the ciphertexts do not decrypt under the keys sent with them, so the sum is unknown.
 */
export interface Implausibility {
  readonly reason: 'out_of_range' | 'too_many_requests' | 'inconsistent' | 'spoiled';
  /** The model–task pair that failed the check. Absent for `too_many_requests` and `spoiled`. */
  readonly key?: string;
  readonly field?: FieldSpec['name'];
}

/**
 * An implausible group as published with the round, so that the operator can see which routers were in it and why its
 * sum is impossible.
 */
export interface ImplausibleGroup extends Implausibility {
  readonly group: number;
  readonly routers: readonly string[];
}

type FieldName = FieldSpec['name'];
type Counted = keyof typeof DENOMINATOR;
const isCounted = (name: FieldName): name is Counted => name in DENOMINATOR;

/** Checks the coordinates of one model–task pair, beginning at `start`, and returns the first field that fails. */
type Check = (values: Float64Array, start: number) => FieldName | undefined;

/**
 * Returns the first reason why a group's sums are impossible, or undefined if they are plausible.
 *
 * Each router sends a limited number of requests, in total or for each pair, and each is within its field's range. With
 * unit `router`, no coordinate exceeds the clip norm either. Every comparison allows for 12 standard deviations of
 * noise, so an honest group fails a comparison with probability below 4e-33.
 */
export function implausibility(config: RoundConfig, { size, values }: GroupSums): Implausibility | undefined {
  const { layout, privacy } = config;
  if (config.suite !== 'pad' && values.every((value) => value === -(2 ** (layout.word_bits - 1))))
    return { reason: 'spoiled' };
  const hasPairs = layout.max_requests_per_pair !== undefined;
  // Every contribution has proven these checks with its own allowance, so repeating them could only void a valid sum.
  if (hasPairs && config.verified_inputs) return undefined;
  // With verified inputs, use the bound that the proofs enforce, so that a sum of valid inputs is never implausible.
  const noise = computeProvenDeviation(config, size) ?? NOISE_TAIL_STD_DEVS * Math.sqrt(noiseVariance(config, size));
  if (layout.vector) {
    // The norm of the noise is concentrated around sigma * sqrt(d). The last factor allows for floating-point error.
    const longest =
      size * (layout.vector.max_examples ?? 1) * privacy.clip_norm +
      Math.sqrt(noiseVariance(config, size) * values.length) +
      noise;
    return computeUnitNorm(values) > longest * (1 + 1e-9) ? { reason: 'out_of_range' } : undefined;
  }
  const width = layout.fields.length;
  // With unit `router`, the whole signal is encoded and clipped, and both steps round. With unit `request`, each
  // request is encoded separately and stays exactly within its range.
  const rounding = privacy.unit === 'router' ? 2 * size : 0;
  const createChecks = (fields: readonly FieldSpec[], rowCount: FieldName, maxRows: number, maxScores = maxRows) => {
    const rows = fields.findIndex(({ name }) => name === rowCount);
    return {
      range: rangeCheck(config, fields, { maxRows, maxScores }, size, noise + rounding),
      consistent: consistencyCheck(fields, rowCount, noise, rounding),
      histograms: histogramCheck(fields, noise),
      rows,
      toSamples: fields[samples].scale / fields[rows].scale,
    };
  };
  const samples = layout.fields.findIndex((field) => field.name === 'samples');
  const requestChecks = createChecks(
    layout.fields,
    'samples',
    layout.max_requests_per_pair ?? layout.max_requests_per_router,
    findScoreLimit(layout.fields),
  );
  const watchedCount = separatesComparisons(layout.fields) ? 'quality_samples' : 'samples';
  let requests = 0;
  let variances = 0;
  for (let k = 0; k < layout.keys.length; k++) {
    const key = layout.keys[k];
    const checks = isWatchKey(key)
      ? createChecks(getKeyFields(layout.fields, key), watchedCount, getPairLimit(layout, key))
      : requestChecks;
    const outside = checks.range(values, k * width);
    if (outside !== undefined) return { reason: 'out_of_range', key, field: outside };
    const wrong = checks.consistent(values, k * width) ?? checks.histograms(values, k * width);
    if (wrong !== undefined) return { reason: 'inconsistent', key, field: wrong };
    requests += values[k * width + checks.rows] * checks.toSamples;
    variances += checks.toSamples * checks.toSamples;
  }
  if (hasPairs) return undefined;
  const limit = size * layout.max_requests_per_router * layout.fields[samples].scale;
  // Converting comparisons to the units of `samples` is inexact.
  return Math.round(requests) > limit + rounding * layout.keys.length + noise * Math.sqrt(variances)
    ? { reason: 'too_many_requests' }
    : undefined;
}

/** Builds a check that no histogram counts more requests than `samples`. */
function histogramCheck(fields: readonly FieldSpec[], noise: number): Check {
  const histograms = HISTOGRAM_MEASURES.flatMap(({ name }) => findHistogram(fields, name) ?? []);
  return (values, start) => {
    const excessive = histograms.find(({ offset, scale, knots }) => {
      const factor = scale / fields[0].scale;
      const total = knots.reduce((sum, _, i) => sum + values[start + offset + i], 0);
      return total - factor * values[start] > noise * Math.sqrt(knots.length + factor * factor) + 1;
    });
    return excessive && fields[excessive.offset].name;
  };
}

function rangeCheck(
  { privacy }: RoundConfig,
  fields: readonly FieldSpec[],
  { maxRows, maxScores }: Readonly<Record<'maxRows' | 'maxScores', number>>,
  size: number,
  margin: number,
): Check {
  const limit = ({ name }: FieldSpec, units: number): number =>
    size *
    Math.min(
      (name.startsWith('quality') ? maxScores : maxRows) * units,
      privacy.unit === 'router' ? privacy.clip_norm : Infinity,
    );
  const ranges = fields.map((field) => ({
    name: field.name,
    low: -limit(field, field.centre_units) - margin,
    high: limit(field, field.bound_units - field.centre_units) + margin,
  }));
  return (values, start) =>
    ranges.find(({ low, high }, f) => values[start + f] < low || values[start + f] > high)?.name;
}

/** The constraint `sign * values[left] <= factor * values[right]`. */
interface Comparison {
  readonly name: FieldName;
  readonly left: number;
  readonly right: number;
  readonly factor: number;
  readonly sign: 1 | -1;
}

/**
 * Builds a check that, for a count of n requests, each field's sum is between -centre·n and (bound-centre)·n, and that
 * no count exceeds the sample count.
 * @param rowCount The field that counts the key's rows, which the sample count does not limit.
 * @param rounding The maximum rounding error of a coordinate, in units. The check allows one more unit because `factor`
 * may not be exactly representable as a double.
 */
function consistencyCheck(fields: readonly FieldSpec[], rowCount: FieldName, noise: number, rounding: number): Check {
  const offset = new Map(fields.map((field, f) => [field.name, f]));
  const getScale = (name: FieldName): number => fields[offset.get(name) as number].scale;
  const comparisons = fields.flatMap((field, f): Comparison[] => {
    if (!isCounted(field.name)) {
      if (field.name === 'samples' || field.name === rowCount) return [];
      // count / scale <= samples / scale
      const samples = offset.get('samples') as number;
      return [{ name: field.name, left: f, right: samples, factor: field.scale / getScale('samples'), sign: 1 }];
    }
    const count = offset.get(getDenominator(field.name, fields)) as number;
    const scale = fields[count].scale;
    return [
      { name: field.name, left: f, right: count, factor: (field.bound_units - field.centre_units) / scale, sign: 1 },
      { name: field.name, left: f, right: count, factor: field.centre_units / scale, sign: -1 },
    ];
  });
  return (values, start) =>
    comparisons.find(({ left, right, factor, sign }) => {
      const excess = sign * values[start + left] - factor * values[start + right];
      return excess > noise * Math.sqrt(1 + factor * factor) + rounding * (1 + factor) + 1;
    })?.name;
}
