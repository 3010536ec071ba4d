/**
 * Samples the discrete Gaussian N_Z(0, sigma^2) exactly: for every integer y, Pr[y] is proportional to rho(y) =
 * exp(-y^2 / (2 sigma^2)).
 *
 * The method is rejection sampling (Devroye, "Non-Uniform Random Variate Generation", 1986, theorem II.3.1). Equal
 * blocks are stacked in piles until they cover the curve of the magnitudes. A random point in a random block is
 * accepted if it lies below the curve. Most blocks lie entirely below it.
 *
 * The code uses no floating point. Every number is a BigInt or a 32-bit integer: sums end in `|0`, and products use
 * Math.imul. integer-only.spec.ts checks this on the syntax tree. The distribution is exact, because approximate bounds
 * decide only the cases in which they are certain, and an exact fraction decides the rest.
 *
 * The running time depends on the sample, so callers must finish sampling before a fixed send time.
 */
import { DpNoiseError } from '../errors';
import { assertArray, assertFunction, assertObject, BYTE_ARRAYS, VECTOR_ARRAYS } from '../validation';

// Look up Math.imul once. Test runners intercept globals, which makes the lookup cost more than the product.
const { imul } = Math;

/**
 * The maximum number of piles. Each has the width w = 2^k with sigma^2/w^2 in [32, 128). Together they reach 5.6 sigma.
 */
const PILES = 64;
const BLOCKS = 0x800;
/** The block that represents all magnitudes beyond the piles. */
const FAR_BLOCK = 0x7ff;
/** The number of fractional bits in the fixed-point value |Y|/w. */
const FRACTION_BITS = 9;

/** A sampler for one variance. Construction takes a few microseconds, and a sample takes less than one. */
export class DiscreteGaussianSampler {
  private readonly a: bigint;
  private readonly b: bigint;
  /** The number of bits in a position within a pile, which is max(k, 0). */
  private readonly placeBits: number;
  /** max(-k, 0), at most 5. If k is negative, only one pile in 2^-k contains an integer, and the others are empty. */
  private readonly emptyBits: number;
  /** floor(2^21 w^2/sigma^2), at most 2^16. */
  private readonly inverse: number;
  /** The height of the curve at 0, in blocks. */
  private readonly top: number;
  /** The number of piles. They end before the first pile that would start at gamma >= 16. */
  private readonly piles: number;
  private readonly pileOf = new Uint8Array(BLOCKS);
  /** The lowest block of each pile, and the lowest block that may not lie entirely below the curve. */
  private readonly lowest = new Int32Array(PILES);
  private readonly lowestUncertain = new Int32Array(PILES);

  /** @throws DpNoiseError `variance_out_of_range` */
  constructor(
    variance: Variance,
    private readonly words: RandomWords,
  ) {
    assertSupportedVariance(variance);
    this.a = BigInt(variance.numerator);
    this.b = BigInt(variance.denominator);
    // `bits` becomes k + 5.
    let bits = 0;
    while (this.b << BigInt(((bits << 1) + 7) | 0) <= this.a << 10n) bits = (bits + 1) | 0;
    this.placeBits = bits > 5 ? (bits - 5) | 0 : 0;
    this.emptyBits = bits < 5 ? (5 - bits) | 0 : 0;
    this.inverse = Number(BigInt.asIntN(32, (this.b << BigInt(((bits << 1) + 21) | 0)) / (this.a << 10n))) | 0;

    const step = 1 << this.emptyBits;
    let piles = 0;
    let sum = 0;
    for (; piles < PILES && this.gammaBelow(piles << FRACTION_BITS) < 0x100000; piles = (piles + step) | 0)
      sum = (sum + this.above(piles << FRACTION_BITS)) | 0;
    this.piles = piles;
    // Reserve one extra block for each pile, because its height is rounded up to whole blocks.
    this.top = Number(BigInt.asIntN(32, (BigInt((FAR_BLOCK - piles) | 0) << 19n) / BigInt(sum))) | 0;
    let block = 0;
    for (let pile = 0; pile < piles; pile = (pile + step) | 0) {
      this.lowest[pile] = block;
      const end = ((pile + 1) | 0) << FRACTION_BITS;
      this.lowestUncertain[pile] = (block + (imul(this.top, this.below(end)) >> 19)) | 0;
      const next = (block + (imul(this.top, this.above(pile << FRACTION_BITS)) >>> 19) + 1) | 0;
      this.pileOf.fill(pile, block, next);
      block = next;
    }
    // Put the remaining blocks on the last pile, far above the curve.
    this.pileOf.fill((piles - step) | 0, block);
  }

