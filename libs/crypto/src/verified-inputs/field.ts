/**
 * Vectors over the proof system's field, in the memory of the WebAssembly kernel (libs/crypto/assembly/proof.ts). A
 * word is a residue modulo p. An element belongs to the cubic extension field and consists of three words.
 *
 * Functions that return an address allocate it, so call them inside `scoped`.
 */
import { SecaggError } from '@secagg/schema';
import { drawBytes } from '@secagg/schema/internal/bytes';
import { type Address, type Kernel, padKernel } from '../kernel';
import { Keystream } from '../pad/keystream';
import { checkLength } from '../check-length';

export const MODULUS = 2 ** 48 - 2 ** 20 + 1;
/** The size of a word on the wire. */
export const WORD_BYTES = 6;
/** The sizes of a word and of an element in kernel memory. */
export const WORD = 8;
export const ELEMENT = 3 * WORD;

/** A sparse matrix. Each entry is three consecutive numbers: its row, its column and its coefficient. */
export type SparseMatrix = Float64Array;

interface FieldOperations {
  readFieldWords(out: Address, bytes: Address, count: number): number;
  writeFieldWords(bytes: Address, words: Address, count: number): void;
  toFieldWords(data: Address, count: number): void;
  fromFieldWords(data: Address, count: number): void;
  addFieldWords(sums: Address, words: Address, count: number): void;
  addMultiples(sums: Address, words: Address, count: number, coefficient: number): void;
  addMatrixProduct(sums: Address, entries: Address, count: number, vector: Address, lanes: 1 | 3): void;
  combineDigits(out: Address, digits: Address, count: number, width: number, topWeight: number): void;
  addInnerProduct(sum: Address, words: Address, weights: Address, count: number): void;
  scaleElements(out: Address, elements: Address, count: number, multiplier: Address): void;
  writePowers(out: Address, base: Address, count: number): void;
  expandWeights(out: Address, weights: Address, count: number): void;
  evaluatePolynomial(data: Address, points: number, lanes: 1 | 3): void;
  interpolatePolynomial(data: Address, points: number, lanes: 1 | 3): void;
  extendPolynomial(out: Address, values: Address, from: number, to: number, lanes: 1 | 3): void;
  sumDigitChecks(
    sums: Address,
    polynomials: Address,
    weights: Address,
    count: number,
    from: number,
    to: number,
    lanes: 1 | 3,
    scratch: Address,
  ): void;
  addWordSquares(sums: Address, words: Address, count: number): void;
}

/** The kernel reads and writes up to this many bytes past the last packed word. */
const MARGIN_BYTES = 4;
/** For each point, the digit checks need four arrays with two elements each. */
const SCRATCH_ELEMENTS = 8;

/** The numbers of points before and after a polynomial is extended, and the number of words in each value. */
export interface Extension {
  readonly from: number;
  readonly to: number;
  readonly lanes: 1 | 3;
}

export class Field {
  readonly call: FieldOperations;

  constructor(private readonly kernel: Kernel = padKernel()) {
    this.call = kernel.call as unknown as FieldOperations;
  }

  /** Runs `work`, and then wipes and frees everything that it allocated. */
  scoped<T>(work: () => T): T {
    return this.kernel.scoped(work);
  }

  /** Allocates zero words. */
  words(count: number): Address {
    return this.kernel.take(WORD * count);
  }

  /** Allocates zero elements. */
  elements(count: number): Address {
    return this.kernel.take(ELEMENT * count);
  }

  /** Stores integers of magnitude below p as words. */
  fromIntegers(integers: ArrayLike<number>, out = this.words(integers.length)): Address {
    this.kernel.doubles(out, integers.length).set(integers);
    this.call.toFieldWords(out, integers.length);
    return out;
  }

  /** Returns the integers closest to zero that the words represent, and overwrites the words. */
  toIntegers(words: Address, count: number): Float64Array {
    this.call.fromFieldWords(words, count);
    return this.kernel.doubles(words, count).slice();
  }

  /**
   * Decodes exactly `count` packed words.
   * @throws SecaggError `malformed` if the length is wrong, or `not_canonical` if a word is p or more.
   */
  unpack(packed: Uint8Array, count: number): Address {
    checkLength('field vector', packed, WORD_BYTES * count, 'malformed');
    const out = this.words(count);
    if (this.read(out, packed) < count) throw new SecaggError('not_canonical', 'a word is not below the field modulus');
    return out;
  }

