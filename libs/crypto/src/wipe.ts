import { createPrivateKey, type KeyObject } from 'node:crypto';
import { checkBytes, createTypeError } from '@secagg/schema/internal/bytes';

/**
 * Handling of secrets in memory. V8 stores small typed arrays on its heap, and copies them whenever it moves them or
 * their `buffer` is accessed. Those copies are never cleared. Secrets that must be erasable are therefore allocated
 * outside the heap and wiped in place.
 */

/** Allocates zeroed memory for a secret, outside the V8 heap so that it is never moved. */
export const secretBytes = (length: number): Uint8Array => new Uint8Array(new ArrayBuffer(length));

/** Copies a secret into memory allocated by {@link secretBytes}. */
export function copySecret(secret: Uint8Array): Uint8Array {
  checkBytes('secret', secret);
  const copy = secretBytes(secret.length);
  copy.set(secret);
  return copy;
}

/**
 * Overwrites secrets with zeros. Call it as soon as they are no longer needed. Undefined arguments are skipped.
 *
 * Only the given memory is wiped. This does not reach strings, copies made by the runtime, or node:crypto key objects,
 * which OpenSSL wipes on garbage collection.
 * @throws SecaggError `invalid` for a value that cannot be wiped, such as a string.
 */
export function wipe(...arrays: readonly (Uint8Array | Float64Array | undefined)[]): void {
  for (const array of arrays) {
    if (ArrayBuffer.isView(array)) array.fill(0);
    else if (array !== undefined && array !== null) throw createTypeError('arrays', 'typed arrays', array);
  }
}

/** The PKCS#8 header (RFC 8410) that precedes the 32-byte secret. */
const PREFIX = {
  X25519: Uint8Array.of(0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x6e, 4, 0x22, 4, 0x20),
  Ed25519: Uint8Array.of(0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20),
};

/**
 * Imports a secret key that must be erasable. The key object is the only copy made, and OpenSSL wipes it on garbage
 * collection. This is ten times slower than importing a JWK, whose base64 text would remain in memory.
 *
 * @param secret The 32-byte secret key.
 */
export function secretKeyObject(curve: keyof typeof PREFIX, secret: Uint8Array): KeyObject {
  const prefix = PREFIX[curve];
  const der = secretBytes(prefix.length + secret.length);
  der.set(prefix);
  der.set(secret, prefix.length);
  try {
    return createPrivateKey({ key: Buffer.from(der.buffer), format: 'der', type: 'pkcs8' });
  } finally {
    wipe(der);
  }
}

/** Encodes bytes as base64url without making an intermediate copy. */
export const base64url = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64url');
