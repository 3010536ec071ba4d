import { hash, randomBytes } from 'node:crypto';
import { ed25519 as reference } from '@noble/curves/ed25519.js';
import * as fc from 'fast-check';
import sodium from 'libsodium-wrappers';
import edgeCases from '../vectors/eddsa-edge-cases.json';
import vectors from '../vectors/rfc8032-ed25519.json';
import { libsodium } from './libsodium';
import { ed25519OverLibsodium, ed25519OverOpenSsl, isAcceptableEd25519Point } from './identity';

const native = libsodium();
const libraries = [
  { library: 'OpenSSL', ed25519: ed25519OverOpenSsl() },
  ...(native ? [{ library: 'native libsodium', ed25519: ed25519OverLibsodium(native) }] : []),
];

const bytes = (hex: string) => new Uint8Array(Buffer.from(hex, 'hex'));
const hex = (data: Uint8Array) => Buffer.from(data).toString('hex');
const seed = fc.uint8Array({ minLength: 32, maxLength: 32 }).filter((key) => key.some((byte) => byte !== 0));
const message = fc.uint8Array({ maxLength: 300 });
const { Point } = reference;
const order = Point.Fn.ORDER;

const littleEndian = (value: bigint) =>
  Uint8Array.from({ length: 32 }, (_, i) => Number((value >> BigInt(8 * i)) & 255n));
const fromLittleEndian = (data: Uint8Array) => data.reduceRight((sum, byte) => (sum << 8n) | BigInt(byte), 0n);
const concat = (...parts: Uint8Array[]) => new Uint8Array(Buffer.concat(parts));

/** Builds (R, S) with S = r + H(R, A, M)·a for arbitrary encodings of R and A, as a malicious signer could. */
function craft(
  nonce: bigint,
  secret: bigint,
  encodedR: Uint8Array,
  encodedA: Uint8Array,
  text: Uint8Array,
): Uint8Array {
  const challenge = fromLittleEndian(hash('sha512', concat(encodedR, encodedA, text), 'buffer')) % order;
  return concat(encodedR, littleEndian((nonce + challenge * secret) % order));
}

const orderEight = Point.fromHex('26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05');
const torsion = [Point.ZERO];
for (let i = 1; i < 8; i++) torsion.push((torsion.at(-1) as typeof orderEight).add(orderEight));

/** Every 32-byte encoding of a small-order point: y, or y + p if that fits, with either sign bit. */
const smallOrderEncodings = torsion.flatMap((point) =>
  [point.y, point.y + Point.Fp.ORDER]
    .filter((y) => y < 1n << 255n)
    .flatMap((y) => [littleEndian(y), littleEndian(y | (1n << 255n))]),
);

beforeAll(() => sodium.ready);

