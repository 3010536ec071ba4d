/** Encodes plaintext words as coefficients of the `rlwe` suites, and decodes them from their residues. */
import { fold1, shoup1 } from './residues';

/**
 * Packs several values into each coefficient as x = sum of values[v] 2^(bits v), stored as the low and high halves of a
 * 128-bit two's complement integer. `values` contains f64 integers of magnitude below 2^(bits - 1). The product of
 * `bits` and `perCoefficient` must be at most 95.
 */
export function join(out: usize, values: usize, coefficients: u32, perCoefficient: u32, bits: u32): void {
  let from = values;
  for (let c: u32 = 0; c < coefficients; c++) {
    let low: u64 = 0;
    let high: u64 = 0;
    for (let v: u32 = 0; v < perCoefficient; v++, from += 8) {
      const value = <i64>load<f64>(from);
      const sign = <u64>(value >> 63);
      const shift = bits * v;
      let addLow: u64;
      let addHigh: u64;
      if (shift == 0) {
        addLow = <u64>value;
        addHigh = sign;
      } else if (shift < 64) {
        addLow = <u64>value << shift;
        addHigh = (<u64>value >> (64 - shift)) | (sign << shift);
      } else {
        addLow = 0;
        addHigh = <u64>value << (shift - 64);
      }
      const sum = low + addLow;
      high += addHigh + <u64>(sum < low);
      low = sum;
    }
    store<u64>(out + (<usize>c << 4), low);
    store<u64>(out + (<usize>c << 4), high, 8);
  }
}

/**
 * Inverse of {@link join}. Splits each x into signed digits from -2^(bits - 1) to 2^(bits - 1) - 1, least significant
 * first. Use only on public data.
 */
export function split(out: usize, integers: usize, coefficients: u32, perCoefficient: u32, bits: u32): void {
  const half: u64 = <u64>1 << (bits - 1);
  const mask: u64 = (<u64>1 << bits) - 1;
  let to = out;
  for (let c: u32 = 0; c < coefficients; c++) {
    let low = load<u64>(integers + (<usize>c << 4));
    let high = load<u64>(integers + (<usize>c << 4), 8);
    for (let v: u32 = 0; v < perCoefficient; v++, to += 8) {
      const digit = low & mask;
      const isNegative = <u64>(digit >= half);
      store<f64>(to, <f64>(<i64>digit - (<i64>isNegative << bits)));
      low = (low >> bits) | (high << (64 - bits));
      high >>= bits;
      // A negative digit borrowed from the next digit, so add the borrow back.
      const carried = low + isNegative;
      high += <u64>(carried < low);
      low = carried;
    }
  }
}

/** Returns the high 64 bits of a 64-by-64-bit product, computed from 32-bit halves. */
@inline
function mulHigh64(a: u64, b: u64): u64 {
  const a0 = a & 0xffffffff;
  const a1 = a >> 32;
  const b0 = b & 0xffffffff;
  const b1 = b >> 32;
  const middle = a1 * b0 + ((a0 * b0) >> 32);
  return a1 * b1 + (middle >> 32) + ((a0 * b1 + (middle & 0xffffffff)) >> 32);
}

/** Montgomery reduction: returns a value below 2^28 + p that is congruent to z 2^-32 mod p, for z < 2^60. */
@inline
function reduce(z: u64, p: u32, negInverse: u32): u64 {
  const m = <u64>(<u32>z * negInverse);
  return (z + m * <u64>p) >> 32;
}

/**
 * Computes out[c] = 2^j x mod p for integers x of magnitude below 2^95, in the format that {@link join} writes.
 * `constants` contains five u64 values: 2^32, 2^64, 2^96, -2^96 and 2^(64 + j), all mod p.
 */
