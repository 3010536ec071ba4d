import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { DiscreteGaussianSampler, sampleDiscreteGaussian } from './discrete-gaussian';
import { GaussianCurve } from './gaussian-curve';
import { stackPiles } from './piles';
import { RandomWords } from './random-words';
import { type Variance } from './variance';

/**
 * The precision of `exponential`, which computes exp(-numerator/denominator) to within 2^-240 by halving and squaring.
 */
const BITS = 256n;
function exponential(numerator: bigint, denominator: bigint): bigint {
  const halvings = 8n;
  const x = (numerator << (BITS - halvings)) / denominator;
  let [sum, term] = [0n, 1n << BITS];
  for (let i = 1n; term !== 0n; i++) {
    sum += term;
    term = -((term * x) >> BITS) / i;
  }
  for (let i = 0n; i < halvings; i++) sum = (sum * sum) >> BITS;
  return sum;
}

/** A reference sampler that uses the same words and piles, but exact BigInt arithmetic instead of bounds. */
class ReferenceSampler {
  private readonly piles;

  constructor(
    private readonly variance: Variance,
    private readonly words: RandomWords,
  ) {
    this.piles = listPiles(variance);
  }

  /** Returns whether a uniform number is below a probability, drawing as many digits as needed. */
  private isUniformBelow(chance: bigint): boolean {
    for (let rest = chance; ;) {
      const [digit, word] = [rest >> (BITS - 16n), BigInt(this.words.next())];
      if (word !== digit) return word < digit;
      rest = (rest - (digit << (BITS - 16n))) << 16n;
    }
  }

  private uniform(bits: number): bigint {
    let value = 0n;
    const words = Math.ceil(bits / 16);
    for (let i = 0; i < words; i++) {
      const digits = i === 0 ? bits - 16 * (words - 1) : 16;
      value = (value << 16n) | BigInt(this.words.next() % 2 ** digits);
    }
    return value;
  }

  sample(): bigint {
    const { peak, piles, positionBits, end } = this.piles;
    for (;;) {
      const word = this.words.next();
      const block = word % 2048;
      const { start, lowest, uncertain } = piles.findLast((pile) => pile.lowest <= block) as (typeof piles)[number];
      let magnitude = start + this.uniform(positionBits);
      if (block === 2047) {
        let halvings = 1;
        while (this.words.next() % 2 === 0) halvings++;
        if (halvings < 8) continue;
        magnitude = end + BigInt(halvings - 8) * 2n ** BigInt(positionBits + 3) + this.uniform(positionBits + 3);
        if (!this.isUniformBelow((peak * weight(this.variance, magnitude)) << BigInt(halvings + 3))) continue;
      } else if (block >= uncertain) {
        const height = peak * weight(this.variance, magnitude);
        if (!this.isUniformBelow(height - (BigInt(block - lowest) << BITS))) continue;
      }
      const isNegative = word % 4096 >= 2048;
      if (!isNegative || magnitude !== 0n) return isNegative ? -magnitude : magnitude;
    }
  }
}

const weight = ({ numerator, denominator }: Variance, magnitude: bigint): bigint =>
  exponential(magnitude ** 2n * BigInt(denominator), 2n * BigInt(numerator));

/** Returns the non-empty piles of a sampler. */
function listPiles(variance: Variance) {
  const stacked = stackPiles(new GaussianCurve(variance));
  const { positionBits, strideBits, tailStart } = stacked;
  const piles = Array.from({ length: tailStart / 2 ** positionBits }, (_, i) => ({
    start: BigInt(i) << BigInt(positionBits),
    lowest: stacked.firstBlock[i * 2 ** strideBits],
    uncertain: stacked.firstUncertain[i * 2 ** strideBits],
  }));
  return { peak: BigInt(stacked.peak), piles, positionBits, end: BigInt(tailStart) };
}

/** Returns a source that yields exactly these words. */
const createWords = (words: readonly number[]): RandomWords =>
  new RandomWords(() => new Uint8Array(Uint16Array.from(words).buffer), 2 * words.length);

/** Compares both samplers on one stream of words. A single assertion is used because assertions are slow. */
function expectAgreement(variance: Variance, seed: string, blockWords: number, count: number): void {
  const sampler = new DiscreteGaussianSampler(variance, new RandomWords(unsafeSeededRandom(seed), blockWords));
  const reference = new ReferenceSampler(variance, new RandomWords(unsafeSeededRandom(seed), blockWords));
  const pairs = Array.from({ length: count }, () => [BigInt(sampler.sample()), reference.sample()]);
  expect(pairs.filter(([sample, expected]) => sample !== expected)).toEqual([]);
}