  /**
   * Returns one sample as a 32-bit integer.
   * @throws DpNoiseError `noise_out_of_range` if the sample exceeds 32 bits. That is at least 64 sigma, and has a
   * probability below 2^-2900.
   */
  sample(): number {
    for (;;) {
      const word = this.words.next();
      const block = word & FAR_BLOCK;
      const pile = this.pileOf[block];
      let magnitude = ((pile << this.placeBits) | this.uniform(this.placeBits)) >>> this.emptyBits;
      if (block === FAR_BLOCK) {
        magnitude = this.farMagnitude();
        if (magnitude === 0) continue;
      } else if (block >= this.lowestUncertain[pile]) {
        if (!this.isBelowCurve(magnitude, (block - this.lowest[pile]) | 0)) continue;
      }
      // The next bit of the word gives the sign mask, 0 or -1.
      const sign = (word << 20) >> 31;
      if (magnitude !== 0 || sign === 0) return ((magnitude ^ sign) - sign) | 0;
    }
  }

  /** Returns whether a random height within the block at this level is below the curve. */
  private isBelowCurve(magnitude: number, level: number): boolean {
    const bits = (this.placeBits - this.emptyBits - FRACTION_BITS) | 0;
    const distance = bits < 0 ? magnitude << -bits : magnitude >>> bits;
    const height = (level << 16) | this.words.next();
    if (height < imul(this.top, this.below((distance + 1) | 0)) >> 3) return true;
    if (height >= ((imul(this.top, this.above(distance)) + 7) | 0) >> 3) return false;
    return isUniformBelowExp(BigInt(height), BigInt(this.top) << 16n, this.gamma(BigInt(magnitude)), this.words);
  }

  /**
   * Returns a magnitude beyond the piles, or 0 if the point lies above the curve. Beyond the piles, top * rho is below
   * 2^-11 and more than halves every 8w. So 2^-8 of a block covers the first 8w, half of that covers the next 8w, and
   * so on.
   */
  private farMagnitude(): number {
    let halvings = 1;
    while ((this.words.next() & 1) === 0) halvings = (halvings + 1) | 0;
    if (halvings < 8) return 0;
    const bits = (this.placeBits + 3) | 0;
    const start = BigInt((this.piles << this.placeBits) >>> this.emptyBits);
    const magnitude = start + (BigInt((halvings - 8) | 0) << BigInt(bits)) + BigInt(this.uniform(bits));
    const unit = BigInt(this.top) << BigInt((halvings + 19) | 0);
    if (!isUniformBelowExp(BigInt(this.words.next()), unit, this.gamma(magnitude), this.words)) return 0;
    if (magnitude > 0x7fffffffn) throw new DpNoiseError('noise_out_of_range', 'a noise sample does not fit in 32 bits');
    return Number(BigInt.asIntN(32, magnitude)) | 0;
  }

  private uniform(bits: number): number {
    if (bits === 0) return 0;
    if (bits <= 16) return this.words.next() & (((1 << bits) - 1) | 0);
    return (this.uniform((bits - 16) | 0) << 16) | this.words.next();
  }

  /** Returns y^2/(2 sigma^2). */
  private gamma(magnitude: bigint): Fraction {
    return { numerator: magnitude * magnitude * this.b, denominator: 2n * this.a };
  }

  /** Returns a lower bound on 2^16 y^2/(2 sigma^2) for |y|/w = distance/2^9. */
  private gammaBelow(distance: number): number {
    return multiplyShift(imul(distance, distance), this.inverse);
  }

  /** Returns an upper bound on 2^19 rho(y) for all |y|/w >= distance/2^9. */
  private above(distance: number): number {
    return ((approximateExp(this.gammaBelow(distance)) + 76) | 0) >>> 3;
  }

  /** Returns a lower bound on 2^19 rho(y) for all |y|/w <= distance/2^9. */
  private below(distance: number): number {
    const gamma = (multiplyShift(imul(distance, distance), (this.inverse + 1) | 0) + 1) | 0;
    return ((approximateExp(gamma) - 1) | 0) >> 3;
  }
}

