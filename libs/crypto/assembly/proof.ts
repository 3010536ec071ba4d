/**
 * AssemblyScript kernel for verified inputs (docs/verified-inputs.md): operations on vectors of words and of extension
 * field elements, as defined in `field.ts`. The proof system that calls them is in src/verified-inputs.
 */
import {
  approximate,
  ELEMENT,
  LOW_48_BITS,
  MAX_TERMS,
  minus,
  MODULUS,
  multiplyElements,
  plus,
  power,
  reduce,
  residue,
  times,
  WORD,
} from './field';

/** The smallest quadratic non-residue modulo p. Its powers define the roots of unity. */
const NON_RESIDUE: u64 = 7;
/** The size of the largest transform. */
const MAX_POINTS = 512;

/** The powers of the root of unity of order MAX_POINTS. */
const roots = memory.data(MAX_POINTS * 8, 8);
const root = power(NON_RESIDUE, (MODULUS - 1) / <u64>MAX_POINTS);
store<u64>(roots, 1);
for (let i = 1; i < MAX_POINTS; i++) store<u64>(roots + i * WORD, times(load<u64>(roots + (i - 1) * WORD), root));

/** Space for two temporary elements. Functions that use it clear it before they return. */
const product = memory.data(48, 8);
const factor = product + ELEMENT;

/**
 * Reads 6-byte little-endian integers, and skips those that are p or more. Reads two bytes past the end.
 * @returns the number of words written
 */
export function readFieldWords(out: usize, bytes: usize, count: i32): i32 {
  let written = 0;
  for (let i = 0; i < count; i++) {
    const word = load<u64>(bytes + 6 * i) & LOW_48_BITS;
    store<u64>(out + written * WORD, word);
    written += <i32>(word < MODULUS);
  }
  return written;
}

/** Writes words as 6-byte little-endian integers. Writes two zero bytes past the end. */
export function writeFieldWords(bytes: usize, words: usize, count: i32): void {
  for (let i = 0; i < count; i++) store<u64>(bytes + 6 * i, load<u64>(words + i * WORD));
}

/** Converts doubles to words, in place. The doubles must be integers in [-p, p). */
export function toFieldWords(data: usize, count: i32): void {
  for (let i = 0; i < count; i++) store<u64>(data + i * WORD, residue(<i64>load<f64>(data + i * WORD)));
}

/** Converts words to the doubles closest to zero that they represent, in place. */
export function fromFieldWords(data: usize, count: i32): void {
  const half = MODULUS >> 1;
  for (let i = 0; i < count; i++)
    store<f64>(data + i * WORD, <f64>(<i64>(plus(load<u64>(data + i * WORD), half) - half)));
}

export function addFieldWords(sums: usize, words: usize, count: i32): void {
  for (let i = 0; i < count; i++)
    store<u64>(sums + i * WORD, plus(load<u64>(sums + i * WORD), load<u64>(words + i * WORD)));
}

/** Adds a multiple of each word to its sum. The coefficient is an integer in [-p, p). */
export function addMultiples(sums: usize, words: usize, count: i32, coefficient: f64): void {
  const multiplier = residue(<i64>coefficient);
  for (let i = 0; i < count; i++)
    store<u64>(sums + i * WORD, plus(load<u64>(sums + i * WORD), times(load<u64>(words + i * WORD), multiplier)));
}

/**
 * Computes `count` values from `width` words each. The words have the weights 1, 16, 256 and so on, except that the
 * last has `topWeight`.
 */
export function combineDigits(out: usize, digits: usize, count: i32, width: i32, topWeight: f64): void {
  for (let i = 0; i < count; i++, digits += width * WORD) {
    const top = load<u64>(digits + (width - 1) * WORD);
    let low = top * <u64>topWeight;
    let estimate = approximate(top) * topWeight;
    for (let j = 0, weight: u64 = 1; j < width - 1; j++, weight <<= 4) {
      const digit = load<u64>(digits + j * WORD);
      low += digit * weight;
      estimate += approximate(digit) * approximate(weight);
    }
    store<u64>(out + i * WORD, reduce(low, estimate));
  }
}

/** Adds the inner product of `count` words and as many elements to the element at `sum`. */
export function addInnerProduct(sum: usize, words: usize, weights: usize, count: i32): void {
  for (; count > 0; count -= MAX_TERMS) {
    let low0: u64 = 0, low1: u64 = 0, low2: u64 = 0;
    let estimate0 = 0.0, estimate1 = 0.0, estimate2 = 0.0;
    for (const end = words + min(count, MAX_TERMS) * WORD; words < end; words += WORD, weights += ELEMENT) {
      const word = load<u64>(words);
      const size = approximate(word);
      const weight0 = load<u64>(weights);
      const weight1 = load<u64>(weights, 8);
      const weight2 = load<u64>(weights, 16);
      estimate0 += size * approximate(weight0);
      estimate1 += size * approximate(weight1);
      estimate2 += size * approximate(weight2);
      low0 += word * weight0;
      low1 += word * weight1;
      low2 += word * weight2;
    }
    store<u64>(sum, plus(load<u64>(sum), reduce(low0, estimate0)));
    store<u64>(sum, plus(load<u64>(sum, 8), reduce(low1, estimate1)), 8);
    store<u64>(sum, plus(load<u64>(sum, 16), reduce(low2, estimate2)), 16);
  }
}

/** Multiplies each element by the element at `multiplier`, which must not be among the outputs. */
export function scaleElements(out: usize, elements: usize, count: i32, multiplier: usize): void {
  for (let i = 0; i < count; i++) multiplyElements(out + i * ELEMENT, elements + i * ELEMENT, multiplier);
}

