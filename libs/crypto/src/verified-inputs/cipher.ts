/** Adds and opens ciphertexts with proofs (docs/verified-inputs.md, "Answering and opening"). */
import { SecaggError } from '@secagg/schema';
import { type Address } from '../kernel';
import { pack } from '../pad/words';
import { type CiphertextSum, type KeystreamSum, type VectorCipher } from '../suites/vector-cipher';
import { type Field, WORD, WORD_BYTES } from './field';
import { computeValues } from './shape';
import { type Statement } from './statement';

/** A running sum of packed vectors modulo p. */
class FieldSum implements CiphertextSum {
  private readonly packed: Uint8Array;

  constructor(
    protected readonly field: Field,
    private readonly length: number,
  ) {
    this.packed = new Uint8Array(WORD_BYTES * length);
  }

  addPacked(packed: Uint8Array): void {
    this.add(() => this.field.unpack(packed, this.length), 1);
  }

  subtractPacked(packed: Uint8Array): void {
    this.add(() => this.field.unpack(packed, this.length), -1);
  }

  toPacked(): Uint8Array {
    return this.packed.slice();
  }

  wipe(): void {
    this.packed.fill(0);
  }

  protected add(computeWords: () => Address, sign: 1 | -1): void {
    const { field, length } = this;
    field.scoped(() => {
      const sum = field.unpack(this.packed, length);
      field.call.addMultiples(sum, computeWords(), length, sign);
      const packed = field.pack(sum, length);
      this.packed.set(packed);
      packed.fill(0);
    });
  }
}

/** A sum of keystreams, reduced to the d words that mask the vector. The masks of single digits are never revealed. */
class OutputMaskSum extends FieldSum implements KeystreamSum {
  constructor(
    field: Field,
    private readonly statement: Statement,
  ) {
    super(field, statement.dimension);
  }

  addKeystreams(keys: readonly Uint8Array[]): void {
    const { field, statement } = this;
    this.add(() => computeOutputs(field, statement, field.sumStreams(keys, statement.digitCount), 0), 1);
  }
}

/** Maps digits to the d words of the vector. See {@link computeValues} for `constant`. */
function computeOutputs(field: Field, statement: Statement, digits: Address, constant: number): Address {
  const values = computeValues(field, statement, digits, constant);
  const vector = field.words(statement.dimension);
  statement.outputs.forEach((terms, coordinate) => {
    for (const [value, coefficient] of terms)
      field.call.addMultiples(vector + WORD * coordinate, values + WORD * value, 1, coefficient);
  });
  return vector;
}

/**
 * @param length The number of words in a ciphertext, including its verifier shares.
 * @param bits The word size of the opened sum.
 */
export function fieldCipher(
  field: Field,
  statement: Statement,
  length: number,
  bits: number,
): VectorCipher<KeystreamSum> {
  const { dimension } = statement;
  return {
    keyDimension: dimension,
    keyBits: 8 * WORD_BYTES,
    ciphertextBytes: WORD_BYTES * length,
    newSum: () => new FieldSum(field, length),
    newKeystreamSum: () => new OutputMaskSum(field, statement),
    encrypt: () => {
      throw new SecaggError('unsupported_suite', 'a round with verified inputs accepts only ciphertexts with a proof');
    },
    check: (ciphertext) => void field.scoped(() => field.unpack(ciphertext, length)),
    open: (sum, keystreams, contributions) =>
      field.scoped(() => {
        const vector = computeOutputs(field, statement, field.unpack(sum.toPacked(), length), contributions);
        field.call.addMultiples(vector, field.unpack(keystreams.toPacked(), dimension), dimension, -1);
        const range = 2 ** bits;
        return pack(
          field.toIntegers(vector, dimension).map((value) => ((value % range) + range) % range),
          bits,
        );
      }),
  };
}
