import { xchacha20poly1305 } from '@noble/ciphers/chacha.js';
import { type PartyId, type RandomBytes, SecaggError } from '@secagg/schema';
import { checkBytes, drawBytes } from '@secagg/schema/internal/bytes';
import { domainMessage } from './transcript/hashing';
import { preferLibsodium, type Libsodium } from './libsodium';
import { loadWasmCipherOnce, type XChaCha20Poly1305 } from './libsodium-wasm';
import { secretBytes, wipe } from './wipe';
import { checkLength } from './check-length';

/**
 * Encryption of secrets at rest with XChaCha20-Poly1305 (draft-irtf-cfrg-xchacha) under one 32-byte key.
 *
 *     blob = version (1 byte, 0x01) || nonce (24 random bytes) || ciphertext || tag (16 bytes)
 *     associated data = lp("secagg/1/at-rest") || lp(version) || lp(context)
 *
 * lp(x) is the length of x as 4 big-endian bytes, followed by x. The random 192-bit nonce lets many processes share one
 * key across restarts without maintaining a counter.
 */
const version = 1;
const keyLength = 32;
const nonceLength = 24;
const tagLength = 16;

/** The number of bytes by which a sealed blob exceeds its plaintext. */
export const atRestOverhead = 1 + nonceLength + tagLength;

/**
 * Encrypts and decrypts secrets under one key. The methods are synchronous, so they can be used inside a database
 * transaction.
 */
export interface AtRest {
  /**
   * Encrypts a secret.
   * @param context Identifies the secret and its owner, for example `epoch-secrets/fleet/7`.
   * @throws SecaggError `invalid` if the context is not well-formed Unicode.
   */
  seal(plaintext: Uint8Array, context: string): Uint8Array;
  /**
   * Decrypts a blob. The caller must wipe the returned plaintext.
   * @throws SecaggError `cannot_open` if the key or context is wrong, the blob is corrupted or its version is unknown.
   */
  open(blob: Uint8Array, context: string): Uint8Array;
}

/**
 * Creates an {@link AtRest} cipher.
 * @param key 32 uniformly random bytes. The array is retained and not copied.
 * @throws SecaggError `invalid` if the key is not 32 bytes.
 * @example
 * ```ts
 * import { randomBytes } from 'node:crypto';
 * import { atRest, hkdf } from '@secagg/crypto';
 *
 * const masterKey = randomBytes(32);
 * const cipher = atRest(hkdf(new Uint8Array(), masterKey, Buffer.from('token store'), 32), randomBytes);
 * const stored = cipher.seal(Buffer.from('a secret'), 'tokens/alice');
 * console.log(new TextDecoder().decode(cipher.open(stored, 'tokens/alice'))); // a secret
 * ```
 */
export function atRest(key: Uint8Array, random: RandomBytes): AtRest {
  checkBytes('key', key);
  checkLength('at-rest key', key, keyLength, 'invalid');
  return {
    seal: (plaintext, context) => {
      checkBytes('plaintext', plaintext);
      const associated = associatedData(context);
      const nonce = drawBytes(random, nonceLength);
      // Build the blob in a single array that its owner can wipe. Buffer.concat would leave a second copy behind.
      const blob = secretBytes(atRestOverhead + plaintext.length);
      xChaCha20Poly1305().seal(key, nonce, associated, plaintext, blob.subarray(1 + nonceLength));
      blob[0] = version;
      blob.set(nonce, 1);
      return blob;
    },
    open: (blob, context) => {
      checkBytes('blob', blob);
      if (blob.length < atRestOverhead || blob[0] !== version)
        throw new SecaggError('cannot_open', 'the sealed blob is truncated or has an unknown version');
      const nonce = blob.subarray(1, 1 + nonceLength);
      const plaintext = xChaCha20Poly1305().open(key, nonce, associatedData(context), blob.subarray(1 + nonceLength));
      if (!plaintext)
        throw new SecaggError('cannot_open', 'cannot decrypt the sealed blob: wrong key or context, or corrupted data');
      return plaintext;
    },
  };
}