export function scaleUp(out: usize, integers: usize, coefficients: u32, p: u32, negInverse: u32, constants: usize): void {
  const c32 = load<u64>(constants);
  const c64 = load<u64>(constants, 8);
  const c96 = load<u64>(constants, 16);
  const offset = load<u64>(constants, 24);
  const scale = load<u64>(constants, 32);
  for (let c: u32 = 0; c < coefficients; c++) {
    const low = load<u64>(integers + (<usize>c << 4));
    // Add 2^96 so that the value is non-negative whatever the sign of x.
    const high = load<u64>(integers + (<usize>c << 4), 8) + 0x100000000;
    const z = (low & 0xffffffff) + (low >> 32) * c32 + (high & 0xffffffff) * c64 + (high >> 32) * c96 + offset;
    // Two Montgomery reductions by 2^32 cancel the factor of 2^64 in the scale.
    const t = reduce(reduce(z, p, negInverse) * scale, p, negInverse);
    store<u32>(out + (<usize>c << 2), fold1(<u32>t, p));
  }
}

/**
 * Adds y q/p to the 128-bit out[c], where y = residue[c] * inverse mod p. By the Chinese remainder theorem, summing
 * over all primes of q gives the represented number plus a small multiple of q. `inverse` is (q/p)^-1 mod p, and
 * `inverseShoup` is its Shoup quotient. Use only on public data.
 */
export function addResidues(
  out: usize,
  residues: usize,
  coefficients: u32,
  cofactorLow: u64,
  cofactorHigh: u64,
  p: u32,
  inverse: u32,
  inverseShoup: u32,
): void {
  for (let c: u32 = 0; c < coefficients; c++) {
    const y = <u64>fold1(shoup1(load<u32>(residues + (<usize>c << 2)), inverse, inverseShoup, p), p);
    const low = y * cofactorLow;
    const high = mulHigh64(y, cofactorLow) + y * cofactorHigh;
    const at = out + (<usize>c << 4);
    const sum = load<u64>(at) + low;
    store<u64>(at, load<u64>(at, 8) + high + <u64>(sum < low), 8);
    store<u64>(at, sum);
  }
}

/**
 * Replaces each sum v from {@link addResidues} with x = round(v / 2^j) in two's complement, after reducing v mod q to
 * the representative closest to zero. Halves round up. Returns the largest remainder |v - 2^j x|. `qLow` and `qHigh`
 * are the halves of q, which must be below 2^104, and j must be from 1 to 103. Use only on public data.
 */
export function decode(integers: usize, coefficients: u32, qLow: u64, qHigh: u64, j: u32): f64 {
  const halfLow = (qLow >> 1) | (qHigh << 63);
  const halfHigh = qHigh >> 1;
  const roundLow: u64 = j <= 64 ? <u64>1 << (j - 1) : 0;
  const roundHigh: u64 = j <= 64 ? 0 : <u64>1 << (j - 65);
  const maskLow: u64 = j >= 64 ? 0xffffffffffffffff : (<u64>1 << j) - 1;
  const maskHigh: u64 = j <= 64 ? 0 : (<u64>1 << (j - 64)) - 1;
  let largest: f64 = 0;
  for (let c: u32 = 0; c < coefficients; c++) {
    const at = integers + (<usize>c << 4);
    let low = load<u64>(at);
    let high = load<u64>(at, 8);
    // Subtract q until v is at most (q - 1) / 2. The last subtraction may make v negative.
    while (<i64>high >= 0 && (high > halfHigh || (high == halfHigh && low > halfLow))) {
      high -= qHigh + <u64>(low < qLow);
      low -= qLow;
    }
    const sum = low + roundLow;
    high += roundHigh + <u64>(sum < low);
    low = sum;
    // The bits below 2^j are the remainder plus 2^(j-1). Subtract in integers, because a double would lose a small
    // remainder next to 2^(j-1).
    let restLow = low & maskLow;
    let restHigh = (high & maskHigh) - roundHigh - <u64>(restLow < roundLow);
    restLow -= roundLow;
    if (<i64>restHigh < 0) {
      restHigh = ~restHigh + <u64>(restLow == 0);
      restLow = ~restLow + 1;
    }
    largest = max(largest, <f64>restHigh * 18446744073709551616.0 + <f64>restLow);
    if (j >= 64) {
      store<u64>(at, j == 64 ? high : <u64>(<i64>high >> (j - 64)));
      store<u64>(at, <u64>(<i64>high >> 63), 8);
    } else {
      store<u64>(at, (low >> j) | (high << (64 - j)));
      store<u64>(at, <u64>(<i64>high >> j), 8);
    }
  }
  return largest;
}
