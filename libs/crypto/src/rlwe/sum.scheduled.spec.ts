/**
 * Sums 100 and 5,000 contributions of extreme values at every boundary length. This takes about a minute on an idle
 * machine. Run it with `npm test -- sum.scheduled`.
 */
import { randomBytes } from 'node:crypto';
import { type RandomBytes } from '@secagg/schema';
import { encryptRlwe, type RlweContext } from './encrypt';
import { expandElement } from './encrypt';
import { gaussian } from './encrypt';
import { rlweParameters, rlweShape, type RlweSuiteName, sumBound } from './parameters';
import { getRing } from './ring';
import { RlweSum } from './sum';

const random: RandomBytes = (length) => new Uint8Array(randomBytes(length));
const BITS = 29;

const makeContext = (suite: RlweSuiteName, contributions: number, dimension: number): RlweContext => ({
  suite,
  epochHash: random(32),
  configHash: random(32),
  bits: BITS,
  shape: rlweShape(rlweParameters[suite], dimension, BITS, contributions),
});

/**
 * Returns the vector that every router sends. A third of the summed words reach the top of the range, and another third
 * the bottom.
 */
function extremes(contributions: number, dimension: number): Float64Array {
  const largest = Math.floor((2 ** (BITS - 1) - 1) / contributions);
  return Float64Array.from({ length: dimension }, (_, i) => [largest, -largest, i % 1000][i % 3]);
}

function expectOpened(sum: RlweSum, key: Float64Array, contributions: number, values: Float64Array): void {
  const opened = sum.open(key, contributions, values.length);
  expect(opened.values).toEqual(values.map((value) => value * contributions));
  expect(opened.largestNoise).toBeLessThanOrEqual(sumBound(contributions));
  // Each coefficient has noise with standard deviation 4.6 sqrt(n), so four coefficients are all noise-free only once
  // in 10^5 runs.
  expect(opened.largestNoise).toBeGreaterThan(0);
}

const suites = ['rlwe-2048', 'rlwe-4096'] as const;
const cases = suites.flatMap((suite) => [
  ...[1, 2047, 2048, 2049, 100_000].map((dimension) => [suite, 100, dimension] as const),
  ...[1, 2047, 2048, 2049].map((dimension) => [suite, 5000, dimension] as const),
]);

it.each(cases)(
  'opens a %s sum of %d contributions of %d words',
  (suite, contributions, dimension) => {
    const context = makeContext(suite, contributions, dimension);
    const values = extremes(contributions, dimension);
    const sum = new RlweSum(context);
    const key = new Float64Array(rlweParameters[suite].degree);
    for (let router = 0; router < contributions; router++) {
      const encrypted = encryptRlwe(context, values, random);
      sum.addPacked(encrypted.ciphertext);
      for (let i = 0; i < key.length; i++) key[i] += encrypted.key[i];
    }
    expectOpened(sum, key, contributions, values);
  },
  1_200_000,
);

/**
 * The sum of n ciphertexts is a_l S + E_l + 2^j sum(z_l), where S and E_l are the sums of n keys and n errors. This
 * test draws each key and error as a router would, but computes the product once instead of 5,000 times.
 */
it.each(suites)(
  'opens a simulated %s sum of 5000 contributions of 100000 words',
  (suite) => {
    const contributions = 5000;
    const context = makeContext(suite, contributions, 100_000);
    const values = extremes(contributions, 100_000);
    const { coefficients, elements, perCoefficient, scaleBits, ciphertextBytes } = context.shape;
    const ring = getRing(suite);
    const { kernel, degree, moduli } = ring;
    const drawSum = (): Int32Array => {
      const sum = new Int32Array(degree);
      for (let router = 0; router < contributions; router++)
        kernel.scoped(() => {
          const drawn = kernel.integers(gaussian(kernel, degree, random), degree);
          for (let i = 0; i < degree; i++) sum[i] += drawn[i];
        });
      return sum;
    };
    const key = drawSum();
    const ciphertext = new Uint8Array(ciphertextBytes);
    for (let l = 0; l < elements; l++) {
      const error = drawSum();
      const first = l * degree;
      const count = Math.min(degree, coefficients - first);
      kernel.scoped(() => {
        const [small, secret, product, term] = [4, 4, 4, 4].map((width) => kernel.take(width * degree));
        const plain = kernel.take(8 * count * perCoefficient);
        const total = values.subarray(first * perCoefficient, (first + count) * perCoefficient);
        kernel.doubles(plain, total.length).set(total.map((value) => value * contributions));
        const integers = kernel.take(16 * count);
        kernel.call.join(integers, plain, count, perCoefficient, BITS);
        const packed = kernel.take((13 * degree) / 4);
        for (const [i, { p }] of moduli.entries()) {
          kernel.integers(small, degree).set(key);
          kernel.call.lift(secret, small, degree, p);
          ring.forward(i, secret);
          ring.toMontgomery(i, secret);
          kernel.words(product, degree).set(expandElement(context, l, p));
          ring.multiply(i, product, product, secret);
          ring.inverse(i, product);
          kernel.integers(small, degree).set(error);
          kernel.call.lift(term, small, degree, p);
          kernel.call.add(product, product, term, count, p);
          ring.scaleUp(i, term, integers, count, scaleBits);
          kernel.call.add(product, product, term, count, p);
          kernel.call.pack(packed, product, count);
          ciphertext.set(kernel.bytes(packed, (13 * count) / 4), (13 * (i * coefficients + first)) / 4);
        }
      });
    }
    const sum = new RlweSum(context);
    sum.addPacked(ciphertext);
    expectOpened(sum, Float64Array.from(key), contributions, values);
  },
  1_200_000,
);
