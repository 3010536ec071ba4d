import { randomBytes } from 'node:crypto';
import { ml_kem768_x25519 as XWing } from '@noble/post-quantum/hybrid.js';
import { ml_kem768 } from '@noble/post-quantum/ml-kem.js';
import * as fc from 'fast-check';
import vectors from '../../vectors/xwing.json';
import released from '../../vectors/xwing-released.json';
import { xWing } from './x-wing';

// The library freezes its exports, so a spy needs a copy.
jest.mock('@noble/post-quantum/ml-kem.js', () => {
  const actual = jest.requireActual<{ ml_kem768: typeof ml_kem768 }>('@noble/post-quantum/ml-kem.js');
  return { ...actual, ml_kem768: { ...actual.ml_kem768 } };
});

const bytes = (hex: string) => new Uint8Array(Buffer.from(hex, 'hex'));
const hex = (data: Uint8Array) => Buffer.from(data).toString('hex');
const ends = (data: Uint8Array) => [hex(data.slice(0, 32)), hex(data.slice(-32))];

describe('X-Wing', () => {
  it.each(vectors.cases)("matches the draft's test vector ($seed)", ({ seed, eseed, pkEnds, ctEnds, ss }) => {
    const publicKey = xWing.publicKey(bytes(seed));
    const { sharedSecret, encapsulation } = xWing.recipient(publicKey).encapsulate(bytes(eseed));
    expect(ends(publicKey)).toEqual(pkEnds);
    expect(ends(encapsulation)).toEqual(ctEnds);
    expect(hex(sharedSecret)).toBe(ss);
    expect(hex(xWing.opener(bytes(seed)).decapsulate(encapsulation))).toBe(ss);
  });

  it('reproduces released keys and ciphertexts without changing its inputs', () => {
    const [secretKey, seed] = [bytes(released.secretKey), bytes(released.seed)];
    const opener = xWing.opener(secretKey);
    const { encapsulation, sharedSecret } = xWing.recipient(opener.publicKey).encapsulate(seed);
    expect(hex(opener.decapsulate(encapsulation))).toBe(released.sharedSecret);
    expect(released).toMatchObject({
      secretKey: hex(secretKey),
      seed: hex(seed),
      publicKey: hex(opener.publicKey),
      encapsulation: hex(encapsulation),
      sharedSecret: hex(sharedSecret),
    });
    encapsulation[0] ^= 1;
    expect(hex(opener.decapsulate(encapsulation))).toBe(released.rejectionSecret);
  });

  it('wipes the ML-KEM seed after deriving a key', () => {
    const keygen = jest.spyOn(ml_kem768, 'keygen');
    xWing.publicKey(bytes(released.secretKey));
    const [[seed]] = keygen.mock.calls;
    keygen.mockRestore();
    expect(seed && hex(seed)).toBe('00'.repeat(64));
  });

  it('agrees with @noble/post-quantum byte for byte', async () => {
    const seed = (length: number) => fc.uint8Array({ minLength: length, maxLength: length });
    await fc.assert(
      fc.property(seed(32), seed(64), (secretKey, encapsulationSeed) => {
        const expected = XWing.keygen(secretKey);
        const theirs = XWing.encapsulate(expected.publicKey, encapsulationSeed);
        const ours = xWing.recipient(expected.publicKey).encapsulate(encapsulationSeed);
        expect(hex(xWing.publicKey(secretKey))).toBe(hex(expected.publicKey));
        expect(hex(ours.encapsulation)).toBe(hex(theirs.cipherText));
        expect(hex(ours.sharedSecret)).toBe(hex(theirs.sharedSecret));
        expect(hex(xWing.opener(secretKey).decapsulate(theirs.cipherText))).toBe(hex(theirs.sharedSecret));
      }),
      { numRuns: 10, endOnFailure: true },
    );
  });

  it('implicitly rejects a corrupted ML-KEM ciphertext', () => {
    const secretKey = new Uint8Array(randomBytes(32));
    const { sharedSecret, encapsulation } = xWing
      .recipient(xWing.publicKey(secretKey))
      .encapsulate(new Uint8Array(randomBytes(64)));
    encapsulation[0] = encapsulation[0] ^ 1;
    const rejected = xWing.opener(secretKey).decapsulate(encapsulation);
    expect(hex(rejected)).toBe(hex(XWing.decapsulate(encapsulation, secretKey)));
    expect(hex(rejected)).not.toBe(hex(sharedSecret));
  });

  it('rejects non-canonical ML-KEM public keys (FIPS 203 section 7.2)', () => {
    const publicKey = xWing.publicKey(new Uint8Array(32).fill(7));
    for (const [index, mask] of [
      [0, 0xff],
      [1149, 0xff],
    ] as const) {
      const bad = publicKey.slice();
      bad.fill(mask, index, index + 3);
      expect(() => xWing.recipient(bad)).toThrow(expect.objectContaining({ code: 'invalid' }));
    }
  });
});
