/**
 * Inlined arithmetic on residues for the `rlwe` suites, on four SIMD lanes or, with the suffix 1, on a single value.
 *
 * Each modulus p is a prime below 2^26, so a product of two residues fits in 52 bits and a sum of 13 terms below 2p
 * fits in 32 bits. Residues are stored as u32. Multiplication by a constant uses Shoup's method (Harvey 2014, "Faster
 * arithmetic for number-theoretic transforms", section 2): with w' = floor(w 2^32 / p), the value v w - floor(v w' /
 * 2^32) p is in [0, 2p) for every 32-bit v.
 */

@inline
export function mulHigh(a: v128, b: v128): v128 {
  return v128.shuffle<u32>(i64x2.extmul_low_i32x4_u(a, b), i64x2.extmul_high_i32x4_u(a, b), 1, 3, 5, 7);
}

@inline
export function shoup(v: v128, w: v128, wShoup: v128, p: v128): v128 {
  return v128.sub<u32>(v128.mul<u32>(v, w), v128.mul<u32>(mulHigh(v, wShoup), p));
}

@inline
export function shoup1(v: u32, w: u32, wShoup: u32, p: u32): u32 {
  return v * w - <u32>((<u64>v * <u64>wShoup) >> 32) * p;
}

/** Returns x mod m for x < 2m. If x < m, then x - m wraps around to a larger number and the minimum is x. */
@inline
export function fold(x: v128, m: v128): v128 {
  return v128.min<u32>(x, v128.sub<u32>(x, m));
}

@inline
export function fold1(x: u32, m: u32): u32 {
  const d = x - m;
  return d + (m & <u32>(<i32>d >> 31));
}
