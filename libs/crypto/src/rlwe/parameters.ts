/**
 * A parameter set for the `rlwe` suites. The ring is R_q = Z_q[X]/(X^N + 1), and keys and errors are discrete Gaussians
 * with sigma 4.6, truncated at 8 sigma. docs/design/rlwe.md derives each value.
 */
import { SecaggError } from '@secagg/schema';

export interface RlweParameters {
  readonly name: RlweSuiteName;
  /** The ring degree N, a power of two. */
  readonly degree: number;
  /** Distinct primes below 2^26, each congruent to 1 mod 2N. Their product is q. */
  readonly primes: readonly number[];
  readonly q: bigint;
  /** The maximum number of plaintext bits per coefficient. */
  readonly maxPlaintextBits: number;
  /**
   * The largest log2(q) that gives 128 bits of classical security at this degree, for ternary or wider keys (Bossuat et
   * al., eprint 2024/463).
   */
  readonly securityLimitBits: number;
}

export type RlweSuiteName = 'rlwe-2048' | 'rlwe-4096';

/**
 * The standard deviation of keys and errors. It exceeds 3.2 sqrt(2) because the coordinator learns the sums of the keys
 * and of the errors.
 */
export const SIGMA = 4.6;
/** The largest magnitude of a sample, which is the largest integer within 8 sigma. */
export const MAX_SAMPLE = 36;
/** Keys are sent as words mod 2^16, masked by the keystreams. */
export const KEY_BITS = 16;
/** The maximum number of contributions whose keys can be summed within one word. */
export const MAX_CONTRIBUTIONS = 32_767;
/** The size of a residue on the wire, in bits. */
export const RESIDUE_BITS = 26;

const defineParameters = (
  name: RlweSuiteName,
  degree: number,
  primes: readonly number[],
  maxPlaintextBits: number,
  securityLimitBits: number,
): RlweParameters =>
  Object.freeze({
    name,
    degree,
    primes: Object.freeze([...primes]),
    q: primes.reduce((product, prime) => product * BigInt(prime), 1n),
    maxPlaintextBits,
    securityLimitBits,
  });

export const rlweParameters: Readonly<Record<RlweSuiteName, RlweParameters>> = Object.freeze({
  'rlwe-2048': defineParameters('rlwe-2048', 2048, [67084289, 67043329], 36, 53),
  'rlwe-4096': defineParameters('rlwe-4096', 4096, [67084289, 67043329, 66994177, 66969601], 88, 106),
});

/**
 * Returns floor(8 sigma sqrt(n)), a bound on each coefficient of the sum of n honest keys or n honest errors. Discrete
 * Gaussians are sub-Gaussian, so Pr[|sum| > t] < 2 exp(-t^2 / (2 n sigma^2)) and a coefficient exceeds the bound with
 * probability below 2 exp(-32).
 *
 * The bound is checked in integers, because floating-point results can fall just below an exact integer. An integer x
 * exceeds 8 sigma sqrt(n) if and only if 25 x^2 > 33856 n.
 */
export function sumBound(contributions: number): number {
  let bound = Math.ceil(8 * SIGMA * Math.sqrt(contributions)) + 1;
  while (25 * bound * bound > 33_856 * contributions) bound--;
  return bound;
}

/** The layout of d b-bit words in ring coefficients. */
export interface RlweShape {
  /** The number of words, d. */
  readonly dimension: number;
  /** The number of words per coefficient, V. */
  readonly perCoefficient: number;
  /** The exponent j of the plaintext scale 2^j. */
  readonly scaleBits: number;
  readonly coefficients: number;
  /**
   * The number of ring elements. The last one is truncated after the last used coefficient, rounded up to a multiple of
   * 4.
   */
  readonly elements: number;
  readonly ciphertextBytes: number;
}

/**
 * Computes the layout, which packs as many words as fit into the highest bits of each coefficient. Round layouts
 * guarantee that word sums stay within b bits, so a packed sum x has |x| <= 2^(V b - 1). Then 2^j |x| <= 2^(floor(log2
 * q) - 2), which is below q/2 by more than the noise can add.
 *
 * @param bits The word size b, from 1 to 48.
 * @throws SecaggError `unsupported_suite` if a coefficient cannot hold one word, or there are too many contributions.
 */
export function rlweShape(
  parameters: RlweParameters,
  dimension: number,
  bits: number,
  contributions: number,
): RlweShape {
  const { name, primes, q, degree, maxPlaintextBits } = parameters;
  if (contributions > MAX_CONTRIBUTIONS)
    throw new SecaggError(
      'unsupported_suite',
      `${name} supports at most ${MAX_CONTRIBUTIONS} contributions, got ${contributions}`,
    );
  const perCoefficient = Math.min(Math.floor(maxPlaintextBits / bits), dimension);
  if (perCoefficient === 0)
    throw new SecaggError(
      'unsupported_suite',
      `${name} supports words of at most ${maxPlaintextBits} bits, got ${bits}`,
    );
  const coefficients = 4 * Math.ceil(dimension / perCoefficient / 4);
  return {
    dimension,
    perCoefficient,
    scaleBits: q.toString(2).length - 1 - perCoefficient * bits,
    coefficients,
    elements: Math.ceil(coefficients / degree),
    ciphertextBytes: (primes.length * coefficients * RESIDUE_BITS) / 8,
  };
}
