/**
 * Number-theoretic transforms over the field of `field.ts`, which convert between the coefficients of a polynomial and
 * its values at the roots of unity. In every export, `lanes` is 1 for a polynomial over words, or 3 for a polynomial
 * over elements.
 */
import { MODULUS, power, reduceSmall, roundToInteger, times, WORD } from './field';

/** The smallest quadratic non-residue modulo p. Its powers define the roots of unity. */
const NON_RESIDUE: u64 = 7;
/** The size of the largest transform. */
const MAX_POINTS = 512;
/** A twiddle factor is stored as the integer closest to zero that represents it, followed by that integer over p. */
const TWIDDLE: usize = 16;

/** The first half of the powers of the root of unity of order MAX_POINTS. */
const twiddles = memory.data((MAX_POINTS / 2) * <i32>TWIDDLE, 16);
const root = power(NON_RESIDUE, (MODULUS - 1) / <u64>MAX_POINTS);
for (let i = 0, word: u64 = 1; i < MAX_POINTS / 2; i++, word = times(word, root)) {
  const centred = <i64>(word > MODULUS / 2 ? word - MODULUS : word);
  store<i64>(twiddles + i * TWIDDLE, centred);
  store<f64>(twiddles + i * TWIDDLE, <f64>centred / <f64>MODULUS, 8);
}

@inline
function swap(first: usize, second: usize): void {
  const word = load<u64>(first);
  store<u64>(first, load<u64>(second));
  store<u64>(second, word);
}

/** Puts `points` words that are `stride` bytes apart in bit-reversed order. */
function permute(data: usize, points: i32, stride: usize): void {
  for (let i = 1, reversed = 0; i < points; i++) {
    let bit = points >> 1;
    for (; reversed & bit; bit >>= 1) reversed ^= bit;
    reversed ^= bit;
    if (i < reversed) swap(data + i * stride, data + reversed * stride);
  }
}

/**
 * Combines transforms of size `done` into one of size `points`. Intermediate values are signed and are not reduced.
 * Each of the at most nine stages adds less than p to their magnitude.
 */
function combineTransforms(data: usize, done: i32, points: i32, stride: usize): void {
  const end = data + points * stride;
  for (let half = done; half < points; half <<= 1) {
    const step = <usize>(MAX_POINTS / (2 * half)) * TWIDDLE;
    const distance = <usize>half * stride;
    for (let at = data; at < end; at += distance) {
      const last = at + distance;
      let twiddle = twiddles;
      do {
        const even = load<i64>(at);
        const odd = load<i64>(at + distance);
        const product = odd * load<i64>(twiddle) - roundToInteger(<f64>odd * load<f64>(twiddle, 8)) * <i64>MODULUS;
        store<i64>(at, even + product);
        store<i64>(at + distance, even - product);
        at += stride;
        twiddle += step;
      } while (at < last);
    }
  }
  for (let at = data; at < end; at += stride) store<u64>(at, reduceSmall(load<u64>(at) + (MODULUS << 4)));
}

/** Replaces the coefficients of a polynomial with its values at the powers of the root of unity of order `points`. */
export function evaluatePolynomial(data: usize, points: i32, lanes: i32): void {
  for (let lane = 0; lane < lanes; lane++) {
    permute(data + lane * WORD, points, lanes * WORD);
    combineTransforms(data + lane * WORD, 1, points, lanes * WORD);
  }
}

/** The inverse of `evaluatePolynomial`. */
export function interpolatePolynomial(data: usize, points: i32, lanes: i32): void {
  evaluatePolynomial(data, points, lanes);
  for (let lane = 0; lane < lanes; lane++)
    for (let i = 1; i < points / 2; i++) swap(data + (i * lanes + lane) * WORD, data + ((points - i) * lanes + lane) * WORD);
  const inverse = MODULUS - ((MODULUS - 1) >> <u64>ctz(points));
  for (let i = 0; i < points * lanes; i++) store<u64>(data + i * WORD, times(load<u64>(data + i * WORD), inverse));
}

/** Writes the values of a polynomial at `to` roots of unity, given its values at `from` roots of unity. */
export function extendPolynomial(out: usize, values: usize, from: i32, to: i32, lanes: i32): void {
  const stride = lanes * WORD;
  const copies = to / from;
  memory.copy(out, values, from * stride);
  interpolatePolynomial(out, from, lanes);
  for (let data = out; data < out + stride; data += WORD) {
    permute(data, from, stride);
    // The higher coefficients are zero, so the first stages of the transform would only copy each coefficient.
    for (let i = from - 1; i >= 0; i--) {
      const coefficient = load<u64>(data + i * stride);
      const first = data + i * copies * stride;
      for (let at = first; at < first + copies * stride; at += stride) store<u64>(at, coefficient);
    }
    combineTransforms(data, copies, to, stride);
  }
}
