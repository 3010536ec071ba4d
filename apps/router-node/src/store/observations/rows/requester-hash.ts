/** The keyed hash that replaces the ids of requesters, callers and requests before they are stored. */
import { createHmac } from 'node:crypto';
import { hkdfExpand, hkdfExtract } from '@secagg/crypto/internal';

const INFO = new TextEncoder().encode('secagg/v1/requester-id');
const KEY_BYTES = 32;
const HASH_BYTES = 16;

/** @returns 22 base64url characters, which are deterministic for a given id and key */
export type RequesterHash = (requester: string) => string;

/**
 * Derives the hash from the identity key, which is stored separately, so that a copy of the database is not enough to
 * guess ids. Requests that were waiting when the key was rotated count as coming from different requesters.
 *
 * The hash is the first 16 bytes of HMAC-SHA256(key, id).
 */
export function requesterHash(identityKey: Uint8Array): RequesterHash {
  const key = hkdfExpand(hkdfExtract(new Uint8Array(0), identityKey), INFO, KEY_BYTES);
  return (requester) => createHmac('sha256', key).update(requester).digest().toString('base64url', 0, HASH_BYTES);
}