/** Writes the elements 1, base, base^2 and so on. */
export function writePowers(out: usize, base: usize, count: i32): void {
  memory.fill(out, 0, ELEMENT);
  store<u64>(out, 1);
  for (let i = 1; i < count; i++) multiplyElements(out + i * ELEMENT, out + (i - 1) * ELEMENT, base);
}

/** Expands the weight w of each element into the weights of its three words: w, wX and wX^2. */
export function expandWeights(out: usize, weights: usize, count: i32): void {
  for (let i = 0; i < count; i++, weights += ELEMENT) {
    let a = load<u64>(weights);
    let b = load<u64>(weights, 8);
    let c = load<u64>(weights, 16);
    for (let shift = 0; shift < 3; shift++, out += ELEMENT) {
      store<u64>(out, a);
      store<u64>(out, b, 8);
      store<u64>(out, c, 16);
      const wrapped = plus(c, c);
      c = b;
      b = a;
      a = wrapped;
    }
  }
}

/** Runs a radix-2 number-theoretic transform on `points` words that are `stride` bytes apart. */
function transform(data: usize, points: i32, stride: usize, direction: i32): void {
  for (let i = 1, reversed = 0; i < points; i++) {
    let bit = points >> 1;
    for (; reversed & bit; bit >>= 1) reversed ^= bit;
    reversed ^= bit;
    if (i >= reversed) continue;
    const word = load<u64>(data + i * stride);
    store<u64>(data + i * stride, load<u64>(data + reversed * stride));
    store<u64>(data + reversed * stride, word);
  }
  const end = data + points * stride;
  for (let half = 1; half < points; half <<= 1) {
    const step = direction * (MAX_POINTS / (2 * half));
    const distance = <usize>half * stride;
    for (let k = 0; k < half; k++) {
      const twiddle = load<u64>(roots + ((k * step) & (MAX_POINTS - 1)) * WORD);
      for (let at = data + k * stride; at < end; at += 2 * distance) {
        const even = load<u64>(at);
        const odd = times(load<u64>(at + distance), twiddle);
        store<u64>(at, plus(even, odd));
        store<u64>(at + distance, minus(even, odd));
      }
    }
  }
}

/**
 * Replaces the coefficients of a polynomial with its values at the powers of the root of unity of order `points`.
 * @param lanes 1 for a polynomial over words, or 3 for a polynomial over elements
 */
export function evaluatePolynomial(data: usize, points: i32, lanes: i32): void {
  for (let lane = 0; lane < lanes; lane++) transform(data + lane * WORD, points, lanes * WORD, 1);
}

/** The inverse of `evaluatePolynomial`. */
export function interpolatePolynomial(data: usize, points: i32, lanes: i32): void {
  for (let lane = 0; lane < lanes; lane++) transform(data + lane * WORD, points, lanes * WORD, -1);
  const inverse = MODULUS - (MODULUS - 1) / <u64>points;
  for (let i = 0; i < points * lanes; i++) store<u64>(data + i * WORD, times(load<u64>(data + i * WORD), inverse));
}

// The digit polynomial g(x) = x(x - 1)..(x - 15) is zero exactly for the digits 0 to 15. Pairing the factors j and
// 15 - j gives g(x) = the product of u + j(15 - j) for j < 8, where u = x(x - 15), which halves the multiplications.

/** Adds weight · g(word i) to element i of `sums`. */
export function addWordDigitChecks(sums: usize, words: usize, count: i32, weight: usize): void {
  for (let i = 0; i < count; i++, sums += ELEMENT) {
    const x = load<u64>(words + i * WORD);
    const u = times(x, minus(x, 15));
    const lower = times(times(u, plus(u, 14)), times(plus(u, 26), plus(u, 36)));
    const upper = times(times(plus(u, 44), plus(u, 50)), times(plus(u, 54), plus(u, 56)));
    const g = times(lower, upper);
    for (let at: usize = 0; at < ELEMENT; at += WORD)
      store<u64>(sums + at, plus(load<u64>(sums + at), times(g, load<u64>(weight + at))));
  }
}

/** Adds weight · g(element i) to element i of `sums`. */
export function addElementDigitChecks(sums: usize, elements: usize, count: i32, weight: usize): void {
  for (let i = 0; i < count; i++) {
    const x = elements + i * ELEMENT;
    memory.copy(factor, x, ELEMENT);
    store<u64>(factor, minus(load<u64>(x), 15));
    multiplyElements(factor, factor, x);
    multiplyElements(product, factor, weight);
    const constant = load<u64>(factor);
    for (let j: u64 = 1; j < 8; j++) {
      store<u64>(factor, plus(constant, j * (15 - j)));
      multiplyElements(product, product, factor);
    }
    addFieldWords(sums + i * ELEMENT, product, 3);
  }
  memory.fill(product, 0, 2 * ELEMENT);
}

/** Adds the square of word i to word i of `sums`. */
export function addWordSquares(sums: usize, words: usize, count: i32): void {
  for (let i = 0; i < count; i++) {
    const word = load<u64>(words + i * WORD);
    store<u64>(sums + i * WORD, plus(load<u64>(sums + i * WORD), times(word, word)));
  }
}

/** Adds weight · (element i)^2 to element i of `sums`. */
export function addElementSquares(sums: usize, elements: usize, count: i32, weight: usize): void {
  for (let i = 0; i < count; i++) {
    multiplyElements(product, elements + i * ELEMENT, elements + i * ELEMENT);
    multiplyElements(product, product, weight);
    addFieldWords(sums + i * ELEMENT, product, 3);
  }
  memory.fill(product, 0, ELEMENT);
}
