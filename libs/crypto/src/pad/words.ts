import { SecaggError } from '@secagg/schema';
import { checkByteList, checkBytes } from '@secagg/schema/internal/bytes';
import { type Address, type Kernel, padKernel } from '../kernel';
import { Keystream } from './keystream';
import { checkLength } from '../check-length';

/**
 * A vector of words mod 2^b, where 1 <= b <= 48. Each word is stored in 64 bits. Because 2^b divides 2^64, overflow is
 * harmless and a word is reduced to b bits only when it is read. No operation branches on a secret value.
 *
 * On the wire, d words are packed into ceil(d·b/8) bytes. Word i occupies bits [i·b, (i+1)·b) of the string, least
 * significant bit first. Bit k of the string is bit k mod 8, counted from the least significant, of byte floor(k/8).
 * The padding bits after the last word are zero, so every vector has exactly one encoding.
 */
type Words = BigUint64Array;

export const MAX_WORD_BITS = 48;
/**
 * The maximum dimension of a vector. It limits the allocation that an input can trigger to 16.8 million words (134 MB).
 */
const MAX_DIMENSION = 2 ** 24;

/**
 * The number of words that the kernel processes at a time. It is a multiple of 8, so that every block starts on a byte
 * boundary of a packed vector. Each block of a keystream costs one call into OpenSSL, so a block is as large as fits in
 * the processor's second-level cache.
 */
const BLOCK_WORDS = 16_384;
/** How far the kernel may read or write past the end of a vector. */
const MARGIN_BYTES = 16;

// Words are read directly from memory, so fail on a big-endian machine instead of computing wrong results.
if (new Uint8Array(Uint16Array.of(1).buffer)[0] !== 1)
  throw new SecaggError('internal', 'only little-endian machines are supported');

/** @throws SecaggError `invalid` unless the dimension and the word size are integers within their limits. */
function checkShape(dimension: number, bits: number): void {
  if (!Number.isInteger(dimension) || dimension < 1 || dimension > MAX_DIMENSION)
    throw new SecaggError(
      'invalid',
      `invalid vector dimension: expected 1 to ${MAX_DIMENSION} words, got ${dimension}`,
    );
  if (!Number.isInteger(bits) || bits < 1 || bits > MAX_WORD_BITS)
    throw new SecaggError('invalid', `invalid word size: expected 1 to ${MAX_WORD_BITS} bits, got ${bits}`);
}

/** Returns the length in bytes of d packed b-bit words. */
export function packedLength(dimension: number, bits: number): number {
  checkShape(dimension, bits);
  return Math.ceil((dimension * bits) / 8);
}

/**
 * Validates the encoding of a packed vector.
 * @throws SecaggError `malformed` if the length is wrong, or `not_canonical` if a padding bit is set.
 */
export function checkPacked(packed: Uint8Array, dimension: number, bits: number): void {
  checkBytes('packed', packed);
  const length = packedLength(dimension, bits);
  checkLength('packed vector', packed, length, 'malformed');
  const paddingBits = 8 * length - dimension * bits;
  if (packed[length - 1] >>> (8 - paddingBits) !== 0)
    throw new SecaggError('not_canonical', 'the padding bits after the last word must be zero');
}

/**
 * Validates a vector of signed integers.
 * @throws SecaggError `invalid` if the length is wrong or a value does not fit in b bits. The message never includes a
 * value.
 */
export function checkIntegers(values: Float64Array, dimension: number, bits: number): void {
  if (values.length !== dimension)
    throw new SecaggError('invalid', `invalid vector: expected ${dimension} values, got ${values.length}`);
  const limit = 2 ** (bits - 1);
  for (let i = 0; i < values.length; i++) {
    const value = values[i];
    // The negated comparison also rejects NaN. All valid values take the same code path.
    if (!(Math.abs(value) < limit) || Math.floor(value) !== value)
      throw new SecaggError('invalid', `the value at index ${i} is not an integer that fits in ${bits} bits`);
  }
}

