/** The keyed hash that replaces the ids of requesters, callers and requests before they are stored. */
import { hkdfExpand, hkdfExtract } from '@secagg/crypto/internal/hkdf';
import { createTextHmac } from '@secagg/crypto/internal/text-hmac';

const INFO = new TextEncoder().encode('secagg/v1/requester-id');
const KEY_BYTES = 32;
const HASH_CHARACTERS = 22;
const BASE64URL = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';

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
  const mac = createTextHmac(key);
  return (requester) => truncate(mac(requester, 'base64url'));
}

/** Shortens base64url text to 16 bytes. The 22nd character has only two of their bits, and its other four must be 0. */
function truncate(digest: string): string {
  const last = BASE64URL[BASE64URL.indexOf(digest[HASH_CHARACTERS - 1]) & 0b110000];
  return digest.slice(0, HASH_CHARACTERS - 1) + last;
}
