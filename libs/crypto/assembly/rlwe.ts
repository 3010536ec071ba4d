/**
 * AssemblyScript kernel for the `rlwe` suites: pointwise operations, sampling and packing of residues. It is compiled
 * with and without SIMD, and both builds give identical results. No branch, division or memory index depends on a
 * secret value, here or in the files that it imports.
 */
import { fold, fold1, mulHigh } from './residues';

export { forward, inverse } from './ntt';
export { addResidues, decode, join, scaleUp, split } from './plaintext';

/**
 * Computes out[i] = a[i] b[i] mod p, where b is in Montgomery form (b 2^32 mod p) and all values are below p.
 * `negInverse` is -1/p mod 2^32. By Montgomery (1985), (ab + (ab negInverse mod 2^32) p) / 2^32 < 2p. The low halves of
 * the two products either sum to 2^32 or are both zero.
 */
export function multiply(out: usize, a: usize, b: usize, n: u32, p: u32, negInverse: u32): void {
  if (ASC_FEATURE_SIMD) {
    const pp = i32x4.splat(p);
    const inverses = i32x4.splat(negInverse);
    const zero = i32x4.splat(0);
    for (let k: usize = 0; k < <usize>n << 2; k += 16) {
      const x = v128.load(a + k);
      const y = v128.load(b + k);
      const low = v128.mul<u32>(x, y);
      const m = v128.mul<u32>(low, inverses);
      // Subtracting an all-ones mask adds the carry from the low halves.
      const carried = v128.sub<u32>(v128.add<u32>(mulHigh(x, y), mulHigh(m, pp)), v128.ne<u32>(low, zero));
      v128.store(out + k, fold(carried, pp));
    }
  } else {
    for (let k: usize = 0; k < <usize>n << 2; k += 4) {
      const product = <u64>load<u32>(a + k) * <u64>load<u32>(b + k);
      const m = <u32>product * negInverse;
      store<u32>(out + k, fold1(<u32>((product + <u64>m * <u64>p) >> 32), p));
    }
  }
}

/** Computes out[i] = a[i] + b[i] mod p. All values are below p, and n is a multiple of 4. */
export function add(out: usize, a: usize, b: usize, n: u32, p: u32): void {
  if (ASC_FEATURE_SIMD) {
    const pp = i32x4.splat(p);
    for (let k: usize = 0; k < <usize>n << 2; k += 16)
      v128.store(out + k, fold(v128.add<u32>(v128.load(a + k), v128.load(b + k)), pp));
  } else {
    for (let k: usize = 0; k < <usize>n << 2; k += 4)
      store<u32>(out + k, fold1(load<u32>(a + k) + load<u32>(b + k), p));
  }
}

/** Computes out[i] = a[i] - b[i] mod p. All values are below p. */
export function subtract(out: usize, a: usize, b: usize, n: u32, p: u32): void {
  for (let k: usize = 0; k < <usize>n << 2; k += 4)
    store<u32>(out + k, fold1(load<u32>(a + k) + p - load<u32>(b + k), p));
}

/** Computes out[i] = values[i] mod p for signed 32-bit values of magnitude below p. */
export function lift(out: usize, values: usize, n: u32, p: u32): void {
  for (let k: usize = 0; k < <usize>n << 2; k += 4) {
    const v = load<i32>(values + k);
    store<u32>(out + k, <u32>v + (<u32>(v >> 31) & p));
  }
}

/**
 * Samples n discrete Gaussian i32 values in constant time from a cumulative table. |x| is the number of table entries
 * that are less than or equal to a uniform 64-bit number. `table` contains `entries` increasing u64 values with the top
 * bit flipped, so that signed SIMD comparison orders them correctly. `random` contains n u64 values followed by n/8
 * bytes of sign bits. n must be a multiple of 8.
 */
