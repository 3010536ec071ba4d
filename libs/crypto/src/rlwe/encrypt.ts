/**
 * Implements key-additive lattice encryption, c_l = a_l s + e_l + 2^j x_l (docs/design/rlwe.md). The scheme is that of
 * Brakerski (2012) and Fan and Vercauteren (2012), with a fresh secret key for every vector as in Willow (eprint
 * 2024/936). A sum of ciphertexts decrypts under the sum of their keys.
 */
import { createHash } from 'node:crypto';
import { type RandomBytes } from '@secagg/schema';
import { checkBytes, drawBytes } from '@secagg/schema/internal/bytes';
import { checkIntegers } from '../pad/words';
import { MAX_SAMPLE, rlweParameters, type RlweShape, type RlweSuiteName } from './parameters';
import { getRing } from './ring';
import { domainMessage } from '../transcript/hashing';
import { type Address, type Kernel } from '../kernel';

export interface RlweContext extends ElementContext {
  readonly bits: number;
  readonly shape: RlweShape;
}

export interface RlweCiphertext {
  /** The secret key s: N integers of magnitude at most 36. Mask it with the keystreams before sending, then wipe it. */
  readonly key: Float64Array;
  /**
   * The 26-bit residues of all coefficients, ordered by prime and packed as in docs/design/protocol.md,
   * "Packed vectors".
   */
  readonly ciphertext: Uint8Array;
}

/**
 * Encrypts d integers under a fresh key.
 *
 * @param values The secret integers, of magnitude below 2^(bits - 1).
 * @param ring Lets tests select the SIMD or scalar kernel.
 * @throws SecaggError `invalid` if the number of values is wrong or a value is out of range. The message never includes
 * a value.
 */
export function encryptRlwe(
  context: RlweContext,
  values: Float64Array,
  random: RandomBytes,
  ring = getRing(context.suite),
): RlweCiphertext {
  const { bits, shape } = context;
  checkIntegers(values, shape.dimension, bits);
  const { kernel, degree, moduli } = ring;
  const { coefficients, elements, perCoefficient, scaleBits } = shape;
  return kernel.scoped(() => {
    const secret = gaussian(kernel, degree, random);
    const keys = ring.multipliers(secret);
    const plain = kernel.take(8 * coefficients * perCoefficient);
    kernel.doubles(plain, values.length).set(values);
    const integers = kernel.take(16 * coefficients);
    kernel.call.join(integers, plain, coefficients, perCoefficient, bits);

    const ciphertext = new Uint8Array(shape.ciphertextBytes);
    const product = kernel.take(4 * degree);
    const term = kernel.take(4 * degree);
    const packed = kernel.take((13 * degree) / 4);
    for (let l = 0; l < elements; l++) {
      const first = l * degree;
      const count = Math.min(degree, coefficients - first);
      kernel.scoped(() => {
        const error = gaussian(kernel, degree, random);
        for (const [i, { p }] of moduli.entries()) {
          kernel.words(product, degree).set(expandElement(context, l, p));
          ring.multiply(i, product, product, keys[i]);
          ring.inverse(i, product);
          kernel.call.lift(term, error, degree, p);
          kernel.call.add(product, product, term, count, p);
          ring.scaleUp(i, term, integers + 16 * first, count, scaleBits);
          kernel.call.add(product, product, term, count, p);
          kernel.call.pack(packed, product, count);
          ciphertext.set(kernel.bytes(packed, (13 * count) / 4), (13 * (i * coefficients + first)) / 4);
        }
      });
    }
    return { key: Float64Array.from(kernel.integers(secret, degree)), ciphertext };
  });
}

// The context from which a round's public ring elements a_l are derived.

export interface ElementContext {
  readonly suite: RlweSuiteName;
  /** The 32-byte epoch hash. It binds the elements to a value that no single party chooses. */
  readonly epochHash: Uint8Array;
  /**
   * The 32-byte announcement hash. It binds the elements to one round, so that precomputation against one round's
   * lattice is useless in another.
   */
  readonly configHash: Uint8Array;
}

