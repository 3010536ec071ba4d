import { createCipheriv } from 'node:crypto';
import { SecaggError, type SubsetMask } from '@secagg/schema';
import { checkByteList, checkBytes } from '@secagg/schema/internal';
import { domainMessage, lengthPrefixed } from '../transcript/hashing';
import { secretBytes } from '../wipe';
import { padKernel } from '../kernel';
import { checkLength } from '../check-length';

/** The round parameters that every keystream is bound to. */
export interface PadRound {
  /** The name of the cipher suite, for example `pad`. */
  readonly suite: string;
  readonly fleet: string;
  /** The cluster hash in lower-case hexadecimal. */
  readonly cluster: string;
  /** The round number, at least 1. */
  readonly round: number;
  /** The 32-byte hash of the announcement. */
  readonly configHash: Uint8Array;
}

/** Derives the stream keys of one router. */
export interface RouterPad {
  /**
   * Derives the AES key of piece S from its seed, using HKDF-SHA256 (RFC 5869) with an empty salt and
   *
   *     info = lp("secagg/1/pad/keystream") || lp(suite) || lp(fleet) || lp(cluster) || lp(round as 8 bytes big-endian)
   *            || lp(config_hash) || lp(router id) || lp(S as 4 bytes big-endian)
   *
   * lp(x) is the length of x as 4 big-endian bytes, followed by x. Strings are encoded as UTF-8.
   *
   * @param piece The subset mask S.
   * @param seed The secret 32-byte seed k_S.
   * @returns A secret 32-byte key, which the caller must wipe after use.
   * @throws SecaggError `invalid` if the seed is not 32 bytes.
   */
  streamKey(piece: SubsetMask, seed: Uint8Array): Uint8Array;

  /**
   * Derives the keys of several pieces, which is much faster than calling {@link streamKey} for each.
   *
   * @param seeds One seed per piece, in the same order.
   */
  streamKeys(pieces: readonly SubsetMask[], seeds: readonly Uint8Array[]): Uint8Array[];
}

/**
 * Prepares keystream derivation for a round. The part of the context that all routers share is encoded only once.
 *
 * @returns A function that maps a router id to its {@link RouterPad}.
 * @throws SecaggError `invalid` if the config hash is not 32 bytes or the round number is not a positive safe integer.
 */
export function padContext(round: PadRound): (routerId: string) => RouterPad {
  checkLength('config hash', round.configHash, DIGEST_BYTES, 'invalid');
  if (!Number.isSafeInteger(round.round) || round.round < 1)
    throw new SecaggError('invalid', `invalid round number: expected a positive integer, got ${round.round}`);
  const shared = domainMessage('pad/keystream', round.suite, round.fleet, round.cluster, round.round, round.configHash);
  const pieceAndCounter = new Uint8Array(5);
  return (routerId) => {
    const own = lengthPrefixed(routerId, pieceAndCounter.subarray(0, 4));
    const info = new Uint8Array(shared.length + own.length + 1);
    info.set(shared);
    info.set(own, shared.length);
    // HKDF-Expand appends the block counter, and only one block is needed (RFC 5869 section 2.3).
    info[info.length - 1] = 1;
    const streamKeys: RouterPad['streamKeys'] = (pieces, seeds) => {
      const keys = hashSeeds('streamKeys', info, pieces, seeds);
      return seeds.map((_, i) => keys.subarray(DIGEST_BYTES * i, DIGEST_BYTES * (i + 1)));
    };
    const streamKey: RouterPad['streamKey'] = (piece, seed) => {
      checkBytes('seed', seed);
      return streamKeys([piece], [seed])[0];
    };
    return { streamKeys, streamKey };
  };
}

const zeroCounter = new Uint8Array(16);
let zeros = new Uint8Array(0);

/**
 * A sequential keystream: AES-256-CTR over zeros, with an all-zero initial counter block. No nonce is needed, because
 * each key is used for exactly one stream. Callers read it as little-endian 48-bit words, or 16-bit words for the keys
 * of lattice suites.
 */
export class Keystream {
  private readonly cipher;

  /** @param key A 32-byte key from {@link RouterPad.streamKey}. */
  constructor(key: Uint8Array) {
    this.cipher = createCipheriv('aes-256-ctr', key, zeroCounter);
  }

  /** Returns the next `length` bytes. The caller must wipe them after use. */
  next(length: number): Uint8Array {
    if (zeros.length !== length) zeros = new Uint8Array(length);
    return this.cipher.update(zeros);
  }
}

export const SEED_BYTES = 32;
const DIGEST_BYTES = 32;
/** The SHA-256 block size. */
const BLOCK_BYTES = 64;

/**
 * Derives 32 bytes from each piece's seed: either its keystream key or its commitment. Seeds are processed four at a
 * time, and no copy of them remains in kernel memory.
 *
 * @param message The template to hash, with placeholders for the piece and the seed as described in
 * libs/crypto/assembly/pad.ts.
 * @param seeds One seed per piece, in the same order.
 * @param kernel Lets tests select the SIMD or scalar kernel.
 * @returns The 32-byte results, concatenated.
 * @throws SecaggError `invalid` if a seed is missing or is not 32 bytes.
 */
export function hashSeeds(
  what: 'streamKeys' | 'commitments',
  message: Uint8Array,
  pieces: readonly SubsetMask[],
  seeds: readonly Uint8Array[],
  kernel = padKernel(),
): Uint8Array {
  checkByteList('seeds', seeds);
  if (seeds.length !== pieces.length || seeds.some((seed) => seed.length !== SEED_BYTES))
    throw new SecaggError('invalid', `expected one ${SEED_BYTES}-byte seed per piece`);
  const count = 4 * Math.ceil(pieces.length / 4);
  const digests = secretBytes(DIGEST_BYTES * pieces.length);
  kernel.scoped(() => {
    const out = kernel.take(DIGEST_BYTES * count);
    const from = kernel.take(BLOCK_BYTES * count);
    const masks = kernel.take(4 * count);
    // Allocate space for four padded copies of the message.
    const messages = kernel.take(4 * (message.length + 2 * BLOCK_BYTES));
    const secrets = kernel.bytes(from, BLOCK_BYTES * count);
    seeds.forEach((seed, i) => secrets.set(seed, BLOCK_BYTES * i));
    kernel.words(masks, count).set(pieces);
    kernel.bytes(messages, message.length).set(message);
    kernel.call[what](out, from, count, masks, messages, message.length);
    digests.set(kernel.bytes(out, digests.length));
  });
  return digests;
}
