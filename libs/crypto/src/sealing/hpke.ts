import { type CipherGCMTypes, createCipheriv, createDecipheriv } from 'node:crypto';
import { type RandomBytes, SecaggError } from '@secagg/schema';
import { checkArray, checkBytes, checkObject, createTypeError, drawBytes } from '@secagg/schema/internal/bytes';
import { boundedCache } from '../bounded-cache';
import { copySecret, wipe } from '../wipe';
import { type Encapsulated, type Kem, type KemOpener, type KemRecipient } from './kem';
import { hpkeSuiteId, labeledExpand, labeledExtract } from './labels';

/** Enough to cache the largest committee for several epochs. */
const maxCachedRecipients = 256;

/** One message in a batch that is sealed together. */
export interface AddressedMessage {
  readonly recipient: KemRecipient;
  readonly associatedData: Uint8Array;
  readonly plaintext: Uint8Array;
}

/** A sealed box in its wire form. */
export interface Sealed {
  readonly encapsulation: Uint8Array;
  /** The ciphertext, whose length is that of the plaintext plus the suite's overhead. */
  readonly ciphertext: Uint8Array;
}

/**
 * Single-shot HPKE in base mode (RFC 9180 sections 5 and 6.1). Anyone can seal a message and only the recipient's key
 * can open it. The sender is not authenticated.
 */
export interface Hpke {
  readonly publicKeyLength: number;
  readonly secretKeyLength: number;
  readonly encapsulationLength: number;
  /** The number of bytes by which a ciphertext exceeds its plaintext. */
  readonly overhead: number;

  /** Generates a key pair. The caller is responsible for storing and wiping the secret key. */
  generateKeyPair(random: RandomBytes): { publicKey: Uint8Array; secretKey: Uint8Array };

  /**
   * Validates and prepares a public key for sealing. The last few hundred keys are cached, so repeated calls are cheap.
   * Call this when a seat is offered, because a member with an invalid key would block every contribution in its epoch.
   *
   * @throws SecaggError `invalid` if the key is not valid for this suite or has small order.
   */
  recipient(publicKey: Uint8Array): KemRecipient;

  /**
   * Seals one message under a fresh encapsulation. Neither `info` nor `associatedData` is transmitted.
   *
   * @param info The application context, which is mixed into the key derivation.
   * @param associatedData Data that is authenticated but not encrypted.
   * @param random The random source. Each array that it returns is wiped after use.
   */
  seal(
    recipient: KemRecipient,
    info: Uint8Array,
    associatedData: Uint8Array,
    plaintext: Uint8Array,
    random: RandomBytes,
  ): Sealed;

  /**
   * Seals one message to each of several recipients, sharing one ephemeral key if the KEM allows it
   * (docs/design/adr/0050). Each box opens in the same way as one from {@link seal}.
   *
   * @throws SecaggError `invalid` if two messages have the same recipient, because they would share a key and nonce.
   */
  sealEach(info: Uint8Array, messages: readonly AddressedMessage[], random: RandomBytes): Sealed[];

  /**
   * Prepares a secret key for opening boxes.
   * @throws SecaggError `invalid` if the key has the wrong length.
   */
  opener(secretKey: Uint8Array): KemOpener;

  /**
   * Opens a sealed box.
   * @throws SecaggError `cannot_open` if the key, info, associated data, encapsulation or ciphertext is wrong.
   */
  open(
    opener: KemOpener,
    encapsulation: Uint8Array,
    info: Uint8Array,
    associatedData: Uint8Array,
    ciphertext: Uint8Array,
  ): Uint8Array;
}

/** Builds an HPKE suite from a KEM and an AEAD, with HKDF-SHA256. */
export function hpke(kem: Kem, aead: Aead): Hpke {
  const deriveMessageKey = keySchedule(kem, aead);
  const getRecipient = boundedCache(maxCachedRecipients, kem.recipient);
  const sealBox = (
    { associatedData, plaintext }: Omit<AddressedMessage, 'recipient'>,
    info: Uint8Array,
    { sharedSecret, encapsulation }: Encapsulated,
  ): Sealed => {
    const { key, nonce } = deriveMessageKey(sharedSecret, info);
    const ciphertext = aead.seal(key, nonce, associatedData, plaintext);
    wipe(sharedSecret, key);
    return { encapsulation, ciphertext };
  };
  const withSeed = <T>(random: RandomBytes, use: (seed: Uint8Array) => T): T => {
    const seed = drawBytes(random, kem.encapsulationSeedLength);
    try {
      return use(seed);
    } finally {
      seed.fill(0);
    }
  };
  return {
    publicKeyLength: kem.publicKeyLength,
    secretKeyLength: kem.secretKeyLength,
    encapsulationLength: kem.encapsulationLength,
    overhead: tagLength,

    generateKeyPair(random) {
      const secretKey = drawBytes(random, kem.secretKeyLength);
      return { publicKey: kem.publicKey(secretKey), secretKey };
    },

    recipient(publicKey) {
      checkBytes('publicKey', publicKey);
      return getRecipient(publicKey);
    },

    seal(recipient, info, associatedData, plaintext, random) {
      checkBytes('info', info);
      checkBytes('associatedData', associatedData);
      checkBytes('plaintext', plaintext);
      requireSameKem(kem, 'recipient', recipient);
      return withSeed(random, (seed) => sealBox({ associatedData, plaintext }, info, recipient.encapsulate(seed)));
    },

    sealEach(info, messages, random) {
      checkBytes('info', info);
      checkArray('messages', messages);
      for (const message of messages) {
        checkObject('message', message);
        checkBytes('associatedData', message.associatedData);
        checkBytes('plaintext', message.plaintext);
      }
      if (new Set(messages.map(({ recipient }) => recipient)).size !== messages.length)
        throw new SecaggError('invalid', 'two messages have the same recipient');
      for (const { recipient } of messages) requireSameKem(kem, 'recipient', recipient);
      const recipients = messages.map(({ recipient }) => recipient);
      const { encapsulateEach } = kem;
      const encapsulated = encapsulateEach
        ? withSeed(random, (seed) => encapsulateEach(recipients, seed))
        : recipients.map((recipient) => withSeed(random, (seed) => recipient.encapsulate(seed)));
      return messages.map((message, i) => sealBox(message, info, encapsulated[i]));
    },

    opener: kem.opener,

    open(opener, encapsulation, info, associatedData, ciphertext) {
      checkBytes('encapsulation', encapsulation);
      checkBytes('info', info);
      checkBytes('associatedData', associatedData);
      checkBytes('ciphertext', ciphertext);
      requireSameKem(kem, 'opener', opener);
      const sharedSecret = opener.decapsulate(encapsulation);
      const { key, nonce } = deriveMessageKey(sharedSecret, info);
      const plaintext = aead.open(key, nonce, associatedData, ciphertext);
      sharedSecret.fill(0);
      key.fill(0);
      if (plaintext === undefined)
        throw new SecaggError('cannot_open', 'cannot open the sealed box: wrong key or context, or corrupted data');
      return plaintext;
    },
  };
}

