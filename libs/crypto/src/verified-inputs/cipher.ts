/**
 * Adds and opens ciphertexts with proofs (docs/design/verified-inputs.md, "Answering and opening").
 *
 * A word is a residue modulo the prime p, and is packed in 6 bytes (docs/design/verified-inputs.md, "Fields").
 * A ciphertext consists of these words, in order (docs/design/verified-inputs.md, "The query"):
 *
 * 1. The N base-16 digits of the router's secret, masked with keystreams.
 * 2. The rest of the proof, which is also masked.
 * 3. The verifier shares of all pieces.
 *
 * Opening needs only the digits. The output map converts them to the d words of the contributed vector
 * (docs/design/verified-inputs.md, "The statement"). Apart from its constants, that map is linear, so it can be
 * applied separately to the sum of the ciphertexts and to the sum of the keystreams.
 */
import { SecaggError } from '@secagg/schema';
import { checkByteList } from '@secagg/schema/internal/bytes';
import { type Address } from '../kernel';
import { pack } from '../pad/words';
import { type CiphertextSum, type KeystreamSum, type VectorCipher } from '../suites/vector-cipher';
import { type Field, WORD_BYTES } from './field';
import { computeValues, type Shape } from './shape';

/** The coefficients with which a vector enters a sum. */
const ADD = 1;
const SUBTRACT = -1;
/** The constants of the output map apply once to each ciphertext, and never to a keystream. */
const NO_CIPHERTEXTS = 0;
/** Each entry of the vector is one word, whereas an element of the extension field would occupy three lanes. */
const WORD_LANES = 1;
const BITS_PER_BYTE = 8;

/** A running sum of packed vectors modulo p. */
class FieldSum implements CiphertextSum {
  private readonly packed: Uint8Array;

  constructor(
    protected readonly field: Field,
    private readonly wordCount: number,
  ) {
    this.packed = new Uint8Array(WORD_BYTES * wordCount);
  }

  addPacked(packed: Uint8Array): void {
    this.accumulate(() => this.field.unpack(packed, this.wordCount), ADD);
  }

  subtractPacked(packed: Uint8Array): void {
    this.accumulate(() => this.field.unpack(packed, this.wordCount), SUBTRACT);
  }

  toPacked(): Uint8Array {
    return this.packed.slice();
  }

  wipe(): void {
    this.packed.fill(0);
  }

  /**
   * Adds a vector to the sum, or subtracts it. If `computeWords` throws, the sum is unchanged.
   * @param computeWords Writes the vector to the kernel's memory. It is a callback because it must run inside
   * `field.scoped`, which wipes that memory afterwards.
   */
  protected accumulate(computeWords: () => Address, sign: typeof ADD | typeof SUBTRACT): void {
    const { field, wordCount } = this;
    field.scoped(() => {
      const sum = field.unpack(this.packed, wordCount);
      if (sign === ADD) field.call.addFieldWords(sum, computeWords(), wordCount);
      else field.call.addMultiples(sum, computeWords(), wordCount, sign);
      const packed = field.pack(sum, wordCount);
      this.packed.set(packed);
      packed.fill(0);
    });
  }
}

/**
 * A sum of keystreams, reduced to the d words that mask the vector. The first N words of a keystream mask the digits.
 * The sum stores only their image under the output map, so a member never reveals the masks of single digits.
 */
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
    this.accumulate(
      () => applyOutputMap(field, shape, field.sumStreams(keys, shape.statement.digitCount), NO_CIPHERTEXTS),
      ADD,
    );
  }
}

/**
 * Maps N digits to the d words of the vector.
 * @param digits The address of the digits. Any words that follow them are ignored.
 * @param ciphertextCount The number of ciphertexts that the digits are the sum of. The constants of the map are added
 * this many times.
 */
function applyOutputMap(
  field: Field,
  { statement, outputMatrix }: Shape,
  digits: Address,
  ciphertextCount: number,
): Address {
  return field.applyMatrix(
    outputMatrix,
    statement.outputs.length,
    computeValues(field, statement, digits, ciphertextCount),
    WORD_LANES,
  );
}

/**
 * Creates the cipher of a round with verified inputs. It cannot encrypt, because only the prover creates ciphertexts.
 * @param ciphertextWords The number of words in a ciphertext, including its verifier shares.
 * @param openedBits The word size of the opened sum, which is the layout's `word_bits`.
 */
export function createFieldCipher(
  field: Field,
  shape: Shape,
  ciphertextWords: number,
  openedBits: number,
): VectorCipher<KeystreamSum> {
  const dimension = shape.statement.outputs.length;
  return {
    keyDimension: dimension,
    keyBits: BITS_PER_BYTE * WORD_BYTES,
    ciphertextBytes: WORD_BYTES * ciphertextWords,
    newSum: () => new FieldSum(field, ciphertextWords),
    newKeystreamSum: () => new OutputMaskSum(field, shape),
    encrypt: () => {
      throw new SecaggError('unsupported_suite', 'a round with verified inputs accepts only ciphertexts with a proof');
    },
    // Unpacking throws if the length is wrong, or if a word is not below p.
    check: (ciphertext) => void field.scoped(() => field.unpack(ciphertext, ciphertextWords)),
    open: (sum, keystreams, contributions) =>
      field.scoped(() => {
        const vector = applyOutputMap(field, shape, field.unpack(sum.toPacked(), ciphertextWords), contributions);
        // Remove the masks in place.
        field.call.addMultiples(vector, field.unpack(keystreams.toPacked(), dimension), dimension, SUBTRACT);
        // `toIntegers` reads words above p/2 as negative. Reduce each integer to its non-negative residue for packing.
        const wordModulus = 2 ** openedBits;
        return pack(
          field.toIntegers(vector, dimension).map((value) => ((value % wordModulus) + wordModulus) % wordModulus),
          openedBits,
        );
      }),
  };
}
