import { createCipheriv, hkdfSync } from 'node:crypto';
import { type SubsetMask } from '@secagg/schema';
import * as fc from 'fast-check';
import { Keystream, padContext, type PadRound } from './keystream';

const lp = (bytes: Uint8Array): Buffer => {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(bytes.length);
  return Buffer.concat([length, bytes]);
};
const u64 = (value: number): Buffer => {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(value));
  return bytes;
};

/** A direct implementation of the specified derivation, using OpenSSL's HKDF. */
function keyByDefinition(round: PadRound, routerId: string, piece: number, seed: Uint8Array): Buffer {
  const mask = Buffer.alloc(4);
  mask.writeUInt32BE(piece);
  const parts = [
    'secagg/1/pad/keystream',
    round.suite,
    round.fleet,
    round.cluster,
    u64(round.round),
    round.configHash,
    routerId,
    mask,
  ];
  const info = Buffer.concat(parts.map((part) => lp(typeof part === 'string' ? Buffer.from(part) : part)));
  return Buffer.from(hkdfSync('sha256', seed, Buffer.alloc(0), info, 32));
}

const bytes32 = fc.uint8Array({ minLength: 32, maxLength: 32 });
const anyRound = fc.record({
  suite: fc.constantFrom('pad', 'rlwe-2048'),
  fleet: fc.string({ unit: 'grapheme' }),
  cluster: fc.stringMatching(/^[0-9a-f]{16,64}$/),
  round: fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }),
  configHash: bytes32,
});
const anyPiece = fc.nat(2 ** 30 - 1).map((mask) => mask as SubsetMask);
const round: PadRound = { suite: 'pad', fleet: 'f', cluster: 'ab'.repeat(8), round: 1, configHash: new Uint8Array(32) };

describe('stream key derivation', () => {
  it('computes HKDF-SHA256 of the seed with the full context', async () => {
    await fc.assert(
      fc.property(anyRound, fc.string(), anyPiece, bytes32, (context, routerId, piece, seed) => {
        const key = padContext(context)(routerId).streamKey(piece, seed);
        expect(Buffer.from(key)).toEqual(keyByDefinition(context, routerId, piece, seed));
      }),
    );
  });

  it('gives the same keys in a batch', async () => {
    await fc.assert(
      fc.property(anyRound, fc.string(), fc.array(fc.tuple(anyPiece, bytes32)), (context, routerId, list) => {
        const [pieces, seeds] = [list.map(([piece]) => piece), list.map(([, seed]) => seed)];
        const keys = padContext(context)(routerId).streamKeys(pieces, seeds);
        expect(keys.map((key) => Buffer.from(key))).toEqual(
          list.map(([piece, seed]) => keyByDefinition(context, routerId, piece, seed)),
        );
      }),
    );
  });

  it('does not depend on earlier derivations', () => {
    const pad = padContext(round)('router-1');
    const seed = new Uint8Array(32).fill(7);
    const first = pad.streamKey(5 as SubsetMask, seed);
    pad.streamKey(0x3fffffff as SubsetMask, seed);
    padContext(round)('router-2').streamKey(1 as SubsetMask, seed);
    expect(pad.streamKey(5 as SubsetMask, seed)).toEqual(first);
  });

  it.each([
    ['a config hash of the wrong length', { configHash: new Uint8Array(31) }],
    ['round number zero', { round: 0 }],
    ['a fractional round number', { round: 1.5 }],
  ])('rejects %s', (_, bad) => {
    expect(() => padContext({ ...round, ...bad })).toThrow(expect.objectContaining({ code: 'invalid' }));
  });

  it('rejects a seed of the wrong length', () => {
    expect(() => padContext(round)('r').streamKey(0 as SubsetMask, new Uint8Array(31))).toThrow(
      expect.objectContaining({ code: 'invalid' }),
    );
  });
});

describe('Keystream', () => {
  it('matches AES-256-CTR from a zero counter for any read sizes', async () => {
    await fc.assert(
      fc.property(
        bytes32,
        fc.array(fc.integer({ min: 1, max: 600 }), { minLength: 1, maxLength: 5 }),
        (key, counts) => {
          const total = counts.reduce((a, b) => a + b, 0);
          const expected = createCipheriv('aes-256-ctr', key, Buffer.alloc(16)).update(Buffer.alloc(total));
          const keystream = new Keystream(key);
          expect(Buffer.concat(counts.map((count) => keystream.next(count)))).toEqual(expected);
        },
      ),
    );
  });

  it('matches the NIST AESAVS vector for an all-zero key', () => {
    const start = Buffer.from(new Keystream(new Uint8Array(32)).next(12));
    expect(start.toString('hex')).toBe('dc95c078a2408989ad48a214');
  });
});
