/**
 * The numeric limits of a round with verified inputs (docs/design/verified-inputs.md, "Parameters").
 *
 * The bounds on the noise follow from two results. The discrete Gaussian is subgaussian (Canonne, Kamath and Steinke,
 * "The Discrete Gaussian for Differential Privacy", NeurIPS 2020), and the norm of a subgaussian vector is concentrated
 * (Hsu, Kakade and Zhang, "A Tail Inequality for Quadratic Forms of Subgaussian Random Vectors", 2012).
 */
import { type RoundLayout } from '@secagg/schema';
import { ceilSqrt } from './ceil-sqrt';
import { getCoordinateExcess } from './pair-ranges';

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

/** Noise is truncated at this many standard deviations. */
const TAIL = 10;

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
