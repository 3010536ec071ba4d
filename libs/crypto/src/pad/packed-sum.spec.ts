import * as fc from 'fast-check';
import { PackedSum } from './packed-sum';
import { pack, unpack } from './words';

/** Includes lengths around the 64-word period and the 2,048-word block. */
const dimensions = fc.oneof(fc.integer({ min: 1, max: 130 }), fc.constantFrom(2047, 2048, 2049, 4200));

/** Repeats a short pattern in which the values that produce carries are common. */
const createWords = (bits: number, dimension: number) => {
  const word = fc.oneof(fc.integer({ min: 0, max: 2 ** bits - 1 }), fc.constantFrom(1, 2 ** (bits - 1), 2 ** bits - 1));
  return fc
    .array(word, { minLength: 1, maxLength: 7 })
    .map((pattern) => Float64Array.from({ length: dimension }, (_, i) => pattern[i % pattern.length]));
};

describe('PackedSum', () => {
  it.each(Array.from({ length: 48 }, (_, i) => i + 1))('adds and subtracts %i-bit words mod 2^b', async (bits) => {
    const steps = dimensions.chain((dimension) =>
      fc.array(fc.tuple(fc.boolean(), createWords(bits, dimension)), { minLength: 2, maxLength: 5 }),
    );
    await fc.assert(
      fc.property(steps, (list) => {
        const { length } = list[0][1];
        const sum = new PackedSum(length, bits);
        let expected = new Float64Array(length);
        for (const [isAdded, words] of list) {
          if (isAdded) sum.addPacked(pack(words, bits));
          else sum.subtractPacked(pack(words, bits));
          expected = expected.map((word, i) => (word + (isAdded ? words[i] : 2 ** bits - words[i])) % 2 ** bits);
        }
        return Buffer.from(sum.toPacked()).equals(pack(expected, bits));
      }),
      { numRuns: 12 },
    );
  });

  it('is unchanged after rejecting an input', () => {
    const sum = new PackedSum(3, 10);
    sum.addPacked(pack(Float64Array.of(1, 2, 3), 10));
    for (const method of ['addPacked', 'subtractPacked'] as const) {
      expect(() => sum[method](new Uint8Array(3))).toThrow(expect.objectContaining({ code: 'malformed' }));
      expect(() => sum[method](new Uint8Array(4).fill(255))).toThrow(
        expect.objectContaining({ code: 'not_canonical' }),
      );
    }
    expect([...unpack(sum.toPacked(), 10, 3)]).toEqual([1, 2, 3]);
  });

  it('does not change a returned sum when it is wiped', () => {
    const sum = new PackedSum(2, 8);
    sum.addPacked(Uint8Array.of(4, 5));
    const before = sum.toPacked();
    sum.wipe();
    expect([[...before], [...sum.toPacked()]]).toEqual([
      [4, 5],
      [0, 0],
    ]);
  });
});
