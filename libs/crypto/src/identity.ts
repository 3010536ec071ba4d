import { createPublicKey, hash, sign, verify } from 'node:crypto';
import { type RandomBytes, SecaggError } from '@secagg/schema';
import { checkBytes, checkObject, drawBytes } from '@secagg/schema/internal/bytes';
import { domainMessage } from './transcript/hashing';
import { boundedCache } from './bounded-cache';
import { preferLibsodium, type Libsodium } from './libsodium';
import { base64url, secretBytes, secretKeyObject, wipe } from './wipe';
import { checkLength } from './check-length';

/** The domain of a signature. A signature is not valid for any other message type, fleet or protocol version. */
export interface MessageDomain {
  /** The name of the message type, for example `contribution`. */
  readonly type: string;
  readonly fleet: string;
}

export interface IdentityKey {
  /** The 32-byte Ed25519 public key. */
  readonly publicKey: Uint8Array;
  /** The 32-byte seed. The caller is responsible for storing and wiping it. */
  readonly secretKey: Uint8Array;
}

/**
 * Generates an Ed25519 key pair, for an identity or for voting in one epoch. The array that `random` returns becomes
 * the secret key.
 * @example
 * ```ts
 * import { randomBytes } from 'node:crypto';
 * import { generateIdentityKey, signMessage, verifyMessage, wipe } from '@secagg/crypto';
 *
 * const { publicKey, secretKey } = generateIdentityKey(randomBytes);
 * const domain = { type: 'greeting', fleet: 'my-fleet' };
 * const signature = signMessage(secretKey, domain, Buffer.from('hello'));
 * wipe(secretKey);
 * console.log(verifyMessage(publicKey, domain, signature, Buffer.from('hello'))); // true
 * ```
 */
export function generateIdentityKey(random: RandomBytes): IdentityKey {
  const secretKey = drawBytes(random, ed25519Lengths.secretKey);
  return { publicKey: identityPublicKey(secretKey), secretKey };
}

export const identityPublicKey = (secretKey: Uint8Array): Uint8Array => {
  checkBytes('secretKey', secretKey);
  return ed25519().publicKey(secretKey);
};

/**
 * Signs the deterministic encoding of a message:
 *
 *     Ed25519( lp("secagg/1/" || type) || lp(fleet) || bytes )
 *
 * lp(x) is the byte length of x as 4 big-endian bytes, followed by x in UTF-8.
 *
 * Reuse the same array object for each key. Importing a key costs as much as signing, and the import is cached per
 * object.
 *
 * @returns A deterministic 64-byte signature.
 * @throws SecaggError `invalid` if an argument has the wrong type, if the secret key is not 32 bytes or has been wiped,
 * or if the domain is not well-formed Unicode.
 */
export function signMessage(secretKey: Uint8Array, domain: MessageDomain, bytes: Uint8Array): Uint8Array {
  checkBytes('secretKey', secretKey);
  checkBytes('bytes', bytes);
  return ed25519().sign(secretKey, signedBytes(domain, bytes));
}

/**
 * Verifies a signature made by {@link signMessage}. Returns false, without throwing, for keys and signatures of the
 * wrong length, malleable signatures and small-order points.
 *
 * @throws SecaggError `invalid` if an argument has the wrong type, or if the domain is not well-formed Unicode.
 */
export function verifyMessage(
  publicKey: Uint8Array,
  domain: MessageDomain,
  signature: Uint8Array,
  bytes: Uint8Array,
): boolean {
  checkBytes('publicKey', publicKey);
  checkBytes('signature', signature);
  checkBytes('bytes', bytes);
  return ed25519().verify(publicKey, signedBytes(domain, bytes), signature);
}

/** Holds the message that is being signed or verified. Allocating a buffer for each would add a tenth to the time. */
const scratch = new Uint8Array(4096);

/** The result is valid only until the next call. */
function signedBytes(domain: MessageDomain, bytes: Uint8Array): Uint8Array {
  checkObject('domain', domain);
  const prefix = domainMessage(domain.type, domain.fleet);
  const length = prefix.length + bytes.length;
  const message = length <= scratch.length ? scratch.subarray(0, length) : new Uint8Array(length);
  message.set(prefix);
  message.set(bytes, prefix.length);
  return message;
}

/**
 * Ed25519 (RFC 8032) on raw keys. It uses native libsodium if available (24 µs to sign, 62 µs to verify) and otherwise
 * OpenSSL (37 µs and 140 µs, plus 450 µs to import a secret key).
 *
 * All parties must agree on which signatures are valid, so verification enforces these rules:
 * - S is below the group order, which prevents malleability. Both libraries check this.
 * - R is compared as bytes with the cofactorless S·B - k·A, so R is canonical. Both libraries check this.
 * - A is on the curve. Both libraries fail verification otherwise.
 * - A is reduced, and neither A nor R has small order. libsodium checks this but OpenSSL does not, so this file does.
 *
 * Both libraries accept keys with a small-order component (A + T). Only the key's owner can create and use such a key.
 */
const ed25519Lengths = { secretKey: 32, publicKey: 32, signature: 64 } as const;

/** The data that a library derives once from a secret key. None of it needs to be wiped. */
interface Imported {
  readonly publicKey: Uint8Array;
}