  pack(words: Address, count: number): Uint8Array {
    return this.scoped(() => {
      const bytes = this.kernel.take(WORD_BYTES * count + MARGIN_BYTES);
      this.call.writeFieldWords(bytes, words, count);
      return this.kernel.bytes(bytes, WORD_BYTES * count).slice();
    });
  }

  /** Writes uniform words by rejection sampling, and wipes the bytes that `source` returns. */
  sample(out: Address, count: number, source: (length: number) => Uint8Array): void {
    for (let written = 0; written < count;) {
      const bytes = drawBytes(source, WORD_BYTES * (count - written));
      written += this.read(out + WORD * written, bytes);
      bytes.fill(0);
    }
  }

  /** Writes the first words of the keystream of a 32-byte key. */
  readStream(out: Address, count: number, key: Uint8Array): void {
    const stream = new Keystream(key);
    this.sample(out, count, (length) => stream.next(length));
  }

  /** Returns the sum of the first `count` words of several keystreams. */
  sumStreams(keys: readonly Uint8Array[], count: number): Address {
    const sum = this.words(count);
    const stream = this.words(count);
    for (const key of keys) {
      this.readStream(stream, count, key);
      this.call.addFieldWords(sum, stream, count);
    }
    return sum;
  }

  /** Returns the elements 1, base, .., base^(count - 1). */
  powers(base: Address, count: number): Address {
    const out = this.elements(count);
    this.call.writePowers(out, base, count);
    return out;
  }

  /** Returns the products of `count` elements with one element. */
  multiply(elements: Address, multiplier: Address, count = 1): Address {
    const out = this.elements(count);
    this.call.scaleElements(out, elements, count, multiplier);
    return out;
  }

  /** Returns the product of a matrix with `rows` rows and a vector of words (1 lane) or elements (3 lanes). */
  applyMatrix(matrix: SparseMatrix, rows: number, vector: Address, lanes: 1 | 3): Address {
    const out = this.words(lanes * rows);
    this.scoped(() => {
      const entries = this.words(matrix.length);
      this.kernel.doubles(entries, matrix.length).set(matrix);
      this.call.addMatrixProduct(out, entries, matrix.length / 3, vector, lanes);
    });
    return out;
  }

  /**
   * Returns the weights that give a polynomial's value at `point` from its values at the roots of unity of order
   * `points`. These Lagrange coefficients are the inverse transform of the powers of the point.
   */
  lagrange(point: Address, points: number): Address {
    const weights = this.powers(point, points);
    this.call.interpolatePolynomial(weights, points, 3);
    return weights;
  }

  /** Returns the values of a polynomial at `to` roots of unity, given its values at `from` roots of unity. */
  extend(values: Address, from: number, to: number, lanes: 1 | 3): Address {
    const out = this.words(lanes * to);
    this.call.extendPolynomial(out, values, from, to, lanes);
    return out;
  }

  /**
   * Returns the weighted sum of the digit checks g(f_i) of `count` polynomials, as elements at `to` roots of unity.
   * @param polynomials The values of each polynomial at `from` roots of unity: words (1 lane) or elements (3 lanes).
   */
  sumDigitChecks(polynomials: Address, weights: Address, count: number, { from, to, lanes }: Extension): Address {
    const sums = this.elements(to);
    this.scoped(() =>
      this.call.sumDigitChecks(
        sums,
        polynomials,
        weights,
        count,
        from,
        to,
        lanes,
        this.elements(SCRATCH_ELEMENTS * to),
      ),
    );
    return sums;
  }

  /** Adds weight · (element i)^2 to element i of `sums`. */
  addSquares(sums: Address, elements: Address, count: number, weight: Address): void {
    this.scoped(() => {
      const products = this.multiply(elements, weight, count);
      for (let offset = 0; offset < ELEMENT * count; offset += ELEMENT)
        this.call.scaleElements(products + offset, products + offset, 1, elements + offset);
      this.call.addFieldWords(sums, products, 3 * count);
    });
  }

  private read(out: Address, packed: Uint8Array): number {
    return this.scoped(() => {
      const bytes = this.kernel.take(packed.length + MARGIN_BYTES);
      this.kernel.bytes(bytes, packed.length).set(packed);
      return this.call.readFieldWords(out, bytes, packed.length / WORD_BYTES);
    });
  }
}