/** Computes floor(square * factor / 2^24) for square <= 2^30 and factor <= 2^16 + 1, by splitting at 15 bits. */
function multiplyShift(square: number, factor: number): number {
  const high = imul(square >>> 15, factor);
  const low = imul(square & 0x7fff, factor) >>> 15;
  return ((high + low) | 0) >>> 9;
}

/**
 * Fills `out` with independent samples of the discrete Gaussian with the given variance, and returns it.
 *
 * The function buffers bytes from `random`, and wipes the buffer before it returns or throws. If it throws, it also
 * wipes `out`.
 * @throws DpNoiseError `variance_out_of_range`, or `noise_out_of_range` (with a probability below 2^-2900 per sample)
 * @example
 * ```ts
 * import { randomBytes } from 'node:crypto';
 * import { sampleDiscreteGaussian } from '@secagg/dp-noise';
 *
 * console.log(sampleDiscreteGaussian({ numerator: 100, denominator: 1 }, new Int32Array(5), randomBytes));
 * ```
 */
export function sampleDiscreteGaussian(variance: Variance, out: Int32Array, random: RandomBytes): Int32Array {
  assertArray('out', out, VECTOR_ARRAYS);
  assertFunction('random', random);
  // For most vectors, one buffer of this size covers all samples.
  const bytes = (imul(out.length, 5) + 0x100) & ~1;
  const words = new RandomWords(random, out.length < 0x600 ? bytes : 0x2000);
  const sampler = new DiscreteGaussianSampler(variance, words);
  try {
    for (let i = 0; i < out.length; i = (i + 1) | 0) out[i] = sampler.sample();
    return out;
  } catch (error) {
    out.fill(0);
    throw error;
  } finally {
    words.wipe();
  }
}

/**
 * The variance sigma^2 = numerator/denominator of a discrete Gaussian, in squared integer units.
 *
 * Both parts are integers with 1 <= numerator <= 2^52 and 1 <= denominator <= 2^16, and 2^-4 <= sigma^2 <= 2^50 (sigma
 * from 1/4 to 2^25). The fraction need not be in lowest terms. Equal values give equal distributions.
 */
export interface Variance {
  readonly numerator: number;
  readonly denominator: number;
}

export const MAX_VARIANCE_NUMERATOR = 0x10000000000000;
export const MAX_VARIANCE_DENOMINATOR = 0x10000;
/** The largest supported sigma^2, for sigma = 2^25. */
export const MAX_VARIANCE = 0x4000000000000;

const isIntegerIn = (value: number, maximum: number): boolean =>
  Number.isSafeInteger(value) && value >= 1 && value <= maximum;

/** Returns whether the sampler supports this variance (see `Variance`). */
export function isSupportedVariance(variance: Variance): boolean {
  const { numerator, denominator } = variance;
  if (!isIntegerIn(numerator, MAX_VARIANCE_NUMERATOR) || !isIntegerIn(denominator, MAX_VARIANCE_DENOMINATOR))
    return false;
  const a = BigInt(numerator);
  const b = BigInt(denominator);
  return a * 16n >= b && a <= b * BigInt(MAX_VARIANCE);
}

/** @throws DpNoiseError `variance_out_of_range` unless the sampler supports the variance. */
export function assertSupportedVariance(variance: Variance): void {
  assertObject('variance', variance);
  if (isSupportedVariance(variance)) return;
  const { numerator, denominator } = variance;
  const problem = 'the noise variance must be a fraction of integers with 2^-4 <= sigma^2 <= 2^50';
  throw new DpNoiseError('variance_out_of_range', problem, { numerator, denominator });
}

/** A source of uniformly random bytes. Outside tests, use the operating system's CSPRNG. */
export type RandomBytes = (length: number) => Uint8Array;

/**
 * Produces uniform 16-bit words from blocks of random bytes.
 *
 * Each block is wiped when it is exhausted or when `wipe` is called, because an attacker who learns the bytes can
 * subtract the noise. Bytes are consumed in order, little-endian, so a fixed source gives fixed noise.
 */
export class RandomWords {
  private block: Uint8Array = new Uint8Array(0);
  private position = 0;

  /** @param blockBytes the number of bytes to fetch at a time, which must be even (a sample uses about 5) */
  constructor(
    private readonly random: RandomBytes,
    private readonly blockBytes: number,
  ) {}