/** A block of a vector in kernel memory, with a scratch area (`other`) of the same size. */
interface Block {
  readonly kernel: Kernel;
  readonly words: Address;
  readonly other: Address;
  readonly first: number;
  readonly count: number;
}

/** Copies each block of a vector into kernel memory, calls `work` on it and copies the result back. */
export function forEachBlock(words: Words, work: (block: Block) => void, kernel = padKernel()): void {
  const blockWords = Math.min(BLOCK_WORDS, words.length);
  kernel.scoped(() => {
    const at = kernel.take(8 * blockWords);
    const other = kernel.take(8 * blockWords + MARGIN_BYTES);
    for (let first = 0; first < words.length; first += BLOCK_WORDS) {
      const part = words.subarray(first, first + BLOCK_WORDS);
      const there = kernel.longs(at, part.length);
      there.set(part);
      work({ kernel, words: at, other, first, count: part.length });
      part.set(there);
    }
  });
}

/** Adds a packed vector that has passed {@link checkPacked}. */
const addPackedWords = (sums: Words, packed: Uint8Array, bits: number): void =>
  forEachBlock(sums, ({ kernel, words, other, first, count }) => {
    const from = (first * bits) / 8;
    const part = packed.subarray(from, from + Math.ceil((count * bits) / 8));
    kernel.bytes(other, part.length).set(part);
    kernel.call.addWords(words, other, count, bits);
  });

/**
 * Adds integers to the sums.
 * @param integers Values of magnitude below 2^53. They may be secret.
 */
const addIntegers = (sums: Words, integers: Float64Array): void =>
  forEachBlock(sums, ({ kernel, words, other, first, count }) => {
    kernel.doubles(other, count).set(integers.subarray(first, first + count));
    kernel.call.addIntegers(words, other, count);
  });

function packWords(vector: Words, bits: number): Uint8Array {
  const packed = new Uint8Array(packedLength(vector.length, bits));
  forEachBlock(vector, ({ kernel, words, other, first, count }) => {
    kernel.call.packWords(other, words, count, bits);
    packed.set(kernel.bytes(other, Math.ceil((count * bits) / 8)), (first * bits) / 8);
  });
  return packed;
}

/** Reads the words as integers in [0, 2^b) or in [-2^(b-1), 2^(b-1)). */
function readWords(vector: Words, bits: number, range: 'unsigned' | 'signed'): Float64Array {
  const values = new Float64Array(vector.length);
  forEachBlock(vector, ({ kernel, words, other, first, count }) => {
    kernel.call.readWords(other, words, count, bits, range === 'signed');
    values.set(kernel.doubles(other, count), first);
  });
  return values;
}

/**
 * Packs words into bytes (docs/design/protocol.md, "Packed vectors").
 *
 * @param words d integers in [0, 2^b).
 * @param bits The word size b, from 1 to 48.
 * @returns ceil(d·b/8) bytes.
 * @throws SecaggError `invalid` if a value is out of range.
 */
export function pack(words: Float64Array, bits: number): Uint8Array {
  checkShape(words.length, bits);
  const limit = 2 ** bits;
  for (let i = 0; i < words.length; i++) {
    const word = words[i];
    if (!(word >= 0 && word < limit && Math.floor(word) === word))
      throw new SecaggError('invalid', `the word at index ${i} is not an unsigned ${bits}-bit integer`);
  }
  const vector = new BigUint64Array(words.length);
  addIntegers(vector, words);
  const packed = packWords(vector, bits);
  vector.fill(0n);
  return packed;
}

/**
 * Unpacks words. This is the inverse of {@link pack}.
 *
 * @returns d integers in [0, 2^b).
 * @throws SecaggError `malformed` if the length is wrong, or `not_canonical` if a padding bit is set.
 */
export function unpack(packed: Uint8Array, bits: number, dimension: number): Float64Array {
  checkPacked(packed, dimension, bits);
  const vector = new BigUint64Array(dimension);
  addPackedWords(vector, packed, bits);
  const words = readWords(vector, bits, 'unsigned');
  vector.fill(0n);
  return words;
}

/** The number of keystreams generated per batch. Each one uses a few hundred bytes of cipher state. */
const STREAMS_PER_BATCH = 64;

