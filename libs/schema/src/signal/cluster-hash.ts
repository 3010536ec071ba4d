import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import { type ClusterHash } from '../ids';
import { SecaggError } from '../problems';

const MAX_BYTES = 4096;

/** Prefixes a string's UTF-8 bytes with their 4-byte big-endian length, which makes concatenation unambiguous. */
function framed(text: string, path: string): Uint8Array {
  if (typeof text !== 'string')
    throw new SecaggError('invalid', `invalid ${path}: expected a string, got ${typeof text}`, { path });
  if (text.length === 0 || text.length > MAX_BYTES)
    throw new SecaggError('invalid', `${path} is empty or too long`, { path });
  // Every lone surrogate encodes as U+FFFD, so two different ids could otherwise have the same hash.
  if (/\p{Cs}/u.test(text)) throw new SecaggError('invalid', `${path} is not well-formed Unicode`, { path });
  const bytes = utf8ToBytes(text);
  const frame = new Uint8Array(4 + bytes.length);
  new DataView(frame.buffer).setUint32(0, bytes.length);
  frame.set(bytes, 4);
  return frame;
}

/**
 * Computes a cluster's public name: SHA-256(frame(domain) | frame(id) | frame(salt)), as 64 lower-case hexadecimal
 * characters. frame(x) is the 4-byte big-endian UTF-8 length of x followed by its bytes, so the boundary between id and
 * salt is unambiguous. The domain is `secagg/v1/cluster-hash`.
 *
 * The hash hides a guessable id only while the salt stays secret. Use at least 16 random bytes in text form, and the
 * same salt for the whole cluster.
 * @throws `invalid` unless `id` and `salt` are well-formed Unicode of 1 to 4096 UTF-16 code units.
 */
export function createClusterHash(id: string, salt: string): ClusterHash {
  const hash = sha256
    .create()
    .update(framed('secagg/v1/cluster-hash', 'domain'))
    .update(framed(id, 'id'))
    .update(framed(salt, 'salt'));
  return bytesToHex(hash.digest()) as ClusterHash;
}
