/** Adds and opens ciphertexts with proofs (docs/design/verified-inputs.md, "Answering and opening"). */
import { SecaggError } from '@secagg/schema';
import { checkByteList } from '@secagg/schema/internal';
import { type Address } from '../kernel';
import { pack } from '../pad/words';
import { type CiphertextSum, type KeystreamSum, type VectorCipher } from '../suites/vector-cipher';
import { type Field, WORD_BYTES } from './field';
import { computeValues, type Shape } from './shape';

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
      if (sign === 1) field.call.addFieldWords(sum, computeWords(), length);
      else field.call.addMultiples(sum, computeWords(), length, sign);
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
    private readonly shape: Shape,
  ) {
    super(field, shape.statement.outputs.length);
  }

  addKeystreams(keys: readonly Uint8Array[]): void {
    checkByteList('keys', keys);
    const { field, shape } = this;
    this.add(() => computeOutputs(field, shape, field.sumStreams(keys, shape.statement.digitCount), 0), 1);
  }
}

/** Maps digits to the d words of the vector. See {@link computeValues} for `constant`. */
function computeOutputs(field: Field, { statement, outputMatrix }: Shape, digits: Address, constant: number): Address {
  return field.applyMatrix(
    outputMatrix,
    statement.outputs.length,
    computeValues(field, statement, digits, constant),
    1,
  );
}

/**
 * @param length The number of words in a ciphertext, including its verifier shares.
 * @param bits The word size of the opened sum.
 */
export function fieldCipher(field: Field, shape: Shape, length: number, bits: number): VectorCipher<KeystreamSum> {
  const dimension = shape.statement.outputs.length;
  return {
    keyDimension: dimension,
    keyBits: 8 * WORD_BYTES,
    ciphertextBytes: WORD_BYTES * length,
    newSum: () => new FieldSum(field, length),
    newKeystreamSum: () => new OutputMaskSum(field, shape),
    encrypt: () => {
      throw new SecaggError('unsupported_suite', 'a round with verified inputs accepts only ciphertexts with a proof');
    },
    check: (ciphertext) => void field.scoped(() => field.unpack(ciphertext, length)),
    open: (sum, keystreams, contributions) =>
      field.scoped(() => {
        const vector = computeOutputs(field, shape, field.unpack(sum.toPacked(), length), contributions);
        field.call.addMultiples(vector, field.unpack(keystreams.toPacked(), dimension), dimension, -1);
        const range = 2 ** bits;
        return pack(
          field.toIntegers(vector, dimension).map((value) => ((value % range) + range) % range),
          bits,
        );
      }),
  };
}
