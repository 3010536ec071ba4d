/**
 * Arithmetic modulo the prime p = 2^48 - 2^20 + 1, and in the extension field F_p[X]/(X^3 - 2).
 *
 * A word is a residue in [0, p), stored in 8 bytes. An element of the extension is three consecutive words a, b, c that
 * represent a + bX + cX^2. No branch or memory index depends on a value.
 *
 * WebAssembly has no 128-bit product, so every product is computed twice: exactly modulo 2^64, and approximately as a
 * double. The double gives the quotient by p, and the exact low bits then give the remainder. IEEE 754 arithmetic is
 * deterministic, and the approximation never affects a result.
 */

export const MODULUS: u64 = 281474975662081;
const RECIPROCAL: f64 = 1.0 / 281474975662081.0;
export const LOW_48_BITS: u64 = 0xffffffffffff;
export const TWO_TO_52: f64 = 4503599627370496.0;

export const WORD: usize = 8;
export const ELEMENT: usize = 3 * WORD;

/** Maps an integer in [-p, p) to its residue. */
@inline
export function residue(x: i64): u64 {
  return <u64>(x + ((x >> 63) & <i64>MODULUS));
}

@inline
export function plus(a: u64, b: u64): u64 {
  return residue(<i64>(a + b - MODULUS));
}

@inline
export function minus(a: u64, b: u64): u64 {
  return residue(<i64>(a - b));
}

@inline
export function approximate(a: u64): f64 {
  return <f64>(<i64>a);
}

/** Converts two words to doubles. A word is the mantissa of the double that exceeds it by 2^52. */
@inline
export function approximatePair(words: v128, twoTo52: v128): v128 {
  return f64x2.sub(v128.or(words, twoTo52), twoTo52);
}

/** Rounds a double of magnitude below 2^51. Adding 1.5 · 2^52 leaves the nearest integer in the low bits. */
@inline
export function roundToInteger(x: f64): i64 {
  return reinterpret<i64>(x + 1.5 * TWO_TO_52) - reinterpret<i64>(1.5 * TWO_TO_52);
}

/**
 * Returns an integer that is congruent to a · b, if |a · b| = k · p^2 with k <= 5. The estimated quotient has three
 * rounding errors of 2^-53 each, so the magnitude of the result is at most (0.5 + k / 10) · p.
 */
@inline
export function timesSigned(a: i64, b: i64): i64 {
  return a * b - roundToInteger(<f64>a * <f64>b * RECIPROCAL) * <i64>MODULUS;
}

@inline
export function times(a: u64, b: u64): u64 {
  return residue(timesSigned(<i64>a, <i64>b));
}

/** Returns the residue of any unsigned 64-bit integer. It uses the fact that 2^48 is 2^20 - 1 modulo p. */
@inline
export function reduceSmall(x: u64): u64 {
  return residue(<i64>((x & LOW_48_BITS) + (x >> 48) * 0xfffff - MODULUS));
}

/** The number of products that `reduce` accepts in one sum. */
export const MAX_TERMS = 256;

/**
 * Returns the residue of a sum of up to MAX_TERMS products, given the sum modulo 2^64 and as a double. The sum is below
 * 2^104, so the double is within 2^59 of it.
 */
@inline
export function reduce(low: u64, estimate: f64): u64 {
  const quotient = <u64>(<i64>(estimate * RECIPROCAL));
  return reduceSmall(low - quotient * MODULUS + (MODULUS << 12));
}

@inline
function sumOfProducts(a: u64, x: u64, b: u64, y: u64, c: u64, z: u64): u64 {
  const estimate = approximate(a) * approximate(x) + approximate(b) * approximate(y) + approximate(c) * approximate(z);
  return reduce(a * x + b * y + c * z, estimate);
}

/** Multiplies two elements. `out` may be the address of either factor. */
export function multiplyElements(out: usize, left: usize, right: usize): void {
  const a = load<u64>(left);
  const b = load<u64>(left, 8);
  const c = load<u64>(left, 16);
  const x = load<u64>(right);
  const y = load<u64>(right, 8);
  const z = load<u64>(right, 16);
  store<u64>(out, sumOfProducts(a, x, 2 * b, z, 2 * c, y));
  store<u64>(out, sumOfProducts(a, y, b, x, 2 * c, z), 8);
  store<u64>(out, sumOfProducts(a, z, b, y, c, x), 16);
}

export function power(base: u64, exponent: u64): u64 {
  let result: u64 = 1;
  for (; exponent > 0; exponent >>= 1) {
    if (exponent & 1) result = times(result, base);
    base = times(base, base);
  }
  return result;
}