const variances = fc
  .record({
    numerator: fc.oneof(fc.integer({ min: 1, max: 2000 }), fc.integer({ min: 1, max: 2 ** 31 }), fc.maxSafeInteger()),
    denominator: fc.oneof(fc.constant(1), fc.integer({ min: 1, max: 2 ** 16 })),
  })
  .map(({ numerator, denominator }) => ({ numerator: (Math.abs(numerator) % 2 ** 52) + 1, denominator }))
  .filter(({ numerator, denominator }) => numerator / denominator >= 1 / 16 && numerator / denominator <= 2 ** 50);

/** Variances, in units of 1/10,000, for which the curve is highest at the end of the piles. */
const narrow = [1333, 1420, 3200, 3330];

describe('DiscreteGaussianSampler', () => {
  it('covers the curve and skips checks only below it', async () => {
    await fc.assert(
      fc.property(variances, (variance) => {
        const { peak, piles, positionBits, end } = listPiles(variance);
        const heightAt = (magnitude: bigint): bigint => peak * weight(variance, magnitude);
        const wrong = piles.filter(({ start, lowest, uncertain }, i) => {
          const next = piles[i + 1]?.lowest ?? 2047;
          const isCovered = heightAt(start) <= BigInt(next - lowest) << BITS;
          const last = start + (1n << BigInt(positionBits)) - 1n;
          return !isCovered || heightAt(last) < BigInt(uncertain - lowest) << BITS;
        });
        expect(wrong).toEqual([]);
        // Each block beyond the piles is half as high as the previous one.
        const width = 1n << BigInt(positionBits + 3);
        for (let i = 0n; i < 20n; i++) expect(heightAt(end + i * width) < 1n << (BITS - 11n - i)).toBe(true);
      }),
      { numRuns: 300, examples: narrow.map((numerator) => [{ numerator, denominator: 10_000 }]) },
    );
  });

  it('uses the exact height when 16 bits are inconclusive', async () => {
    await fc.assert(
      fc.property(variances, fc.nat(), fc.boolean(), (variance, place, isBelow) => {
        const { peak, end } = listPiles(variance);
        const magnitude = BigInt(place) % end;
        const height = peak * weight(variance, magnitude);
        const [first, second] = [1n, 2n].map((i) => Number((height >> (BITS - 16n * i)) & 0xffffn));
        fc.pre(second > 0 && second < 0xffff);
        const words = createWords([first, isBelow ? second - 1 : second + 1]);
        const sampler = new DiscreteGaussianSampler(variance, words);
        expect(sampler['isBelowCurve'](Number(magnitude), Number(height >> BITS))).toBe(isBelow);
      }),
      { numRuns: 5000 },
    );
  });

  it('matches the reference in the far tail', async () => {
    const seen = { far: 0 };
    await fc.assert(
      fc.property(
        variances,
        fc.nat({ max: 3 }),
        fc.array(fc.nat({ max: 2046 }), { minLength: 4, maxLength: 4 }),
        (variance, more, rest) => {
          const { positionBits, end } = listPiles(variance);
          const place = Array.from({ length: Math.ceil(positionBits / 16) }, () => 0);
          const far = [2047, ...place, ...Array.from({ length: 7 + more }, () => 0), 1];
          const stream = [
            ...far,
            ...rest.slice(0, Math.ceil((positionBits + 3) / 16)),
            0,
            ...rest,
            ...Array.from({ length: 40 }, () => 0),
          ];
          const sample = BigInt(new DiscreteGaussianSampler(variance, createWords(stream)).sample());
          expect(sample).toBe(new ReferenceSampler(variance, createWords(stream)).sample());
          if (sample >= end) seen.far++;
        },
      ),
      { numRuns: 300 },
    );
    expect(seen.far).toBeGreaterThan(20);
  });

  it('matches the BigInt reference on random streams', async () => {
    await fc.assert(
      fc.property(variances, fc.string(), (variance, seed) => expectAgreement(variance, seed, 64, 20)),
      { numRuns: 300 },
    );
  });

  it.each([
    [1, 4],
    [1, 16],
    [1, 2],
    [2, 1],
    [1089, 100],
    [8191, 1],
    [8192, 1],
    [2 ** 31, 1],
    [2 ** 32, 1],
    [2 ** 33 + 1, 3],
    [2 ** 50, 1],
    [2 ** 52, 2 ** 16],
  ])('matches the reference on long streams for variance %d/%d', (numerator, denominator) => {
    expectAgreement({ numerator, denominator }, 'long', 1024, 10_000);
  });

  // The reference shares the sampler's piles, so only these digests reveal a change to the piles.
  it.each([
    [1, 16, 221_184, 'd63e111fd00e561c'],
    [1333, 10_000, 212_992, 'aa78034acbee4040'],
    [1089, 100, 131_072, '331f634fe2e3079a'],
    [127, 1, 122_880, '046b38482559a0d9'],
    [128, 1, 237_568, 'a123d57037f61bc7'],
    [2 ** 33 + 1, 3, 237_568, 'ce41b5de4b27202a'],
    [2 ** 40, 1, 335_872, '023c5b11911f36eb'],
    [2 ** 50, 1, 335_872, '3b2a45ca153e1aed'],
  ])('gives the recorded samples for a fixed seed and variance %d/%d', (numerator, denominator, bytes, digest) => {
    const source = unsafeSeededRandom('pinned');
    let fetched = 0;
    const samples = sampleDiscreteGaussian({ numerator, denominator }, new Int32Array(50_000), (length) => {
      fetched += length;
      return source(length);
    });
    expect(createHash('sha256').update(samples.join()).digest('hex').slice(0, 16)).toBe(digest);
    expect(fetched).toBe(bytes);
  });

  it('rejects unsupported variances', () => {
    for (const variance of [
      { numerator: 1, denominator: 17 },
      { numerator: 0, denominator: 1 },
      { numerator: 1.5, denominator: 1 },
      { numerator: -4, denominator: 1 },
      { numerator: 2 ** 50 + 1, denominator: 1 },
      { numerator: 2 ** 53, denominator: 2 ** 16 },
      { numerator: 4, denominator: 2 ** 17 },
      { numerator: NaN, denominator: 1 },
    ]) {
      expect(() => sampleDiscreteGaussian(variance, new Int32Array(1), unsafeSeededRandom('refused'))).toThrow(
        expect.objectContaining({ code: 'variance_out_of_range' }),
      );
    }
  });

  it('gives equal samples for equal fractions', () => {
    const [one, other] = [
      { numerator: 33, denominator: 2 },
      { numerator: 330, denominator: 20 },
    ].map((variance) => sampleDiscreteGaussian(variance, new Int32Array(1000), unsafeSeededRandom('equal')));
    expect(one).toEqual(other);
  });

  it('wipes its random bytes', () => {
    const blocks: Uint8Array[] = [];
    const source = unsafeSeededRandom('wiped');
    const random = (length: number): Uint8Array => {
      const block = source(length);
      blocks.push(block);
      return block;
    };
    sampleDiscreteGaussian({ numerator: 2 ** 36, denominator: 1 }, new Int32Array(5000), random);
    expect(blocks.length).toBeGreaterThan(2);
    expect(blocks.every((block) => block.every((byte) => byte === 0))).toBe(true);
  });

  it('wipes bytes and samples when the source fails', () => {
    const blocks: Uint8Array[] = [];
    const source = unsafeSeededRandom('failing');
    const random = (length: number): Uint8Array => {
      if (blocks.length === 3) throw new Error('no entropy');
      blocks.push(source(length));
      return blocks[blocks.length - 1];
    };
    const out = new Int32Array(10_000);
    expect(() => sampleDiscreteGaussian({ numerator: 2 ** 36, denominator: 1 }, out, random)).toThrow('no entropy');
    expect(blocks.every((block) => block.every((byte) => byte === 0))).toBe(true);
    expect(out.every((sample) => sample === 0)).toBe(true);
    expect(() =>
      sampleDiscreteGaussian({ numerator: 2 ** 36, denominator: 1 }, out, (length) => new Uint8Array(length - 1)),
    ).toThrow(RangeError);
  });

  it('consumes the documented number of bytes', () => {
    let bytes = 0;
    const source = unsafeSeededRandom('cost');
    sampleDiscreteGaussian({ numerator: 2 ** 36, denominator: 1 }, new Int32Array(100_000), (length) => {
      bytes += length;
      return source(length);
    });
    expect(bytes / 100_000).toBeGreaterThan(4);
    expect(bytes / 100_000).toBeLessThan(6);
  });
});