interface Arithmetic<Key extends Imported> {
  import(secretKey: Uint8Array): Key;
  sign(key: Key, secretKey: Uint8Array, message: Uint8Array): Uint8Array;
  verify(publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array): boolean;
}

/** Wraps an Ed25519 implementation with the validation rules that apply to every library. */
function withValidation<Key extends Imported>(arithmetic: Arithmetic<Key>) {
  /**
   * Caches each imported key for the lifetime of the caller's array. The digest detects an array that was wiped or
   * reused.
   */
  const secretKeys = new WeakMap<Uint8Array, { readonly digest: string; readonly key: Key }>();

  function imported(secretKey: Uint8Array): Key {
    checkLength('Ed25519 secret key', secretKey, ed25519Lengths.secretKey, 'invalid');
    const digest = hash('sha256', secretKey, 'base64');
    const known = secretKeys.get(secretKey);
    if (known?.digest === digest) return known.key;
    secretKeys.delete(secretKey);
    if (secretKey.every((byte) => byte === 0))
      throw new SecaggError('invalid', 'the Ed25519 secret key has been wiped');
    const key = arithmetic.import(secretKey);
    secretKeys.set(secretKey, { digest, key });
    return key;
  }

  return {
    publicKey: (secretKey: Uint8Array) => new Uint8Array(imported(secretKey).publicKey),
    /** Signs deterministically (RFC 8032 section 5.1.6). */
    sign: (secretKey: Uint8Array, message: Uint8Array) => arithmetic.sign(imported(secretKey), secretKey, message),
    /** Returns false, without throwing, for malformed keys and signatures. */
    verify: (publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array) =>
      publicKey.length === ed25519Lengths.publicKey &&
      signature.length === ed25519Lengths.signature &&
      isAcceptableEd25519Point(publicKey) &&
      isAcceptableEd25519Point(signature) &&
      arithmetic.verify(publicKey, message, signature),
  };
}

export function ed25519OverLibsodium(sodium: Libsodium) {
  // Scratch buffers, wiped after each call. To sign, libsodium needs the seed and the public key concatenated.
  const seed = secretBytes(32);
  const pair = secretBytes(64);
  return withValidation({
    import(secretKey) {
      const publicKey = new Uint8Array(ed25519Lengths.publicKey);
      seed.set(secretKey);
      try {
        sodium.crypto_sign_seed_keypair(publicKey, pair, seed);
        return { publicKey };
      } finally {
        wipe(seed, pair);
      }
    },
    sign({ publicKey }, secretKey, message) {
      const signature = new Uint8Array(ed25519Lengths.signature);
      pair.set(secretKey);
      pair.set(publicKey, ed25519Lengths.secretKey);
      try {
        sodium.crypto_sign_detached(signature, message, pair);
        return signature;
      } finally {
        wipe(pair);
      }
    },
    verify: (publicKey, message, signature) => sodium.crypto_sign_verify_detached(signature, message, publicKey),
  });
}

export function ed25519OverOpenSsl() {
  const importPublicKey = boundedCache(4096, (publicKey) =>
    createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x: base64url(publicKey) }, format: 'jwk' }),
  );
  return withValidation({
    import(secretKey) {
      const key = secretKeyObject('Ed25519', secretKey);
      const { x } = createPublicKey(key).export({ format: 'jwk' });
      return { key, publicKey: Buffer.from(x as string, 'base64url') };
    },
    sign: ({ key }, _, message) => new Uint8Array(sign(null, message, key)),
    verify: (publicKey, message, signature) => verify(null, message, importPublicKey(publicKey), signature),
  });
}

const ed25519 = preferLibsodium(ed25519OverLibsodium, ed25519OverOpenSsl);

/**
 * The reduced, little-endian y-coordinates of the points of order 1, 2, 4 and 8: 1, -1, 0 and two values for order 8.
 * Both signs of x share a y-coordinate. Under such a key, an attacker can forge signatures that verify for many
 * messages.
 */
const smallOrderY = [
  '0100000000000000000000000000000000000000000000000000000000000000',
  'ecffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f',
  '0000000000000000000000000000000000000000000000000000000000000000',
  '26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05',
  'c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a',
].map((hex) => Uint8Array.from(Buffer.from(hex, 'hex')));

/**
 * Returns whether 32 bytes are acceptable as a public key or as the R of a signature: y must be below p (RFC 8032
 * section 5.1.3, step 1) and the point must not have small order. Signature verification checks that the point is on
 * the curve.
 */
export function isAcceptableEd25519Point(encoded: Uint8Array): boolean {
  return isReduced(encoded) && !smallOrderY.some((y) => hasY(encoded, y));
}

/** Returns whether y is below p = 2^255 - 19, whose little-endian bytes are ed, thirty times ff, and 7f. */
const isReduced = (encoded: Uint8Array): boolean =>
  yByte(encoded, 31) < 0x7f || encoded[0] < 0xed || encoded.subarray(1, 31).some((byte) => byte < 0xff);

function hasY(encoded: Uint8Array, y: Uint8Array): boolean {
  for (let i = 0; i < 32; i++) if (yByte(encoded, i) !== y[i]) return false;
  return true;
}

/** Returns a byte of y, masking the top bit of the encoding, which is the sign of x. */
function yByte(encoded: Uint8Array, index: number): number {
  const byte = encoded[index];
  return index === 31 ? byte & 0x7f : byte;
}
