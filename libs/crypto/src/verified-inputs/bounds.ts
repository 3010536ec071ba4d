/**
 * The numeric limits of a round with verified inputs (docs/design/verified-inputs.md, "Parameters").
 *
 * The bounds on the noise follow from two results. The discrete Gaussian is subgaussian (Canonne, Kamath and Steinke,
 * "The Discrete Gaussian for Differential Privacy", NeurIPS 2020), and the norm of a subgaussian vector is concentrated
 * (Hsu, Kakade and Zhang, "A Tail Inequality for Quadratic Forms of Subgaussian Random Vectors", 2012).
 */
import { type FieldSpec, type RoundLayout } from '@secagg/schema';
import { CONTINUOUS_MEASURES, countsLatencies, fieldListProblem, fieldMagnitude } from '@secagg/schema/internal';
import { ceilSqrt } from './ceil-sqrt';
import { OVERSHOOT } from './circuit';
import { MODULUS } from './field';
import { findRangesProblem, getCoordinateExcess, getMaxCoordinateMagnitude } from './pair-ranges';

/** The parts of an announcement that determine the statement. */
export interface InputTerms {
  readonly layout: Pick<
    RoundLayout,
    'keys' | 'fields' | 'max_requests_per_router' | 'max_requests_per_pair' | 'pair_minimum' | 'max_participants'
  >;
  /** Ignored if the layout has a limit per pair. */
  readonly maxScored: number;
  /** The variance of one router's noise. */
  readonly variance: { readonly numerator: number; readonly denominator: number };
}

const MAX_VERIFIED_DIMENSION = 5000;
/** Sums must stay within half of the field, so that their sign can be recovered. */
const MAX_SUM_BITS = 47;
/** Noise is truncated at this many standard deviations. */
const TAIL = 10;
/** An upper bound on the probability that a router's noise exceeds its bounds and is drawn again. */
export const TRUNCATION_PROBABILITY = 2 ** -58;

/** A limit on the magnitude of each coordinate of a vector, and a limit on its Euclidean norm. */
export interface VectorBounds {
  readonly coordinate: number;
  readonly norm: number;
}

/** Returns whether the terms select the statement for signed pairs. */
export const hasSignedPairs = ({ layout }: InputTerms): boolean => layout.max_requests_per_pair !== undefined;

const getDimension = ({ layout }: InputTerms): number => layout.keys.length * layout.fields.length;

/** Returns the smallest integer whose square is at least `factor` times the variance. */
function ceilDeviation({ numerator, denominator }: InputTerms['variance'], factor = 1): number {
  const divisor = BigInt(denominator);
  return ceilSqrt((BigInt(factor) * BigInt(numerator) + divisor - 1n) / divisor);
}

/**
 * Returns the most that a sum of `contributions` coordinates plausibly exceeds the routers' bounds by, if `malicious` of
 * them use their whole allowance and the noise reaches `deviations` standard deviations. The arithmetic is exact.
 */
export const getSumExcess = (
  variance: InputTerms['variance'],
  { contributions, malicious, deviations }: Readonly<Record<'contributions' | 'malicious' | 'deviations', number>>,
): number =>
  malicious * getCoordinateExcess(TAIL * ceilDeviation(variance)) +
  ceilDeviation(variance, deviations * deviations * contributions);

/** Returns the bounds within which an honest router keeps its noise. */
export function noiseBounds(terms: InputTerms): VectorBounds {
  const sigma = ceilDeviation(terms.variance);
  return { coordinate: TAIL * sigma, norm: sigma * (ceilSqrt(BigInt(getDimension(terms))) + TAIL) };
}

/** Returns the bounds that the proof enforces on the offset, which is the noise plus the rounding remainders. */
export function offsetBounds(terms: InputTerms): VectorBounds {
  const { keys, fields } = terms.layout;
  const remainders = fields
    .filter((field) => CONTINUOUS_MEASURES.some(({ name }) => name === field.name))
    .map(({ bound_units }) => Math.floor(bound_units / 2));
  const squares = remainders.reduce((sum, remainder) => sum + BigInt(remainder) ** 2n, 0n);
  const noise = noiseBounds(terms);
  return {
    coordinate: noise.coordinate + Math.max(...remainders),
    norm: noise.norm + ceilSqrt(BigInt(keys.length) * squares),
  };
}

/** Returns an upper bound on the magnitude of every coordinate of a valid contribution. */
function getLargestCoordinate(terms: InputTerms): bigint {
  if (hasSignedPairs(terms)) return BigInt(getMaxCoordinateMagnitude(terms.layout, noiseBounds(terms).coordinate));
  const { fields, max_requests_per_router } = terms.layout;
  const requests = BigInt(max_requests_per_router) * BigInt(Math.max(...fields.map(fieldMagnitude)));
  return requests + BigInt(offsetBounds(terms).coordinate + OVERSHOOT);
}

