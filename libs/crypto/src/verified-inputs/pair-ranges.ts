/**
 * The ranges within which the noisy coordinates of one model–task pair, and linear combinations of them, must lie
 * (docs/design/verified-inputs.md, "The statement for signed pairs").
 *
 * The discrete Gaussian is subgaussian (Canonne, Kamath and Steinke, "The Discrete Gaussian for Differential Privacy",
 * NeurIPS 2020), so the tail of a combination of independent samples grows with the norm of its coefficients.
 */
import { type FieldSpec, type RoundLayout } from '@secagg/schema';
import { DENOMINATOR, getDenominator, getKeyFields, separatesComparisons } from '@secagg/schema/internal/layout/fields';
import { findHistogram } from '@secagg/schema/internal/layout/histogram';
import { getPairLimit, getScoreLimit } from '@secagg/schema/internal/layout/signed-pairs';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { ceilSqrt } from './ceil-sqrt';
import { OVERSHOOT, type Terms } from './circuit';

type PairLayout = Pick<
  RoundLayout,
  'keys' | 'fields' | 'max_requests_per_router' | 'max_requests_per_pair' | 'pair_minimum'
>;

interface Interval {
  /** A linear combination of the pair's coordinates, which are indexed by field. */
  readonly terms: Terms;
  readonly low: number;
  readonly high: number;
}

export interface Range extends Interval {
  /** The largest magnitude that the combination may have on the noise alone. */
  readonly allowance: number;
}

/** The truncation probability and the soundness error are derived for these two limits. */
export const MAX_PROVEN_PAIRS = 512;
const MAX_KEYS = 768;
/** A constraint that stays below this magnitude is zero modulo p only if it is zero over the integers. */
const MAX_MAGNITUDE = 2 ** 47;
/** Ratios of scales are rounded up to multiples of 1/256, so that coefficients remain small. */
const RESOLUTION = 256;

/**
 * Returns an upper bound on the probability that a router's noise exceeds an allowance and is drawn again. Each range
 * adds 2·exp(-50), so the bound covers 46 ranges per key, or 93 in version 2 of the layout.
 */
export const getPairTruncationProbability = ({ version }: Pick<RoundLayout, 'version'>): number =>
  version === undefined ? 2 ** -56 : 2 ** -55;

const gcd = (a: number, b: number): number => (b === 0 ? Math.abs(a) : gcd(b, a % b));
const getFactor = (units: number, { scale }: FieldSpec): number => Math.ceil((RESOLUTION * units) / scale);
const isSum = (name: string): name is keyof typeof DENOMINATOR => name in DENOMINATOR;

/** Returns 256 times an upper bound on a total to which each request in the field `count` adds at most `units`. */
function boundByCount(fields: readonly FieldSpec[], count: FieldSpec['name'], units: number): Terms {
  const index = fields.findIndex(({ name }) => name === count);
  const factor = getFactor(units, fields[index]);
  if (count !== 'successes') return [[index, factor]];
  // The coordinate of `successes` is centred, so `samples` adds the centre back.
  return [
    [index, factor],
    [0, Math.ceil((factor * fields[index].centre_units) / fields[0].scale)],
  ];
}

/** Returns the combinations that bound field f. No request makes any of them negative. */
function listInequalities(fields: readonly FieldSpec[], f: number): Terms[] {
  const { name, scale, bound_units: bound, centre_units: centre, successes_only: isOfSuccesses } = fields[f];
  if (isSum(name)) {
    const count = getDenominator(name, fields);
    return [
      [...boundByCount(fields, count, bound - centre), [f, -RESOLUTION]],
      [...boundByCount(fields, count, centre), [f, RESOLUTION]],
    ];
  }
  const histogram = findHistogram(fields, name.replace(/_knot$/, ''));
  if (name === 'samples' || name.endsWith('presence') || (histogram && histogram.offset !== f)) return [];
  const total = Array.from({ length: histogram?.knots.length ?? 1 }, (_, i) => [f + i, -RESOLUTION] as const);
  return [[...boundByCount(fields, isOfSuccesses ? 'successes' : 'samples', scale), ...total]];
}

/** Reduces an inequality to lowest terms, and bounds it from above by the intervals of its coordinates. */
function toInterval(inequality: Terms, coordinates: readonly Interval[]): Interval {
  const divisor = inequality.reduce((common, [, a]) => gcd(common, a), 0);
  const terms = inequality.map(([f, a]) => [f, a / divisor] as const);
  const high = terms.reduce((sum, [f, a]) => sum + a * (a > 0 ? coordinates[f].high : coordinates[f].low), 0);
  return { terms, low: 0, high };
}

