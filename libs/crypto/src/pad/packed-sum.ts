import { checkBytes } from '@secagg/schema/internal/bytes';
import { padKernel } from '../kernel';
import { type CiphertextSum } from '../suites/vector-cipher';
import { checkPacked, packedLength, WordSum } from './words';

/**
 * The number of 64-word periods that the kernel processes at a time. A period of b-bit words fills exactly b 64-bit
 * limbs, so no word spans two blocks.
 */
const BLOCK_PERIODS = 32;

/** Returns one period of a packed vector in which only the top bit of each word is set. */
function createTopBits(bits: number): Uint8Array {
  const mask = new Uint8Array(8 * bits);
  for (let bit = bits - 1; bit < 64 * bits; bit += bits) mask[bit >> 3] |= 1 << (bit & 7);
  return mask;
}

/**
 * A running sum of packed vectors of d words mod 2^b that stays in the packed encoding. It adds 64 bits at a time
 * without unpacking the words, so it is faster and smaller than a {@link WordSum}.
 */
export class PackedSum implements CiphertextSum {
  private readonly packed: Uint8Array;
  private readonly topBits: Uint8Array;

  /** @throws SecaggError `invalid` if the dimension or word size is out of range. */
  constructor(
    private readonly dimension: number,
    private readonly bits: number,
  ) {
    this.packed = new Uint8Array(packedLength(dimension, bits));
    this.topBits = createTopBits(bits);
  }

  addPacked(addend: Uint8Array): void {
    checkBytes('addend', addend);
    const { packed, topBits, bits } = this;
    checkPacked(addend, this.dimension, bits);
    const periodBytes = topBits.length;
    const blockBytes = periodBytes * Math.min(BLOCK_PERIODS, Math.ceil(packed.length / periodBytes));
    const kernel = padKernel();
    kernel.scoped(() => {
      const [sumAt, addendAt, maskAt] = [blockBytes, blockBytes, periodBytes].map((bytes) => kernel.take(bytes));
      const [sumBlock, addendBlock] = [sumAt, addendAt].map((at) => kernel.bytes(at, blockBytes));
      kernel.bytes(maskAt, periodBytes).set(topBits);
      for (let from = 0; from < packed.length; from += blockBytes) {
        const part = packed.subarray(from, from + blockBytes);
        sumBlock.set(part);
        addendBlock.set(addend.subarray(from, from + blockBytes));
        // The last block may end in leftover bytes. They cannot affect the result, because carries only move upwards.
        kernel.call.addPacked(sumAt, addendAt, blockBytes, maskAt, periodBytes);
        part.set(sumBlock.subarray(0, part.length));
      }
    });
  }

  subtractPacked(subtrahend: Uint8Array): void {
    checkBytes('subtrahend', subtrahend);
    const negated = new WordSum(this.dimension, this.bits);
    negated.subtractPacked(subtrahend);
    this.addPacked(negated.toPacked());
  }

  toPacked(): Uint8Array {
    return this.packed.slice();
  }

  wipe(): void {
    this.packed.fill(0);
  }
}