/**
 * Extra candidates to generate for rejection sampling. At most 0.21% are rejected, or 8.6 of 4096 on average, so this
 * is almost always enough.
 */
const EXTRA_CANDIDATES = 256;

/**
 * Derives the values of a_l modulo one prime, uniform below p. The SHAKE128 output for the context is read as 32-bit
 * little-endian words masked to 26 bits, and values of p or more are rejected. The results are used directly as NTT
 * values in bit-reversed order, which are uniform exactly if the coefficients are.
 *
 * @param element The index l, starting at 0.
 */
export function expandElement(
  { suite, epochHash, configHash }: ElementContext,
  element: number,
  p: number,
): Uint32Array {
  checkBytes('epochHash', epochHash);
  checkBytes('configHash', configHash);
  const { degree } = rlweParameters[suite];
  const context = domainMessage('rlwe/element', suite, epochHash, configHash, element, p);
  for (let spare = EXTRA_CANDIDATES; ; spare *= 2) {
    const stream = createHash('shake128', { outputLength: 4 * (degree + spare) })
      .update(context)
      .digest();
    const values = new Uint32Array(degree);
    let count = 0;
    for (let at = 0; at < stream.length && count < degree; at += 4) {
      const candidate = stream.readUInt32LE(at) & 0x3ffffff;
      if (candidate < p) values[count++] = candidate;
    }
    if (count === degree) return values;
  }
}

// Keys and errors follow a discrete Gaussian with sigma 4.6, truncated at 8 sigma, and are sampled in constant time
// from a cumulative table.

const PRECISION = 160n;
const ONE = 1n << PRECISION;

/**
 * Computes exp(-numerator/denominator) in fixed point, with an error below 2^-140. It halves the argument until it is
 * below 1/2, sums the Taylor series and then squares the result repeatedly.
 */
function exponential(numerator: bigint, denominator: bigint): bigint {
  let halvings = 0n;
  while (numerator << 1n > denominator << halvings) halvings++;
  const x = (numerator << (PRECISION - halvings)) / denominator;
  let sum = ONE;
  for (let term = ONE, i = 1n; term !== 0n; i++) {
    term = -(term * x) / (i << PRECISION);
    sum += term;
  }
  for (; halvings > 0n; halvings--) sum = (sum * sum) >> PRECISION;
  return sum;
}

/**
 * Builds the sampler's table. Entry j, for j from 0 to 35, is round(2^64 Pr[|x| <= j]), so |x| is the number of entries
 * that are less than or equal to a uniform 64-bit number. The statistical distance from the exact distribution is below
 * 2^-58. Pr[x] is proportional to exp(-x^2 / (2 sigma^2)), where 2 sigma^2 = 42.32 = 1058/25.
 */
export function cumulativeTable(): readonly bigint[] {
  const weights = Array.from(
    { length: MAX_SAMPLE + 1 },
    (_, x) => exponential(25n * BigInt(x * x), 1058n) * (x === 0 ? 1n : 2n),
  );
  const total = weights.reduce((sum, weight) => sum + weight, 0n);
  let below = 0n;
  return weights.slice(0, -1).map((weight) => {
    below += weight;
    return ((below << 65n) / total + 1n) >> 1n;
  });
}

const FLIP = 1n << 63n;
const table = cumulativeTable().map((entry) => entry ^ FLIP);

/**
 * Draws n discrete Gaussian samples as 32-bit integers.
 *
 * @param n A multiple of 8.
 * @returns The address of the samples, allocated in the kernel's current scope.
 */
export function gaussian(kernel: Kernel, n: number, random: RandomBytes): Address {
  const out = kernel.take(4 * n);
  const length = 8 * n + n / 8;
  const source = kernel.take(length);
  const entries = kernel.take(8 * table.length);
  kernel.longs(entries, table.length).set(table);
  const bytes = drawBytes(random, length);
  kernel.bytes(source, length).set(bytes);
  bytes.fill(0);
  kernel.call.gaussian(out, source, n, entries, table.length);
  return out;
}