/** Allows for the noise, and for one unit of rounding in each coordinate. */
function widen({ terms, low, high }: Interval, tail: number): Range {
  const square = terms.reduce((sum, [, a]) => sum + (BigInt(a) * BigInt(tail)) ** 2n, 0n);
  // Evidence can contain any terms. Larger ones are rejected anyway, and their exact root would take too long.
  const allowance = square < BigInt(MAX_MAGNITUDE) ** 2n ? ceilSqrt(square) : MAX_MAGNITUDE;
  const margin = terms.reduce((sum, [, a]) => sum + Math.abs(a), allowance);
  return { terms, low: low - margin, high: high + margin, allowance };
}

/** Returns the most requests or values that a router counts in a field of presence. */
function findCap({ pair_minimum: minimum }: PairLayout, field: string): number | undefined {
  if (field === 'presence') return minimum?.requests;
  return Object.entries(minimum?.measures ?? {}).find(([measure]) => field === `${measure}_presence`)?.[1];
}

function listKeyRanges(layout: PairLayout, key: string, tail: number): Range[] {
  const isComparison = isWatchKey(key) && separatesComparisons(layout.fields);
  const fields = getKeyFields(layout.fields, key);
  const coordinates = fields.map(({ name, bound_units: bound, centre_units: centre }, f): Interval => {
    const otherRows = isComparison ? 0 : (findCap(layout, name) ?? getPairLimit(layout, key));
    const rows = name === 'quality' || name === 'quality_samples' ? getScoreLimit(layout, key) : otherRows;
    return { terms: [[f, 1]], low: -rows * centre, high: rows * (bound - centre) };
  });
  const inequalities = fields
    .flatMap(({ name }, f) => (isComparison && name !== 'quality' ? [] : listInequalities(fields, f)))
    .map((inequality) => toInterval(inequality, coordinates));
  return [...coordinates, ...inequalities].map((interval) => widen(interval, tail));
}

/**
 * Returns the ranges of each key: one for each coordinate, followed by one for each inequality. Keys of the same kind
 * share one list.
 * @param tail The allowance for the noise of one coordinate.
 */
export function listRanges(layout: PairLayout, tail: number): (readonly Range[])[] {
  const kinds: Partial<Record<'watched' | 'signed', Range[]>> = {};
  return layout.keys.map((key) => (kinds[isWatchKey(key) ? 'watched' : 'signed'] ??= listKeyRanges(layout, key, tail)));
}

/**
 * Returns an upper bound on the magnitude that a malicious router can encode in the digits of a range. This is `reach`
 * in docs/design/verified-inputs.md.
 */
const getMaxMagnitude = ({ low, high }: Range): number => Math.max(-low, high + OVERSHOOT);

/** Returns an upper bound on the magnitude of every coordinate of a valid contribution. */
export function getMaxCoordinateMagnitude(layout: PairLayout, tail: number): number {
  const kinds = [...new Set(listRanges(layout, tail))];
  return Math.max(0, ...kinds.flatMap((ranges) => ranges.slice(0, layout.fields.length).map(getMaxMagnitude)));
}

/** Returns how far a valid contribution can exceed the bound of one coordinate: by noise, rounding and overshoot. */
export const getCoordinateExcess = (tail: number): number =>
  getMaxMagnitude(widen({ terms: [[0, 1]], low: 0, high: 0 }, tail));

/** Describes why the ranges of a layout cannot be proven, or returns undefined if they can. */
export function findRangesProblem(layout: PairLayout, tail: number): string | undefined {
  const { keys, fields } = layout;
  const pairs = keys.filter((key) => !isWatchKey(key)).length;
  if (pairs > MAX_PROVEN_PAIRS)
    return (
      `proofs support up to ${MAX_PROVEN_PAIRS} model–task pairs, got ${pairs}; ` +
      'list fewer models or tasks, or use --verified-inputs off'
    );
  if (keys.length > MAX_KEYS)
    return `proofs support up to ${MAX_KEYS} pairs including watched pairs, got ${keys.length}; watch fewer pairs`;
  for (const ranges of new Set(listRanges(layout, tail)))
    for (const range of ranges.slice(fields.length)) {
      const magnitude = range.terms.reduce(
        (sum, [f, a]) => sum + Math.abs(a) * getMaxMagnitude(ranges[f]),
        getMaxMagnitude(range),
      );
      if (magnitude >= MAX_MAGNITUDE)
        return 'a constraint of the proof can reach 2^47; lower the requests per pair, or raise epsilon';
    }
  return undefined;
}
