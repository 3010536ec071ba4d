import * as fc from 'fast-check';
import { Kernel, type KernelKind } from '../kernel';
import { forEachBlock, pack, unpack } from './words';

describe.each<KernelKind>(['simd', 'scalar'])('the %s kernel', (kind) => {
  const kernel = new Kernel(kind);
  const start = kernel.take(0);

  it('adds packed words and wipes its memory', async () => {
    const vector = fc.constantFrom(16, 35, 48).chain((bits) =>
      fc.record({
        bits: fc.constant(bits),
        list: fc.array(fc.integer({ min: 0, max: 2 ** bits - 1 }), { minLength: 1, maxLength: 30 }),
      }),
    );
    await fc.assert(
      fc.property(vector, fc.bigInt(0n, 2n ** 64n - 1n), ({ bits, list }, before) => {
        const words = new BigUint64Array(list.length).fill(before);
        const packed = pack(Float64Array.from(list), bits);
        forEachBlock(
          words,
          ({ words: at, other, count }) => {
            kernel.bytes(other, packed.length).set(packed);
            kernel.call.addWords(at, other, count, bits);
          },
          kernel,
        );
        expect([...words]).toEqual(list.map((word) => BigInt.asUintN(64, before + BigInt(word))));
      }),
    );
    expect(kernel.bytes(start, kernel.call.memory.buffer.byteLength - start).every((byte) => byte === 0)).toBe(true);
  });
});

it('wipes the intermediate copies of packed and unpacked words', () => {
  const [Words, copies] = [BigUint64Array, [] as BigUint64Array[]];
  // The kernel also creates views of its memory, which have a buffer as their first argument.
  globalThis.BigUint64Array = new Proxy(Words, {
    construct(target, args) {
      const words = Reflect.construct(target, args) as BigUint64Array;
      if (typeof args[0] === 'number') copies.push(words);
      return words;
    },
  });
  try {
    expect(unpack(pack(Float64Array.of(5, 7), 48), 48, 2)).toEqual(Float64Array.of(5, 7));
  } finally {
    globalThis.BigUint64Array = Words;
  }
  expect(copies.map((words) => words.some(Boolean))).toEqual([false, false]);
});