const versionByte = Uint8Array.of(version);
const associatedData = (context: string): Uint8Array => domainMessage('at-rest', versionByte, context);

export function aeadOverLibsodium(sodium: Libsodium): XChaCha20Poly1305 {
  // Reused by every call and wiped after each, because allocating outside the heap costs more than the cipher.
  const keyCopy = secretBytes(keyLength);
  return {
    seal(key, nonce, associatedData, plaintext, ciphertext = secretBytes(plaintext.length + tagLength)) {
      // Use copies. Native code accesses an array's buffer, which can leave a stray copy of a small array on the heap.
      // libsodium encrypts in place, so the ciphertext overwrites the copy of the plaintext.
      const secret = ciphertext.subarray(0, plaintext.length);
      try {
        keyCopy.set(key);
        secret.set(plaintext);
        sodium.crypto_aead_xchacha20poly1305_ietf_encrypt(ciphertext, secret, associatedData, null, nonce, keyCopy);
        return ciphertext;
      } catch (error) {
        wipe(secret);
        throw error;
      } finally {
        wipe(keyCopy);
      }
    },
    open(key, nonce, associatedData, ciphertext) {
      keyCopy.set(key);
      const plaintext = secretBytes(ciphertext.length - tagLength);
      try {
        sodium.crypto_aead_xchacha20poly1305_ietf_decrypt(plaintext, null, ciphertext, associatedData, nonce, keyCopy);
        return plaintext;
      } catch {
        return undefined;
      } finally {
        wipe(keyCopy);
      }
    },
  };
}

/** The slowest implementation, which needs no loading. It uses @noble/ciphers because OpenSSL lacks this cipher. */
export const aeadOverNoble: XChaCha20Poly1305 = {
  seal: (key, nonce, associatedData, plaintext, ciphertext) =>
    xchacha20poly1305(key, nonce, associatedData).encrypt(plaintext, ciphertext),
  open(key, nonce, associatedData, ciphertext) {
    const plaintext = secretBytes(ciphertext.length - tagLength);
    try {
      return xchacha20poly1305(key, nonce, associatedData).decrypt(ciphertext, plaintext);
    } catch {
      return undefined;
    }
  },
};

/**
 * Uses libsodium's WebAssembly build as soon as it has loaded. Loading is asynchronous and {@link AtRest} is not, so
 * @noble/ciphers handles the calls until then, and all calls if loading fails.
 */
function createPortableCipher(): XChaCha20Poly1305 {
  let cipher = aeadOverNoble;
  loadWasmCipherOnce().then(
    (loaded) => (cipher = loaded),
    // `loadAtRestImplementation` reports the error.
    () => undefined,
  );
  return { seal: (...args) => cipher.seal(...args), open: (...args) => cipher.open(...args) };
}

const xChaCha20Poly1305 = preferLibsodium(aeadOverLibsodium, createPortableCipher);

const seedLength = 32;

/**
 * The length of a sealed Ed25519 seed, which distinguishes it from an unencrypted one (32 bytes or 64 hexadecimal
 * digits).
 */
export const sealedIdentityLength = seedLength + atRestOverhead;

/** Binds a key file to its party, so that another party cannot decrypt it. */
const getIdentityContext = (id: PartyId): string => `identity-key/${id}`;

/** Encrypts a party's Ed25519 seed for storage in a key file. */
export const sealIdentityKey = (storeKey: AtRest, seed: Uint8Array, id: PartyId): Uint8Array => {
  checkBytes('seed', seed);
  return storeKey.seal(seed, getIdentityContext(id));
};

/**
 * Decrypts a party's Ed25519 seed.
 * @throws SecaggError `cannot_open` if the store key or the party is wrong, or the data is corrupted.
 */
export const openIdentityKey = (storeKey: AtRest, sealed: Uint8Array, id: PartyId): Uint8Array => {
  checkBytes('sealed', sealed);
  return storeKey.open(sealed, getIdentityContext(id));
};
