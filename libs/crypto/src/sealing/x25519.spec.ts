import { randomBytes } from 'node:crypto';
import { x25519 as reference } from '@noble/curves/ed25519.js';
import * as fc from 'fast-check';
import { libsodium } from '../libsodium';
import { hasSmallOrder, x25519OverLibsodium, x25519OverOpenSsl, x25519Point, x25519Secret } from './x25519';

const native = libsodium();
const libraries = [
  { library: 'OpenSSL', x25519: x25519OverOpenSsl() },
  ...(native ? [{ library: 'native libsodium', x25519: x25519OverLibsodium(native) }] : []),
];

const bytes = (hex: string) => new Uint8Array(Buffer.from(hex, 'hex'));
const hex = (data: Uint8Array | undefined) => (data === undefined ? undefined : Buffer.from(data).toString('hex'));
const key = fc.uint8Array({ minLength: 32, maxLength: 32 });

/**
 * Every u-coordinate below 2^255 of a point of order 1, 2, 4 or 8 on the curve or its twist (from Bernstein's list at
 * cr.yp.to/ecdh.html).
 */
const smallOrderPoints = [
  '0000000000000000000000000000000000000000000000000000000000000000',
  '0100000000000000000000000000000000000000000000000000000000000000',
  'e0eb7a7c3b41b8ae1656e3faf19fc46ada098deb9c32b1fd866205165f49b800',
  '5f9c95bca3508c24b1d0b1559c83ef5b04445cc4581c8e86d8224eddd09f1157',
  'ecffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f',
  'edffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f',
  'eeffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f',
];

describe.each(libraries)('X25519 with $library', ({ x25519 }) => {
  it('matches the Diffie-Hellman example in RFC 7748 section 6.1', () => {
    const alice = x25519.secret(bytes('77076d0a7318a57d3c16c17251b26645df4c2f87ebc0992ab177fba51db92c2a'));
    const bob = x25519.secret(bytes('5dab087e624a8a4b79e17f8b83800ee66f3bb1292618b6fd1c2f8b27ff88e0eb'));
    expect(hex(alice.publicKey)).toBe('8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a');
    expect(hex(bob.publicKey)).toBe('de9edb7d7b7dc1b4d35b61c2ece435373f8343c85b78674dadfc7e146f882b4f');
    expect(hex(alice.agree(x25519.point(bob.publicKey)))).toBe(
      '4a5d9d5ba4ce2de1728e3bf480350f25e07e21c947d19e3376f09b3c1e161742',
    );
  });

  it('agrees with @noble/curves for any scalar and u-coordinate', async () => {
    await fc.assert(
      fc.property(key, key, (scalar, point) => {
        const secret = x25519.secret(scalar);
        expect(hex(secret.publicKey)).toBe(hex(reference.getPublicKey(scalar)));
        expect(hex(secret.agree(x25519.point(point)))).toBe(hex(reference.getSharedSecret(scalar, point)));
      }),
      { numRuns: 50 },
    );
  });

  it('gives the same results for ephemeral and long-term keys', async () => {
    await fc.assert(
      fc.property(key, key, (scalar, point) => {
        const [once, often] = [x25519.ephemeral(scalar), x25519.secret(scalar)];
        expect(hex(once.publicKey)).toBe(hex(often.publicKey));
        expect(hex(once.agree(x25519.point(point)))).toBe(hex(often.agree(x25519.point(point))));
      }),
      { numRuns: 50 },
    );
  });

  it.each(smallOrderPoints)('rejects the small-order point %s regardless of its top bit', (point) => {
    const topBit = bytes(point);
    topBit[31] = topBit[31] | 0x80;
    const secret = x25519.secret(new Uint8Array(randomBytes(32)));
    for (const encoded of [bytes(point), topBit]) expect(secret.agree(x25519.point(encoded))).toBeUndefined();
  });
});

describe('X25519', () => {
  it.each(smallOrderPoints)('detects the small-order point %s', (point) => {
    expect(hasSmallOrder(x25519Point(bytes(point)))).toBe(true);
  });

  it('does not flag ordinary points as small-order', async () => {
    await fc.assert(
      fc.property(key, (scalar) => !hasSmallOrder(x25519Point(x25519Secret(scalar).publicKey))),
      { numRuns: 50 },
    );
  });

  it.each([0, 31, 33])('rejects keys of %d bytes', (length) => {
    expect(() => x25519Secret(new Uint8Array(length))).toThrow(expect.objectContaining({ code: 'invalid' }));
    expect(() => x25519Point(new Uint8Array(length))).toThrow(expect.objectContaining({ code: 'invalid' }));
  });
});
