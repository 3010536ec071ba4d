/** The preview's randomness. It is fixed, so that the same logs give the same report, and it protects nothing. */
import { createCipheriv } from 'node:crypto';
import { type RandomBytes } from '@secagg/schema';

/** Returns a number below 2^32. Within one stream, it differs for each id, because MurmurHash3's finaliser is a bijection. */
export function drawNumber(id: number, stream: number): number {
  let mixed = id + Math.imul(stream + 1, 0x9e37_79b9);
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85eb_ca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2_ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}

export function createFixedRandom(): RandomBytes {
  const keystream = createCipheriv('aes-128-ctr', new Uint8Array(16), new Uint8Array(16));
  return (length) => new Uint8Array(keystream.update(new Uint8Array(length)));
}