function requireSameKem(kem: Kem, name: 'recipient' | 'opener', prepared: KemRecipient | KemOpener): void {
  if (prepared?.kemId === undefined) throw createTypeError(name, `the result of the suite's ${name}(key)`, prepared);
  if (prepared.kemId !== kem.id)
    throw new SecaggError('unsupported_suite', 'the key was prepared for a different sealing suite');
}

/** The identifier of HKDF-SHA256 (RFC 9180 section 7.2). */
const kdfId = 0x0001;
const maxCachedInfos = 32;
const modeBase = Uint8Array.of(0);
const none = new Uint8Array(0);

/**
 * Implements KeySchedule (RFC 9180 section 5.1) in base mode with HKDF-SHA256, omitting the unused exporter secret. For
 * a single message (sequence number 0), the nonce is base_nonce itself (section 5.2).
 */
export function keySchedule(kem: Kem, aead: Aead) {
  const suiteId = hpkeSuiteId(kem.id, kdfId, aead.id);
  const pskIdHash = labeledExtract(suiteId, 'psk_id_hash')(none, none);
  const extractInfo = labeledExtract(suiteId, 'info_hash');
  // Cache the hash, because `info` is public and is the same for every box of a round.
  const hashInfo = boundedCache(maxCachedInfos, (info) => extractInfo(none, info));
  const extractSecret = labeledExtract(suiteId, 'secret');
  const expandKey = labeledExpand(suiteId, 'key', aead.keyLength);
  const expandNonce = labeledExpand(suiteId, 'base_nonce', nonceLength);

  /** Derives the key and nonce for the single message under a shared secret. */
  return (sharedSecret: Uint8Array, info: Uint8Array): { key: Uint8Array; nonce: Uint8Array } => {
    const context = [modeBase, pskIdHash, hashInfo(info)];
    const secret = extractSecret(sharedSecret, none);
    const key = expandKey(secret, ...context);
    const nonce = expandNonce(secret, ...context);
    wipe(secret);
    return { key, nonce };
  };
}

/**
 * An AEAD with its HPKE identifier (RFC 9180 section 7.3). It has a 12-byte nonce and appends a 16-byte tag to the
 * ciphertext.
 */
export interface Aead {
  readonly id: number;
  readonly keyLength: number;
  seal(key: Uint8Array, nonce: Uint8Array, associatedData: Uint8Array, plaintext: Uint8Array): Uint8Array;
  /** Returns the plaintext in wipeable memory (see {@link copySecret}), or undefined if authentication fails. */
  open(key: Uint8Array, nonce: Uint8Array, associatedData: Uint8Array, ciphertext: Uint8Array): Uint8Array | undefined;
}

export const nonceLength = 12;
export const tagLength = 16;

export const aes128Gcm = openSslAead(0x0001, 'aes-128-gcm', 16);
export const aes256Gcm = openSslAead(0x0002, 'aes-256-gcm', 32);
export const chaCha20Poly1305 = openSslAead(0x0003, 'chacha20-poly1305', 32);

function openSslAead(id: number, cipherName: string, keyLength: number): Aead {
  // Node.js has separate types for GCM and ChaCha20-Poly1305, but they behave alike except that only GCM has a default
  // tag length.
  const name = cipherName as CipherGCMTypes;
  const options = { authTagLength: tagLength };
  return {
    id,
    keyLength,
    seal(key, nonce, associatedData, plaintext) {
      const cipher = createCipheriv(name, key, nonce, options);
      cipher.setAAD(associatedData);
      const output = new Uint8Array(plaintext.length + tagLength);
      output.set(cipher.update(plaintext));
      cipher.final();
      output.set(cipher.getAuthTag(), plaintext.length);
      return output;
    },
    open(key, nonce, associatedData, ciphertext) {
      const length = ciphertext.length - tagLength;
      if (length < 0) return undefined;
      const decipher = createDecipheriv(name, key, nonce, options);
      decipher.setAAD(associatedData);
      decipher.setAuthTag(ciphertext.subarray(length));
      const unverified = decipher.update(ciphertext.subarray(0, length));
      try {
        decipher.final();
        return copySecret(unverified);
      } catch {
        return undefined;
      } finally {
        unverified.fill(0);
      }
    },
  };
}
