import { createHash, hash } from 'node:crypto';
import { ml_kem768 } from '@noble/post-quantum/ml-kem.js';
import { SecaggError } from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { type Kem, type KemOpener, type KemRecipient } from './kem';
import { hasSmallOrder, x25519Ephemeral, x25519Length, x25519Point, type X25519Secret, x25519Secret } from './x25519';
import { checkLength } from '../check-length';

/**
 * X-Wing (draft-connolly-cfrg-xwing-kem-10; Barbosa et al., eprint 2024/039), a hybrid of ML-KEM-768 (FIPS 203) and
 * X25519 that is secure as long as either is. ML-KEM comes from @noble/post-quantum, and the hashes from node:crypto.
 *
 * This implementation is stricter than the draft in one respect. The draft allows an all-zero X25519 shared secret,
 * because the combiner does not need the check. Here such keys and encapsulations are rejected, as in the X25519 suite.
 * An honest party never sends one.
 */
const id = 0x647a;
const seedLength = 32;
const mlKem = { publicKeyLength: 1184, ciphertextLength: 1088 } as const;
const publicKeyLength = mlKem.publicKeyLength + x25519Length;
const encapsulationLength = mlKem.ciphertextLength + x25519Length;
const label = Uint8Array.of(0x5c, 0x2e, 0x2f, 0x2f, 0x5e, 0x5c);

export const xWing: Kem = {
  id,
  publicKeyLength,
  secretKeyLength: seedLength,
  encapsulationLength,
  encapsulationSeedLength: 2 * seedLength,
  publicKey: (secretKey) => {
    const { mlKemSecret, publicKey } = expandSecretKey(secretKey);
    mlKemSecret.fill(0);
    return publicKey;
  },
  recipient,
  opener,
};

function recipient(publicKey: Uint8Array): KemRecipient {
  checkBytes('publicKey', publicKey);
  checkLength('X-Wing public key', publicKey, publicKeyLength, 'invalid');
  const mlKemPublic = publicKey.slice(0, mlKem.publicKeyLength);
  const x25519Public = publicKey.slice(mlKem.publicKeyLength);
  const point = x25519Point(x25519Public);
  if (hasSmallOrder(point)) throw new SecaggError('invalid', 'the X25519 part of the public key has small order');
  requireCanonical(mlKemPublic);
  return {
    kemId: id,
    encapsulate(seed) {
      checkBytes('seed', seed);
      const { cipherText, sharedSecret: mlKemSecret } = ml_kem768.encapsulate(
        mlKemPublic,
        seed.subarray(0, seedLength),
      );
      const ephemeral = x25519Ephemeral(seed.subarray(seedLength));
      const x25519Encapsulation = ephemeral.publicKey;
      const x25519Shared = ephemeral.agree(point);
      ephemeral.erase();
      if (x25519Shared === undefined)
        throw new SecaggError('invalid', 'the X25519 part of the public key has small order');
      const encapsulation = new Uint8Array(encapsulationLength);
      encapsulation.set(cipherText);
      encapsulation.set(x25519Encapsulation, mlKem.ciphertextLength);
      return { sharedSecret: combine(mlKemSecret, x25519Shared, x25519Encapsulation, x25519Public), encapsulation };
    },
  };
}

function opener(secretKey: Uint8Array): KemOpener {
  checkBytes('secretKey', secretKey);
  const { mlKemSecret, x25519, publicKey } = expandSecretKey(secretKey);
  let secret: X25519Secret | undefined = x25519;
  return {
    kemId: id,
    publicKey,
    decapsulate(encapsulation) {
      checkBytes('encapsulation', encapsulation);
      if (secret === undefined) throw new SecaggError('cannot_open', 'the secret key has been erased');
      if (encapsulation.length !== encapsulationLength)
        throw new SecaggError('cannot_open', 'the encapsulation has the wrong length');
      const x25519Encapsulation = encapsulation.subarray(mlKem.ciphertextLength);
      const x25519Shared = secret.agree(x25519Point(x25519Encapsulation));
      if (x25519Shared === undefined)
        throw new SecaggError('cannot_open', 'the X25519 part of the encapsulation has small order');
      const mlKemShared = ml_kem768.decapsulate(encapsulation.subarray(0, mlKem.ciphertextLength), mlKemSecret);
      return combine(mlKemShared, x25519Shared, x25519Encapsulation, x25519.publicKey);
    },
    erase() {
      mlKemSecret.fill(0);
      secret?.erase();
      secret = undefined;
    },
  };
}

/**
 * Implements expandDecapsulationKey (section 5.2). SHAKE256 expands the 32-byte secret into ML-KEM's d and z and the
 * X25519 scalar.
 */
function expandSecretKey(secretKey: Uint8Array) {
  checkLength('X-Wing secret key', secretKey, seedLength, 'invalid');
  const expanded = createHash('shake256', { outputLength: 96 }).update(secretKey).digest();
  const { publicKey: mlKemPublic, secretKey: mlKemSecret } = ml_kem768.keygen(expanded.subarray(0, 64));
  const x25519 = x25519Secret(expanded.subarray(64));
  expanded.fill(0);
  const publicKey = new Uint8Array(publicKeyLength);
  publicKey.set(mlKemPublic);
  publicKey.set(x25519.publicKey, mlKem.publicKeyLength);
  return { mlKemSecret, x25519, publicKey };
}

/**
 * Implements the combiner (section 5.3), SHA3-256(ss_M || ss_X || ct_X || pk_X || label), and wipes both input secrets.
 */
function combine(
  mlKemSecret: Uint8Array,
  x25519Secret: Uint8Array,
  x25519Encapsulation: Uint8Array,
  x25519Public: Uint8Array,
): Uint8Array {
  const input = Buffer.concat([mlKemSecret, x25519Secret, x25519Encapsulation, x25519Public, label]);
  const secret = new Uint8Array(hash('sha3-256', input, 'buffer'));
  input.fill(0);
  mlKemSecret.fill(0);
  x25519Secret.fill(0);
  return secret;
}

/** Runs the encapsulation key check (FIPS 203 section 7.2): every 12-bit little-endian coefficient must be below q. */
function requireCanonical(mlKemPublic: Uint8Array): void {
  const q = 3329;
  const view = new DataView(mlKemPublic.buffer, mlKemPublic.byteOffset, mlKemPublic.length);
  for (let i = 0; i < mlKem.publicKeyLength - 32; i += 3) {
    const first = view.getUint16(i, true) & 0x0fff;
    const second = view.getUint16(i + 1, true) >> 4;
    if (first >= q || second >= q) {
      throw new SecaggError('invalid', 'the ML-KEM part of the public key is not canonical');
    }
  }
}