describe.each(libraries)('Ed25519 with $library', ({ ed25519 }) => {
  it.each(vectors.cases)('matches the RFC 8032 test vector ($publicKey)', (vector) => {
    expect(hex(ed25519.publicKey(bytes(vector.secretKey)))).toBe(vector.publicKey);
    expect(hex(ed25519.sign(bytes(vector.secretKey), bytes(vector.message)))).toBe(vector.signature);
    expect(ed25519.verify(bytes(vector.publicKey), bytes(vector.message), bytes(vector.signature))).toBe(true);
  });

  it('produces the same keys and signatures as libsodium', async () => {
    await fc.assert(
      fc.property(seed, message, (secretKey, text) => {
        const theirs = sodium.crypto_sign_seed_keypair(secretKey);
        const signature = ed25519.sign(secretKey, text);
        expect(hex(ed25519.publicKey(secretKey))).toBe(hex(theirs.publicKey));
        expect(hex(signature)).toBe(hex(sodium.crypto_sign_detached(text, theirs.privateKey)));
        expect(ed25519.verify(theirs.publicKey, text, signature)).toBe(true);
        expect(sodium.crypto_sign_verify_detached(signature, text, theirs.publicKey)).toBe(true);
      }),
      { numRuns: 30 },
    );
  });

  it('rejects any bit flip in the key, message or signature', async () => {
    await fc.assert(
      fc.property(seed, message, fc.nat(), (secretKey, text, bit) => {
        const parts = [
          ed25519.publicKey(secretKey),
          concat(text, Uint8Array.of(0)),
          ed25519.sign(secretKey, concat(text, Uint8Array.of(0))),
        ] as const;
        expect(ed25519.verify(...parts)).toBe(true);
        for (const part of parts) {
          const index = (bit >> 3) % part.length;
          part[index] = part[index] ^ (1 << (bit & 7));
          expect(ed25519.verify(...parts)).toBe(false);
          part[index] = part[index] ^ (1 << (bit & 7));
        }
      }),
      { numRuns: 60 },
    );
  });

  it('rejects the malleated signature S + L', () => {
    const secretKey = new Uint8Array(randomBytes(32));
    const text = bytes('00ff');
    const signature = ed25519.sign(secretKey, text);
    const malleated = concat(signature.slice(0, 32), littleEndian(fromLittleEndian(signature.slice(32)) + order));
    expect(ed25519.verify(ed25519.publicKey(secretKey), text, malleated)).toBe(false);
  });

  it.each(edgeCases.cases)(
    'agrees with libsodium on an edge case: $about',
    ({ publicKey, message, signature, libsodium }) => {
      expect(ed25519.verify(bytes(publicKey), bytes(message), bytes(signature))).toBe(libsodium);
    },
  );

  it('rejects small-order public keys', () => {
    for (const encoded of smallOrderEncodings) {
      for (let i = 0; i < 16; i++) {
        const forged = craft(777n, 0n, Point.BASE.multiply(777n).toBytes(), encoded, Uint8Array.of(i));
        expect(ed25519.verify(encoded, Uint8Array.of(i), forged)).toBe(false);
      }
    }
  });

  it('agrees with libsodium when R or A has a torsion component', () => {
    const secret = 123456789n;
    const nonces = [0n, 987654321n];
    const add = (scalar: bigint, point: typeof orderEight) =>
      (scalar === 0n ? Point.ZERO : Point.BASE.multiply(scalar)).add(point).toBytes();
    let accepted = 0;
    for (const nonce of nonces) {
      for (const shiftOfR of torsion) {
        for (const shiftOfA of torsion) {
          const encodedA = add(secret, shiftOfA);
          const text = Uint8Array.of(accepted & 255, torsion.indexOf(shiftOfR), torsion.indexOf(shiftOfA));
          const signature = craft(nonce, secret, add(nonce, shiftOfR), encodedA, text);
          const verdict = ed25519.verify(encodedA, text, signature);
          expect(verdict).toBe(sodium.crypto_sign_verify_detached(signature, text, encodedA));
          accepted += Number(verdict);
        }
      }
    }
    expect(accepted).toBeGreaterThan(0);
  });

  it('agrees with libsodium on corrupted and recombined signatures', async () => {
    const strange = [...smallOrderEncodings, ...[0n, 2n, 18n].map((y) => littleEndian(Point.Fp.ORDER + y))];
    const half = (whole: Uint8Array, index: number) => whole.slice(32 * index, 32 * index + 32);
    await fc.assert(
      fc.property(seed, message, fc.nat(), fc.constantFrom(...strange), fc.nat(5), (key, text, bit, point, damage) => {
        const [publicKey, signature] = [ed25519.publicKey(key), ed25519.sign(key, text)];
        const [pointR, scalar] = [half(signature, 0), half(signature, 1)];
        const flipped = signature.slice();
        flipped[(bit >> 3) % 64] ^= 1 << (bit & 7);
        const [claimed, mangled] = [
          [publicKey, signature],
          [publicKey, flipped],
          [publicKey, concat(point, scalar)],
          [point, signature],
          [publicKey, concat(pointR, littleEndian((fromLittleEndian(scalar) + order * BigInt(bit % 16)) % 2n ** 256n))],
          [pointR, signature],
        ][damage];
        const verdict = ed25519.verify(claimed, text, mangled);
        expect(verdict).toBe(sodium.crypto_sign_verify_detached(mangled, text, claimed));
        if (damage === 0) expect(verdict).toBe(true);
      }),
      { numRuns: 300 },
    );
  });

  it('returns false for off-curve keys and wrong lengths', () => {
    const signature = new Uint8Array(64).fill(1);
    expect(ed25519.verify(littleEndian(2n), new Uint8Array(1), signature)).toBe(false);
    for (const length of [0, 31, 33])
      expect(ed25519.verify(new Uint8Array(length).fill(3), new Uint8Array(1), signature)).toBe(false);
    for (const length of [0, 63, 65])
      expect(ed25519.verify(littleEndian(3n), new Uint8Array(1), new Uint8Array(length).fill(1))).toBe(false);
  });

  it('detects a changed, wiped or wrongly sized key array', () => {
    const [one, other] = [new Uint8Array(randomBytes(32)), new Uint8Array(randomBytes(32))];
    const text = bytes('01');
    const array = one.slice();
    expect(hex(ed25519.sign(array, text))).toBe(hex(ed25519.sign(one, text)));
    array.set(other);
    expect(hex(ed25519.sign(array, text))).toBe(hex(ed25519.sign(other, text)));
    array.fill(0);
    for (const bad of [array, new Uint8Array(31).fill(1), new Uint8Array(64).fill(1)]) {
      expect(() => ed25519.sign(bad, text)).toThrow(expect.objectContaining({ code: 'invalid' }));
      expect(() => ed25519.publicKey(bad)).toThrow(expect.objectContaining({ code: 'invalid' }));
    }
  });
});

describe('isAcceptableEd25519Point', () => {
  it('rejects every encoding of a small-order point', () => {
    // There are five reduced y values plus p and p + 1, each with two signs.
    expect(new Set(smallOrderEncodings.map(hex)).size).toBe(14);
    for (const encoded of smallOrderEncodings) expect(isAcceptableEd25519Point(encoded)).toBe(false);
  });

  it('rejects unreduced coordinates', () => {
    // Each value from p + 2 to p + 18 (2^255 - 1) is a second encoding of a reduced coordinate.
    for (let y = 2n; y < 19n; y++) expect(isAcceptableEd25519Point(littleEndian(Point.Fp.ORDER + y))).toBe(false);
    expect(isAcceptableEd25519Point(littleEndian(Point.Fp.ORDER - 2n))).toBe(true);
    expect(isAcceptableEd25519Point(littleEndian(3n))).toBe(true);
  });
});
