import { createCipheriv, randomBytes } from 'node:crypto';
import * as fc from 'fast-check';
import { pack, unpack, WordSum } from './words';

const mod = (value: bigint, bits: number) => BigInt.asUintN(bits, value);

function keystreamByDefinition(key: Uint8Array, dimension: number, limbs: 1 | 3 = 3): bigint[] {
  const width = 2 * limbs;
  const stream = createCipheriv('aes-256-ctr', key, Buffer.alloc(16)).update(Buffer.alloc(width * dimension));
  return Array.from({ length: dimension }, (_, i) => BigInt(stream.readUIntLE(width * i, width)));
}

const packWords = (words: bigint[], bits: number) =>
  pack(
    Float64Array.from(words, (word) => Number(mod(word, bits))),
    bits,
  );

/** Generates vector shapes and sequences of operations to compare with BigInt arithmetic. */
const shape = fc.record({ bits: fc.integer({ min: 1, max: 48 }), dimension: fc.integer({ min: 1, max: 40 }) });
const steps = shape.chain(({ bits, dimension }) => {
  const limit = 2 ** (bits - 1) - 1;
  const words = fc.array(fc.bigInt(0n, 2n ** BigInt(bits) - 1n), { minLength: dimension, maxLength: dimension });
  const integers = fc.array(fc.integer({ min: -limit, max: limit }), { minLength: dimension, maxLength: dimension });
  const step = fc.oneof(
    fc.record({ kind: fc.constant('packed' as const), words }),
    fc.record({ kind: fc.constant('subtract' as const), words }),
    fc.record({ kind: fc.constant('integers' as const), integers }),
    fc.record({ kind: fc.constant('keystream' as const), key: fc.uint8Array({ minLength: 32, maxLength: 32 }) }),
  );
  return fc.record({
    bits: fc.constant(bits),
    dimension: fc.constant(dimension),
    limbs: fc.constantFrom(...(bits <= 16 ? ([1, 3] as const) : ([3] as const))),
    list: fc.array(step, { maxLength: 12 }),
  });
});

