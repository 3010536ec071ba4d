import { createPublicKey, diffieHellman, type KeyObject } from 'node:crypto';
import { preferLibsodium, type Libsodium } from '../libsodium';
import { base64url, secretBytes, secretKeyObject, wipe } from '../wipe';
import { checkLength } from '../check-length';

/**
 * The length of an X25519 (RFC 7748) key. This file uses native libsodium if it is available, and OpenSSL otherwise.
 */
export const x25519Length = 32;

/** An imported X25519 secret key. */
export interface X25519Secret {
  readonly publicKey: Uint8Array;
  /**
   * Computes the 32-byte Diffie-Hellman shared secret, owned by the caller. Returns undefined if the point has small
   * order, because the result would be all zeros for any key and must be rejected (RFC 7748 section 6.1, RFC 9180
   * section 7.1.4).
   */
  agree(point: X25519Point): Uint8Array | undefined;
  /**
   * Erases the key after use. A key that is not erased is wiped on garbage collection. It is safe to call this more
   * than once.
   */
  erase(): void;
}

/** An imported X25519 public key. */
export interface X25519Point {
  readonly bytes: Uint8Array;
  /** Set only by the OpenSSL implementation. */
  readonly key?: KeyObject;
}

interface X25519 {
  /**
   * Imports a secret key.
   * @param scalar Any 32 bytes. X25519 clamps them itself.
   */
  secret(scalar: Uint8Array): X25519Secret;
  /** Like `secret`, for a key that is used once and then erased. */
  ephemeral(scalar: Uint8Array): X25519Secret;
  /**
   * Imports a public key.
   * @param bytes Any 32 bytes. Every such string is a valid u-coordinate (RFC 7748 section 5).
   */
  point(bytes: Uint8Array): X25519Point;
}

export function x25519OverLibsodium(sodium: Libsodium): X25519 {
  const secretIn = (buffer: Uint8Array, scalar: Uint8Array): X25519Secret => {
    const publicKey = new Uint8Array(x25519Length);
    buffer.set(scalar);
    sodium.crypto_scalarmult_base(publicKey, buffer);
    return {
      publicKey,
      agree({ bytes }) {
        const shared = secretBytes(x25519Length);
        try {
          sodium.crypto_scalarmult(shared, buffer, bytes);
          return shared;
        } catch {
          return undefined;
        }
      },
      erase: () => wipe(buffer),
    };
  };
  return {
    secret: (scalar) => secretIn(sodium.sodium_malloc(x25519Length), scalar),
    ephemeral: (scalar) => secretIn(secretBytes(x25519Length), scalar),
    point: (bytes) => ({ bytes: new Uint8Array(bytes) }),
  };
}

/**
 * The OpenSSL implementation. Public keys are imported as JWK (RFC 8037), which bypasses OpenSSL 3's slow generic
 * decoder. Secret keys are not, because JWK would leave a base64 copy on the JavaScript heap that cannot be wiped.
 */
export function x25519OverOpenSsl(): X25519 {
  const wrapSecret = (key: KeyObject): X25519Secret => ({
    publicKey: new Uint8Array(Buffer.from(createPublicKey(key).export({ format: 'jwk' }).x as string, 'base64url')),
    agree: ({ key: point }) => shared(key, point as KeyObject),
    // OpenSSL wipes the key when the object is garbage-collected, and offers no way to do so earlier.
    erase: () => undefined,
  });
  return {
    secret: (scalar) => wrapSecret(secretKeyObject('X25519', scalar)),
    ephemeral: (scalar) => wrapSecret(secretKeyObject('X25519', scalar)),
    point: (bytes) => ({
      bytes: new Uint8Array(bytes),
      key: createPublicKey({ key: { kty: 'OKP', crv: 'X25519', x: base64url(bytes) }, format: 'jwk' }),
    }),
  };
}

function shared(privateKey: KeyObject, publicKey: KeyObject): Uint8Array | undefined {
  let secret: Buffer;
  try {
    secret = diffieHellman({ privateKey, publicKey });
  } catch {
    // OpenSSL throws if the result is all zeros.
    return undefined;
  }
  const result = new Uint8Array(secret);
  secret.fill(0);
  return result.length !== x25519Length || result.every((byte) => byte === 0) ? undefined : result;
}

const x25519 = preferLibsodium(x25519OverLibsodium, x25519OverOpenSsl);

function withLengthCheck<T>(name: string, use: (key: Uint8Array) => T): (key: Uint8Array) => T {
  return (key) => {
    checkLength(name, key, x25519Length, 'invalid');
    return use(key);
  };
}

/**
 * Imports a secret key.
 * @throws SecaggError `invalid` if the key is not 32 bytes. The two functions below do the same.
 */
export const x25519Secret = withLengthCheck('X25519 secret key', (scalar) => x25519().secret(scalar));
/** Imports a single-use secret key. The caller must erase it. */
export const x25519Ephemeral = withLengthCheck('X25519 secret key', (scalar) => x25519().ephemeral(scalar));
export const x25519Point = withLengthCheck('X25519 public key', (bytes) => x25519().point(bytes));

let probe: X25519Secret | undefined;

/**
 * Returns whether a point gives an all-zero shared secret with every key. One probe key is enough, because every
 * clamped scalar is a multiple of 8, which clears any small-order component on the curve or its twist.
 */
export function hasSmallOrder(point: X25519Point): boolean {
  probe ??= x25519Secret(new Uint8Array(x25519Length).fill(1));
  return probe.agree(point) === undefined;
}