  /** Returns a uniform integer in [0, 2^16). */
  next(): number {
    if (this.position === this.block.length) this.refill();
    const at = this.position;
    this.position = (at + 2) | 0;
    return this.block[at] | (this.block[(at + 1) | 0] << 8);
  }

  /** Wipes the rest of the block. The next call to `next` fetches a new block. */
  wipe(): void {
    this.block.fill(0);
    this.position = this.block.length;
  }

  private refill(): void {
    this.block.fill(0);
    const block = this.random(this.blockBytes);
    // Text and fractions would read as zeros, and every sample would then be zero.
    assertArray('result of random', block, BYTE_ARRAYS);
    this.block = block;
    this.position = 0;
    if (this.block.length !== this.blockBytes)
      throw new RangeError(`the random source returned ${this.block.length} bytes, expected ${this.blockBytes}`);
  }
}

/** A fraction of any size, with numerator >= 0 and denominator > 0. */
interface Fraction {
  readonly numerator: bigint;
  readonly denominator: bigint;
}

/**
 * Decides exactly, in BigInt, whether U < exp(-gamma) for U uniform in [digits/unit, (digits + 1)/unit).
 *
 * Both values are known only to a limited precision. If the comparison is undecided, the function refines the value
 * that is too coarse.
 */
function isUniformBelowExp(digits: bigint, unit: bigint, gamma: Fraction, words: RandomWords): boolean {
  for (let precision = 48n; ; precision <<= 1n) {
    const [below, above] = boundExp(gamma, precision);
    for (;;) {
      const least = digits << precision;
      const most = (digits + 1n) << precision;
      if (most <= below * unit) return true;
      if (least >= above * unit) return false;
      if (least > below * unit || most < above * unit) break;
      digits = (digits << 16n) | BigInt(words.next());
      unit <<= 16n;
    }
  }
}

/**
 * Returns integer bounds on 2^precision exp(-gamma), by summing the series with each term rounded down and up. The
 * bounds are equal if gamma is 0.
 */
function boundExp({ numerator, denominator }: Fraction, precision: bigint): [bigint, bigint] {
  // If gamma >= precision, then exp(-gamma) < 2^-precision. Summing the series instead would take more than gamma terms
  // of more than gamma bits each. With this bound, the work depends only on how many random digits were drawn.
  if (numerator >= precision * denominator) return [0n, 1n];
  let below = 0n;
  let above = 0n;
  let low = 1n << precision;
  let high = 1n << precision;
  let divisor = denominator;
  for (let isAdded = true; high > 1n; isAdded = !isAdded) {
    below += isAdded ? low : -high;
    above += isAdded ? high : -low;
    low = (low * numerator) / divisor;
    high = (high * numerator + divisor - 1n) / divisor;
    divisor += denominator;
  }
  // The remaining terms decrease and alternate in sign, so their sum is no larger than the first of them.
  return [below - high, above + high];
}

/** Builds a table whose entry i is floor(2^digits exp(-i/steps)). */
function exponentials(steps: bigint, digits: bigint, length: number): Int32Array {
  const bits = 128n;
  // Compute exp(-1/steps) to within 2^-100. This suffices because no entry in use is within 2^-9 of an integer.
  let step = 0n;
  let term = 1n << bits;
  for (let k = 1n; term !== 0n; k += 1n) {
    step += term;
    term = -term / (k * steps);
  }
  const entries = new Int32Array(length);
  for (let i = 0, value = 1n << bits; i < length; i = (i + 1) | 0) {
    entries[i] = Number(BigInt.asIntN(32, value >> (bits - digits))) | 0;
    value = (value * step) >> bits;
  }
  return entries;
}
const fractionTable = exponentials(256n, 22n, 256);
const integerTable = exponentials(1n, 17n, 66);

/**
 * Returns an integer e such that 2^22 exp(-gamma/2^16) is in [e - 1, e + 69], for gamma below 2^22 + 2^17. The
 * fractional part of gamma is i/2^8 + x with x < 2^-8, and 1 - x <= exp(-x) <= 1 - x + x^2/2.
 */
function approximateExp(gamma: number): number {
  const entry = fractionTable[(gamma >>> 8) & 0xff];
  const e = (entry - (imul(entry, gamma & 0xff) >>> 16)) | 0;
  return gamma < 0x10000 ? e : imul(e >>> 6, integerTable[gamma >>> 16]) >>> 11;
}
