import { randomBytes } from 'node:crypto';
import * as fc from 'fast-check';
import sodium from 'libsodium-wrappers';
import { type PartyId } from '@secagg/schema';
import released from '../vectors/at-rest.json';
import { libsodium } from './libsodium';
import { loadWasmCipher } from './libsodium-wasm';
import { unsafeReplayRandom } from './sealing';
import { domainMessage } from './transcript/hashing';
import {
  aeadOverLibsodium,
  aeadOverNoble,
  atRest,
  atRestOverhead,
  openIdentityKey,
  sealedIdentityLength,
  sealIdentityKey,
} from './at-rest';

const random = (length: number) => new Uint8Array(randomBytes(length));
const hex = (data: Uint8Array) => Buffer.from(data).toString('hex');
const failsWith = (code: string) => expect.objectContaining({ code });
const [key, secret] = [random(32), random(50)];
const storeKey = atRest(key, random);

beforeAll(() => sodium.ready);

describe('atRest', () => {
  it('produces the documented format, as checked with libsodium', () => {
    const nonce = random(24);
    const blob = atRest(key, unsafeReplayRandom(nonce)).seal(secret, 'identity/router-1');
    expect(blob).toHaveLength(secret.length + atRestOverhead);
    expect(hex(blob.subarray(0, 25))).toBe(`01${hex(nonce)}`);
    const associated = Buffer.from('\0\0\0\x10secagg/1/at-rest\0\0\0\x01\x01\0\0\0\x11identity/router-1');
    const opened = sodium.crypto_aead_xchacha20poly1305_ietf_decrypt(null, blob.subarray(25), associated, nonce, key);
    expect(hex(opened)).toBe(hex(secret));
  });

  it('draws a new nonce for every blob', () => {
    const nonces = ['a', 'a', 'b', 'a'].map((context) => hex(storeKey.seal(secret, context).subarray(1, 25)));
    expect(new Set(nonces).size).toBe(4);
  });

  it.each(released.cases)(
    'stays compatible with blobs from the last release: $context',
    ({ context, plaintext, blob }) => {
      const bytes = new Uint8Array(Buffer.from(blob, 'hex'));
      const store = atRest(Buffer.from(released.key, 'hex'), unsafeReplayRandom(bytes.slice(1, 25)));
      expect(hex(store.open(bytes, context))).toBe(plaintext);
      expect(hex(store.seal(Buffer.from(plaintext, 'hex'), context))).toBe(blob);
    },
  );

  it.each(released.cases)('opens released blobs without libsodium: $context', ({ context, plaintext, blob }) => {
    const [releasedKey, bytes] = [Buffer.from(released.key, 'hex'), Buffer.from(blob, 'hex')];
    const associated = domainMessage('at-rest', Uint8Array.of(1), context);
    const opened = aeadOverNoble.open(releasedKey, bytes.subarray(1, 25), associated, bytes.subarray(25));
    expect(opened && hex(opened)).toBe(plaintext);
    expect([hex(releasedKey), hex(bytes)]).toEqual([released.key, blob]);
  });

  it('produces and opens the same bytes with every back end', async () => {
    const native = libsodium();
    const libraries = [aeadOverNoble, await loadWasmCipher(), ...(native ? [aeadOverLibsodium(native)] : [])];
    const any = (length: number) => fc.uint8Array({ minLength: length, maxLength: length });
    await fc.assert(
      fc.property(any(32), any(24), fc.uint8Array(), fc.uint8Array({ maxLength: 200 }), (k, nonce, about, text) => {
        const expected = sodium.crypto_aead_xchacha20poly1305_ietf_encrypt(text, about, null, nonce, k);
        for (const aead of libraries) {
          const sealed = aead.seal(k, nonce, about, text);
          expect(hex(sealed)).toBe(hex(expected));
          expect(hex(aead.open(k, nonce, about, sealed) as Uint8Array)).toBe(hex(text));
          sealed[sealed.length - 1] ^= 1;
          expect(aead.open(k, nonce, about, sealed)).toBeUndefined();
        }
      }),
    );
  });

  it('round-trips under the same key and context', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300 }), fc.string(), (plaintext, context) => {
        expect(hex(storeKey.open(storeKey.seal(plaintext, context), context))).toBe(hex(plaintext));
      }),
    );
  });

  it('rejects modified or truncated blobs and a wrong key or context', async () => {
    const blob = storeKey.seal(secret, 'a');
    await fc.assert(
      fc.property(fc.nat(blob.length * 8 - 1), (bit) => {
        const damaged = blob.slice();
        damaged[bit >> 3] = blob[bit >> 3] ^ (1 << (bit & 7));
        expect(() => storeKey.open(damaged, 'a')).toThrow(failsWith('cannot_open'));
      }),
    );
    for (const length of [0, 1, atRestOverhead - 1, atRestOverhead, blob.length - 1])
      expect(() => storeKey.open(blob.slice(0, length), 'a')).toThrow(failsWith('cannot_open'));
    expect(() => storeKey.open(blob, 'b')).toThrow(failsWith('cannot_open'));
    expect(() => atRest(random(32), random).open(blob, 'a')).toThrow(failsWith('cannot_open'));
  });

  it('rejects keys of the wrong length', () => {
    for (const length of [31, 33]) expect(() => atRest(random(length), random)).toThrow(failsWith('invalid'));
  });
});

it('opens a sealed identity key only for its party and store key', () => {
  const other = atRest(random(32), random);
  const seed = random(32);
  const sealed = sealIdentityKey(storeKey, seed, 'router-1' as PartyId);
  expect(sealed).toHaveLength(sealedIdentityLength);
  expect(Buffer.from(sealed).includes(Buffer.from(seed))).toBe(false);
  expect(openIdentityKey(storeKey, sealed, 'router-1' as PartyId)).toEqual(seed);
  expect(() => openIdentityKey(storeKey, sealed, 'router-2' as PartyId)).toThrow(failsWith('cannot_open'));
  expect(() => openIdentityKey(other, sealed, 'router-1' as PartyId)).toThrow(failsWith('cannot_open'));
});