export function gaussian(out: usize, random: usize, n: u32, table: usize, entries: u32): void {
  const signs = random + (<usize>n << 3);
  const end = table + (<usize>entries << 3);
  if (ASC_FEATURE_SIMD) {
    const flip = i64x2.splat(0x8000000000000000);
    for (let i: u32 = 0; i < n; i += 4) {
      const first = v128.xor(v128.load(random + (<usize>i << 3)), flip);
      const second = v128.xor(v128.load(random + (<usize>i << 3), 16), flip);
      let low = i64x2.splat(0);
      let high = i64x2.splat(0);
      for (let entry = table; entry < end; entry += 8) {
        const bound = v128.load_splat<u64>(entry);
        low = v128.sub<i64>(low, v128.ge<i64>(first, bound));
        high = v128.sub<i64>(high, v128.ge<i64>(second, bound));
      }
      const magnitude = v128.shuffle<u32>(low, high, 0, 2, 4, 6);
      const bits = <u32>load<u8>(signs + <usize>(i >> 3)) >> (i & 4);
      const negative = i32x4(-(<i32>bits & 1), -((<i32>bits >> 1) & 1), -((<i32>bits >> 2) & 1), -((<i32>bits >> 3) & 1));
      v128.store(out + (<usize>i << 2), v128.sub<i32>(v128.xor(magnitude, negative), negative));
    }
  } else {
    for (let i: u32 = 0; i < n; i++) {
      const r = <i64>(load<u64>(random + (<usize>i << 3)) ^ 0x8000000000000000);
      let magnitude: i32 = 0;
      for (let entry = table; entry < end; entry += 8) magnitude += <i32>(r >= load<i64>(entry));
      const negative = -((<i32>load<u8>(signs + <usize>(i >> 3)) >> (i & 7)) & 1);
      store<i32>(out + (<usize>i << 2), (magnitude ^ negative) - negative);
    }
  }
}

/**
 * Packs n 26-bit residues, least significant bit first. n must be a multiple of 4, and every 4 residues take 13 bytes.
 */
export function pack(out: usize, residues: usize, n: u32): void {
  let to = out;
  for (let k: usize = 0; k < <usize>n << 2; k += 16, to += 13) {
    const r0 = <u64>load<u32>(residues + k);
    const r1 = <u64>load<u32>(residues + k, 4);
    const r2 = <u64>load<u32>(residues + k, 8);
    const r3 = <u64>load<u32>(residues + k, 12);
    store<u64>(to, r0 | (r1 << 26) | (r2 << 52));
    const high = (r2 >> 12) | (r3 << 14);
    store<u32>(to, <u32>high, 8);
    store<u8>(to, <u8>(high >> 32), 12);
  }
}

/**
 * Inverse of {@link pack}. Returns 0 if every residue is below p, and 1 otherwise. May read up to 3 bytes past the end
 * of the input.
 */
export function unpack(out: usize, packed: usize, n: u32, p: u32): u32 {
  // Residue i of a group starts at bit 2i of byte 3i. Shifting those four bytes left by 6 - 2i drops the bits above it,
  // and shifting right by 6 drops the bits below.
  const end = out + (<usize>n << 2);
  if (ASC_FEATURE_SIMD) {
    const spread = i8x16(0, 1, 2, 3, 3, 4, 5, 6, 6, 7, 8, 9, 9, 10, 11, 12);
    const shifts = i32x4(64, 16, 4, 1);
    let largest = i32x4.splat(0);
    for (; out < end; out += 16, packed += 13) {
      const residues = v128.shr<u32>(v128.mul<u32>(v128.swizzle(v128.load(packed), spread), shifts), 6);
      largest = v128.max<u32>(largest, residues);
      v128.store(out, residues);
    }
    return u32(v128.any_true(v128.ge<u32>(largest, i32x4.splat(p))));
  }
  let tooLarge: u32 = 0;
  for (; out < end; packed += 13)
    for (let i: u32 = 0; i < 4; i++, out += 4) {
      const residue = (load<u32>(packed + 3 * i) << (6 - 2 * i)) >> 6;
      tooLarge |= u32(residue >= p);
      store<u32>(out, residue);
    }
  return tooLarge;
}
