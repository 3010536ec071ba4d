import * as fc from 'fast-check';
import { pack, packedLength, unpack } from './words';

/** A direct implementation of the specified encoding, as one little-endian integer. */
function packByDefinition(words: readonly bigint[], bits: number): number[] {
  const whole = words.reduce((sum, word, i) => sum + (word << BigInt(i * bits)), 0n);
  return Array.from({ length: Math.ceil((words.length * bits) / 8) }, (_, i) =>
    Number((whole >> BigInt(8 * i)) & 255n),
  );
}

const wordBits = fc.integer({ min: 1, max: 48 });
const vector = wordBits.chain((bits) =>
  fc.record({
    bits: fc.constant(bits),
    words: fc.array(
      fc.oneof(fc.integer({ min: 0, max: 2 ** bits - 1 }), fc.constantFrom(0, 2 ** bits - 1, 2 ** (bits - 1))),
      {
        minLength: 1,
        maxLength: 70,
      },
    ),
  }),
);

describe('vector packing', () => {
  it('concatenates the words into one little-endian integer', async () => {
    await fc.assert(
      fc.property(vector, ({ bits, words }) => {
        expect([...pack(Float64Array.from(words), bits)]).toEqual(packByDefinition(words.map(BigInt), bits));
      }),
    );
  });

  it('round-trips from any offset in a larger buffer', async () => {
    await fc.assert(
      fc.property(vector, fc.nat(5), ({ bits, words }, shift) => {
        const packed = pack(Float64Array.from(words), bits);
        const surrounded = new Uint8Array(packed.length + 10).fill(0xff);
        surrounded.set(packed, shift);
        expect([...unpack(surrounded.subarray(shift, shift + packed.length), bits, words.length)]).toEqual(words);
      }),
    );
  });

  it.each([1, 7, 8, 15, 16, 17, 31, 32, 33, 40, 42, 47, 48])(
    'preserves %i-bit words across block boundaries',
    (bits) => {
      const dimension = 17_001;
      const words = Float64Array.from({ length: dimension }, (_, i) => (i * 2654435761 * 1013) % 2 ** bits);
      const packed = pack(words, bits);
      expect(packed.length).toBe(packedLength(dimension, bits));
      expect(unpack(packed, bits, dimension)).toEqual(words);
      const whole = packByDefinition([...words.subarray(16_378, 16_394)].map(BigInt), bits);
      // Words 16,376 and 16,384 start on a byte boundary for every word size.
      expect([...pack(words.subarray(16_378, 16_394), bits)]).toEqual(whole);
      expect([...unpack(packed.subarray((16_376 * bits) / 8, (16_392 * bits) / 8), bits, 16)]).toEqual([
        ...words.subarray(16_376, 16_392),
      ]);
    },
  );

  it('rejects input of the wrong length', async () => {
    await fc.assert(
      fc.property(vector, fc.constantFrom(-1, 1, 2), ({ bits, words }, difference) => {
        const length = packedLength(words.length, bits) + difference;
        expect(() => unpack(new Uint8Array(length), bits, words.length)).toThrow(
          expect.objectContaining({ code: 'malformed' }),
        );
      }),
    );
  });

  it('rejects non-zero padding bits', async () => {
    await fc.assert(
      fc.property(vector, ({ bits, words }) => {
        const packed = pack(Float64Array.from(words), bits);
        for (let bit = bits * words.length; bit < 8 * packed.length; bit++) {
          const bent = Uint8Array.from(packed);
          bent[bent.length - 1] |= 1 << (bit % 8);
          expect(() => unpack(bent, bits, words.length)).toThrow(expect.objectContaining({ code: 'not_canonical' }));
        }
      }),
    );
  });

  it.each([
    ['negative', -1, 8],
    ['equal to the modulus', 256, 8],
    ['fractional', 0.5, 8],
    ['NaN', Number.NaN, 8],
    ['too large for any word', 2 ** 48, 48],
  ])('rejects a word that is %s', (_, word, bits) => {
    expect(() => pack(Float64Array.of(1, word), bits)).toThrow(expect.objectContaining({ code: 'invalid' }));
  });

  it.each([
    [0, 8],
    [2 ** 24 + 1, 8],
    [1.5, 8],
    [4, 0],
    [4, 49],
    [4, 7.5],
  ])('rejects a shape of %p words of %p bits', (dimension, bits) => {
    expect(() => packedLength(dimension, bits)).toThrow(expect.objectContaining({ code: 'invalid' }));
  });
});
