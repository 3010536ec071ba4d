/**
 * The source of the trial's coins, of exploration and of ranking ids. It is cryptographic, because callers must not
 * predict it.
 */
import { randomFillSync } from 'node:crypto';

// Fetching the bytes in blocks is much faster.
const block = Buffer.alloc(8192);
let used = block.length;

/** Returns the offset of `length` unused bytes in the block. */
function take(length: number): number {
  if (used + length > block.length) {
    randomFillSync(block);
    used = 0;
  }
  used += length;
  return used - length;
}

/** Returns a uniform number in [0, 1) with 52 random bits. */
export function drawUniform(): number {
  const at = take(8);
  return (block.readUInt32LE(at) * 2 ** 20 + (block.readUInt32LE(at + 4) >>> 12)) / 2 ** 52;
}

/** Returns `length` random bytes in base64url. */
export function drawId(length: number): string {
  const at = take(length);
  return block.toString('base64url', at, at + length);
}