/**
 * A running sum of vectors of d words mod 2^b. A committee member uses it for keystreams, and a router for its
 * plaintext plus keystreams. It uses 8 bytes per word however many vectors are added.
 * Its control flow depends only on d, b and the number of additions, and never on a value.
 */
export class WordSum {
  private readonly sums: Words;

  /**
   * Creates a zero vector.
   *
   * @param dimension The number of words d, from 1 to 2^24.
   * @param bits The word size b, from 1 to 48.
   * @param streamLimbs The number of 16-bit keystream limbs per word: 3, or 1 for words of up to 16 bits.
   * @throws SecaggError `invalid` if an argument is out of range.
   */
  constructor(
    readonly dimension: number,
    readonly bits: number,
    private readonly streamLimbs: 1 | 3 = 3,
  ) {
    checkShape(dimension, bits);
    this.sums = new BigUint64Array(dimension);
  }

  /**
   * Adds a packed vector. If the vector is rejected, the sum is unchanged.
   *
   * @throws SecaggError `malformed` or `not_canonical` if the bytes are not a valid encoding of d b-bit words.
   */
  addPacked(packed: Uint8Array): void {
    checkPacked(packed, this.dimension, this.bits);
    addPackedWords(this.sums, packed, this.bits);
  }

  /**
   * Adds the keystream generated from a key.
   *
   * @param key A 32-byte key from `RouterPad.streamKey`. The caller must wipe it.
   */
  addKeystream(key: Uint8Array): void {
    checkBytes('key', key);
    this.addKeystreams([key]);
  }

  /** Adds the keystreams of several keys, which is faster than adding them one at a time. */
  addKeystreams(keys: readonly Uint8Array[]): void {
    checkByteList('keys', keys);
    const bytes = 2 * this.streamLimbs;
    for (let next = 0; next < keys.length; next += STREAMS_PER_BATCH) {
      const streams = keys.slice(next, next + STREAMS_PER_BATCH).map((key) => new Keystream(key));
      forEachBlock(this.sums, ({ kernel, words, other, count }) => {
        const there = kernel.bytes(other, bytes * count);
        for (const stream of streams) {
          const part = stream.next(bytes * count);
          there.set(part);
          part.fill(0);
          kernel.call.addWords(words, other, count, 8 * bytes);
        }
      });
    }
  }

  /**
   * Adds signed integers mod 2^b.
   *
   * @param values d integers of magnitude below 2^(b-1).
   * @throws SecaggError `invalid` if the length is wrong or a value is out of range. The message never includes a
   * value.
   */
  addIntegers(values: Float64Array): void {
    checkIntegers(values, this.dimension, this.bits);
    addIntegers(this.sums, values);
  }

  /**
   * Subtracts another sum, without modifying it.
   *
   * @throws SecaggError `invalid` if the dimensions or word sizes differ.
   */
  subtract(other: WordSum): void {
    if (other.dimension !== this.dimension || other.bits !== this.bits)
      throw new SecaggError('invalid', 'cannot subtract sums with different dimensions or word sizes');
    forEachBlock(this.sums, ({ kernel, words, other: subtrahend, first, count }) => {
      kernel.longs(subtrahend, count).set(other.sums.subarray(first, first + count));
      kernel.call.subtractWords(words, subtrahend, count);
    });
  }

  /** Subtracts a packed vector. Throws the same errors as {@link addPacked}. */
  subtractPacked(packed: Uint8Array): void {
    const other = new WordSum(this.dimension, this.bits);
    other.addPacked(packed);
    this.subtract(other);
  }

  /** Returns the sum mod 2^b as a packed vector. */
  toPacked(): Uint8Array {
    return packWords(this.sums, this.bits);
  }

  /** Returns the sum as d signed integers in [-2^(b-1), 2^(b-1)). */
  toSigned(): Float64Array {
    return readWords(this.sums, this.bits, 'signed');
  }

  /** Overwrites the sum with zeros. */
  wipe(): void {
    this.sums.fill(0n);
  }
}