describe('WordSum', () => {
  it('agrees with BigInt arithmetic mod 2^b after every step', async () => {
    await fc.assert(
      fc.property(steps, ({ bits, dimension, limbs, list }) => {
        const sum = new WordSum(dimension, bits, limbs);
        let expected = new Array<bigint>(dimension).fill(0n);
        for (const step of list) {
          if (step.kind === 'packed') {
            sum.addPacked(packWords(step.words, bits));
            expected = expected.map((word, i) => word + step.words[i]);
          } else if (step.kind === 'subtract') {
            const other = new WordSum(dimension, bits);
            other.addPacked(packWords(step.words, bits));
            sum.subtract(other);
            expected = expected.map((word, i) => word - step.words[i]);
          } else if (step.kind === 'integers') {
            sum.addIntegers(Float64Array.from(step.integers));
            expected = expected.map((word, i) => word + BigInt(step.integers[i]));
          } else {
            sum.addKeystream(step.key);
            const stream = keystreamByDefinition(step.key, dimension, limbs);
            expected = expected.map((word, i) => word + stream[i]);
          }
          expect(sum.toPacked()).toEqual(packWords(expected, bits));
          expect([...sum.toSigned()].map(BigInt)).toEqual(expected.map((word) => BigInt.asIntN(bits, word)));
        }
      }),
    );
  });

  it('stays correct when sums overflow 64 bits', () => {
    const bits = 48;
    const largest = pack(Float64Array.of(2 ** 48 - 1, 2 ** 48 - 2 ** 16, 2 ** 32 - 1), bits);
    const sum = new WordSum(3, bits);
    const ones = new WordSum(3, bits);
    ones.addPacked(pack(Float64Array.of(0, 2 ** 47, 1), bits));
    const times = 65535 * 2 + 17;
    for (let i = 0; i < times; i++) sum.addPacked(largest);
    for (let i = 0; i < times; i++) sum.subtract(ones);
    const n = BigInt(times);
    const expected = [n * (2n ** 48n - 1n), n * (2n ** 48n - 2n ** 16n - 2n ** 47n), n * (2n ** 32n - 2n)];
    expect(sum.toPacked()).toEqual(packWords(expected, bits));
  });

  it.each([
    [16, 1],
    [40, 3],
    [48, 3],
  ] as const)('sums %i-bit words across several blocks', (bits, limbs) => {
    const dimension = 33_013;
    const key = randomBytes(32);
    const sum = new WordSum(dimension, bits, limbs);
    sum.addKeystream(key);
    sum.addKeystream(key);
    const packed = sum.toPacked();
    sum.addPacked(packed);
    const expected = keystreamByDefinition(key, dimension, limbs).map((word) => Number(mod(4n * word, bits)));
    const words = unpack(sum.toPacked(), bits, dimension);
    // Report only the first wrong word, because Jest needs minutes to print the difference of such long arrays.
    expect(expected.findIndex((word, i) => word !== words[i])).toBe(-1);
  });

  it('adds a batch of keystreams of any size', () => {
    const keys = Array.from({ length: 131 }, (_, i) => new Uint8Array(32).fill(i));
    const [together, oneByOne] = [new WordSum(17_000, 40), new WordSum(17_000, 40)];
    together.addKeystreams(keys);
    for (const key of keys) oneByOne.addKeystream(key);
    expect(together.toPacked()).toEqual(oneByOne.toPacked());
  });

  it('reads extreme values with the correct sign', () => {
    const sum = new WordSum(4, 48);
    sum.addPacked(pack(Float64Array.of(2 ** 47 - 1, 2 ** 47, 2 ** 48 - 1, 0), 48));
    expect([...sum.toSigned()]).toEqual([2 ** 47 - 1, -(2 ** 47), -1, 0]);
    const bit = new WordSum(2, 1);
    bit.addPacked(pack(Float64Array.of(0, 1), 1));
    expect([...bit.toSigned()]).toEqual([0, -1]);
  });

  it('subtracts without modifying the subtrahend, and from itself', () => {
    const sum = new WordSum(5, 37);
    sum.addKeystream(new Uint8Array(32).fill(1));
    const before = sum.toPacked();
    const other = new WordSum(5, 37);
    other.subtract(sum);
    expect(sum.toPacked()).toEqual(before);
    sum.subtract(sum);
    expect([...sum.toSigned()]).toEqual([0, 0, 0, 0, 0]);
  });

  it('is unchanged after rejecting an input', () => {
    const sum = new WordSum(3, 10);
    sum.addIntegers(Float64Array.of(1, -2, 3));
    const before = sum.toPacked();
    const rejections: [() => void, string][] = [
      [() => sum.addPacked(new Uint8Array(3)), 'malformed'],
      [() => sum.addPacked(new Uint8Array(4).fill(255)), 'not_canonical'],
      [() => sum.addIntegers(Float64Array.of(1, 2)), 'invalid'],
      [() => sum.subtract(new WordSum(3, 11)), 'invalid'],
      [() => sum.subtract(new WordSum(2, 10)), 'invalid'],
      ...[512, -512, 0.5, Number.NaN, Infinity].map((bad): [() => void, string] => [
        () => sum.addIntegers(Float64Array.of(0, 0, bad)),
        'invalid',
      ]),
    ];
    for (const [refused, code] of rejections) expect(refused).toThrow(expect.objectContaining({ code }));
    expect(sum.toPacked()).toEqual(before);
  });

  it('is zero and reusable after wiping', () => {
    const sum = new WordSum(3, 20);
    sum.addKeystream(new Uint8Array(32));
    sum.wipe();
    expect([...sum.toSigned()]).toEqual([0, 0, 0]);
    sum.addIntegers(Float64Array.of(4, -5, 6));
    expect([...sum.toSigned()]).toEqual([4, -5, 6]);
  });
});
