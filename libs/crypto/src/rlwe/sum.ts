/** Sums lattice ciphertexts and decrypts the sum under the sum of their keys. This file handles only public data. */
import { SecaggError } from '@secagg/schema';
import { type Address } from '../kernel';
import { expandElement, type RlweContext } from './encrypt';
import { type RlweShape, sumBound } from './parameters';
import { getRing, type Ring } from './ring';
import { checkLength } from '../check-length';

/** How far the kernel may read past the end of packed residues. */
const MARGIN_BYTES = 3;

/** Unpacks a ciphertext in the kernel's current scope, and returns the address of the residues for each prime. */
function unpackResidues({ kernel, moduli }: Ring, shape: RlweShape, ciphertext: Uint8Array): Address[] {
  const { coefficients, ciphertextBytes } = shape;
  checkLength('ciphertext', ciphertext, ciphertextBytes, 'malformed');
  const length = ciphertextBytes / moduli.length;
  const packed = kernel.take(length + MARGIN_BYTES);
  return moduli.map(({ p }, i) => {
    const residues = kernel.take(4 * coefficients);
    kernel.bytes(packed, length).set(ciphertext.subarray(i * length, (i + 1) * length));
    if (kernel.call.unpack(residues, packed, coefficients, p) !== 0)
      throw new SecaggError('not_canonical', 'a residue is not below its modulus');
    return residues;
  });
}

/** Throws the error that {@link RlweSum.addPacked} would throw for a ciphertext, without creating a sum. */
export function checkResidues({ suite, shape }: RlweContext, ciphertext: Uint8Array): void {
  const ring = getRing(suite);
  ring.kernel.scoped(() => unpackResidues(ring, shape, ciphertext));
}

export class RlweSum {
  /** The reduced residues, ordered by prime and then by coefficient. */
  private readonly residues: Uint32Array;

  /** Creates an empty sum. Tests pass `ring` to select the SIMD or scalar kernel. */
  constructor(
    private readonly context: RlweContext,
    private readonly ring: Ring = getRing(context.suite),
  ) {
    this.residues = new Uint32Array(ring.moduli.length * context.shape.coefficients);
  }

  /**
   * Adds a ciphertext. If the ciphertext is rejected, the sum is unchanged.
   *
   * @throws SecaggError `malformed` if the length is wrong, or `not_canonical` if a residue is not below its prime.
   */
  addPacked(ciphertext: Uint8Array): void {
    this.combine('add', ciphertext);
  }

  /** Subtracts a ciphertext that was added earlier. */
  subtractPacked(ciphertext: Uint8Array): void {
    this.combine('subtract', ciphertext);
  }

  /** Resets the sum to zero. */
  wipe(): void {
    this.residues.fill(0);
  }

  /** Returns the sum in the ciphertext encoding. */
  toPacked(): Uint8Array {
    const { kernel, moduli } = this.ring;
    const { coefficients, ciphertextBytes } = this.context.shape;
    return kernel.scoped(() => {
      const words = kernel.take(4 * coefficients);
      const packed = kernel.take((13 * coefficients) / 4);
      const bytes = new Uint8Array(ciphertextBytes);
      for (let i = 0; i < moduli.length; i++) {
        kernel.words(words, coefficients).set(this.residues.subarray(i * coefficients, (i + 1) * coefficients));
        kernel.call.pack(packed, words, coefficients);
        bytes.set(kernel.bytes(packed, (13 * coefficients) / 4), (13 * coefficients * i) / 4);
      }
      return bytes;
    });
  }

  /**
   * Decrypts the sum of `contributions` ciphertexts.
   *
   * @param key The sum of their keys, as N integers.
   * @param dimension The number of words, d.
   * @returns The d integers, and the largest absolute remainder left by decoding.
   * @throws SecaggError `recovery_failed` if the key or the remainder is larger than honest contributions can produce.
   * Some ciphertext was then not encrypted under the key sent with it, but the error cannot identify which.
   */
  open(key: Float64Array, contributions: number, dimension: number) {
    const { ring, context } = this;
    const { kernel, degree } = ring;
    const { coefficients, elements, perCoefficient } = context.shape;
    const bound = sumBound(contributions);
    if (!key.every((coefficient) => Math.abs(coefficient) <= bound))
      throw new SecaggError('recovery_failed', 'the sum of the keys is out of range');
    return kernel.scoped(() => {
      const secret = kernel.take(4 * degree);
      kernel.integers(secret, degree).set(key);
      const keys = ring.multipliers(secret);
      const values = new Float64Array(coefficients * perCoefficient);
      let largestNoise = 0;
      for (let l = 0; l < elements; l++) {
        const first = l * degree;
        const count = Math.min(degree, coefficients - first);
        kernel.scoped(() => {
          const integers = kernel.take(16 * count);
          largestNoise = Math.max(largestNoise, this.openElement(l, count, keys, integers));
          const plain = kernel.take(8 * count * perCoefficient);
          kernel.call.split(plain, integers, count, perCoefficient, context.bits);
          values.set(kernel.doubles(plain, count * perCoefficient), first * perCoefficient);
        });
      }
      if (largestNoise > bound)
        throw new SecaggError('recovery_failed', 'the sum does not decode: its remainder is out of range');
      return { values: values.slice(0, dimension), largestNoise };
    });
  }

  /** Decodes c_l - a_l s into `integers` and returns the largest remainder. */
  private openElement(l: number, count: number, keys: readonly Address[], integers: Address): number {
    const { ring, context } = this;
    const { kernel, degree, moduli } = ring;
    const { coefficients, scaleBits } = context.shape;
    const product = kernel.take(4 * degree);
    const residues = kernel.take(4 * count);
    for (const [i, { p }] of moduli.entries()) {
      kernel.words(product, degree).set(expandElement(context, l, p));
      ring.multiply(i, product, product, keys[i]);
      ring.inverse(i, product);
      const from = i * coefficients + l * degree;
      kernel.words(residues, count).set(this.residues.subarray(from, from + count));
      kernel.call.subtract(residues, residues, product, count, p);
      ring.addResidues(i, integers, residues, count);
    }
    return ring.decode(integers, count, scaleBits);
  }

  private combine(operation: 'add' | 'subtract', ciphertext: Uint8Array): void {
    const { kernel, moduli } = this.ring;
    const { coefficients } = this.context.shape;
    kernel.scoped(() => {
      // Validate the residues of all primes before the first one changes the sum.
      const terms = unpackResidues(this.ring, this.context.shape, ciphertext);
      const sum = kernel.take(4 * coefficients);
      for (const [i, { p }] of moduli.entries()) {
        const residues = this.residues.subarray(i * coefficients, (i + 1) * coefficients);
        kernel.words(sum, coefficients).set(residues);
        kernel.call[operation](sum, sum, terms[i], coefficients, p);
        residues.set(kernel.words(sum, coefficients));
      }
    });
  }
}