/** Returns the smallest word size that holds the sum of any valid contributions, including malicious ones. */
export function verifiedWordBits(terms: InputTerms): number {
  return (BigInt(terms.layout.max_participants) * getLargestCoordinate(terms)).toString(2).length + 1;
}

function findOffsetsProblem(terms: InputTerms): string | undefined {
  // Evidence can contain any announcement, including one with the fields of a signed layout.
  const { fields } = terms.layout;
  const fieldsProblem = fieldListProblem(fields.map(({ name }) => name));
  if (fieldsProblem)
    return `verified inputs without signed pairs need the fields of an unsigned layout: ${fieldsProblem}`;
  if (countsLatencies(fields)) return 'verified inputs do not support the field latency_samples';
  const dimension = getDimension(terms);
  if (dimension > MAX_VERIFIED_DIMENSION)
    return (
      `verified inputs support vectors of up to ${MAX_VERIFIED_DIMENSION} elements, got ${dimension}; ` +
      'list fewer model–task pairs or fields'
    );
  const { coordinate, norm } = offsetBounds(terms);
  const largestSquares = BigInt(dimension) * BigInt(coordinate + OVERSHOOT) ** 2n + 16n * BigInt(norm) ** 2n + 16n;
  if (largestSquares >= BigInt(MODULUS))
    return (
      'the noise is too large for verified inputs; ' +
      'lower fields.latencyBoundSeconds or fields.unitsPerRequest, or raise epsilon'
    );
  return undefined;
}

/** Describes why inputs cannot be verified under these terms, or returns undefined if they can. */
export function findTermsProblem(terms: InputTerms): string | undefined {
  const problem = hasSignedPairs(terms)
    ? findRangesProblem(terms.layout, noiseBounds(terms).coordinate)
    : findOffsetsProblem(terms);
  if (problem) return problem;
  const bits = verifiedWordBits(terms);
  if (bits > MAX_SUM_BITS)
    return `verified sums need ${bits} bits (limit: ${MAX_SUM_BITS}); reduce the requests or participants`;
  return undefined;
}

/**
 * Returns the sensitivity of a round with verified inputs. If the limit on scored requests can bind, removing one
 * scored request admits the score of one other request, so the sensitivity includes that second score.
 */
export function verifiedRequestNorm({ layout, maxScored }: Omit<InputTerms, 'variance'>): number {
  const sumSquares = (fields: readonly FieldSpec[]): bigint =>
    fields.reduce((sum, field) => sum + BigInt(fieldMagnitude(field)) ** 2n, 0n);
  const request = sumSquares(layout.fields);
  const scoreFields = layout.fields.filter(({ name }) => name.startsWith('quality'));
  if (scoreFields.length === 0 || maxScored >= layout.max_requests_per_router) return ceilSqrt(request);
  const score = sumSquares(scoreFields);
  const otherPair = 2n * score;
  const samePair = BigInt(scoreFields[0].bound_units) ** 2n;
  return ceilSqrt(request - score + (otherPair > samePair ? otherPair : samePair));
}

/** The magnitudes, in units, to which {@link coarsenFields} reduces the lightest field and limits the heaviest. */
const LIGHTEST_UNITS = 128;
const HEAVIEST_UNITS = 2048;
/** Rounding a scale of at least this many units changes it by at most an eighth. */
const MIN_ROUNDED_SCALE = 4;

/**
 * Reduces the resolution of all fields by the same factor, because the size of a proof grows with the size of the
 * noise in units. The weights of the fields and their bounds in natural units are preserved up to rounding.
 */
export function coarsenFields(fields: readonly FieldSpec[]): FieldSpec[] {
  const magnitudes = fields.map(fieldMagnitude);
  const wanted = Math.ceil(
    Math.max(Math.min(...magnitudes) / LIGHTEST_UNITS, Math.max(...magnitudes) / HEAVIEST_UNITS),
  );
  // Scales are integers, so rounding a very small one would change its field's weight. This affects large latency bounds.
  const smallest = Math.min(...fields.map(({ scale }) => scale));
  const divisor = smallest >= MIN_ROUNDED_SCALE * wanted ? wanted : smallest / Math.ceil(smallest / wanted);
  return fields.map((field) => {
    const scale = Math.max(1, Math.round(field.scale / divisor));
    const bound = Math.max(1, Math.round((field.bound_units / field.scale) * scale));
    const centre = Math.round((field.centre_units / field.bound_units) * bound);
    return { name: field.name, scale, bound_units: bound, centre_units: centre };
  });
}
