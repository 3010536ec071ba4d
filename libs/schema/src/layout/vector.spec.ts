import * as fc from 'fast-check';
import { roundLayoutSchema } from './layout';
import {
  createVectorLayout,
  decodeVector,
  encodeVector,
  getVectorResolution,
  measureVector,
  parseVector,
  vectorFromBytes,
  vectorToBytes,
} from './vector';

const RUNS = { numRuns: 300 };
const anyVector = fc.float64Array({ minLength: 1, maxLength: 40, noNaN: true, noDefaultInfinity: true });
const squaredNorm = (units: Float64Array) => units.reduce((sum, value) => sum + BigInt(value) ** 2n, 0n);

describe('parseVector', () => {
  it.each([
    [[1, 2], 'expected 3 elements, got 2'],
    [Float32Array.of(1, NaN, 3), 'expected a finite number at index 1, got NaN'],
    [Float64Array.of(1, 2, -Infinity), 'at index 2, got -Infinity'],
    [[1, null, 3], 'at index 1, got null'],
    [[1, '2', 3], 'at index 1, got a value of type string'],
    [[[1], [2], [3]], 'at index 0, got a nested array'],
    [new Uint8Array(3), 'expected a Float32Array, a Float64Array or an array of numbers'],
    [{ length: 3 }, 'expected a Float32Array'],
  ])('rejects %p', (values, message) => expect(() => parseVector(values, 3)).toThrow(message));
});

describe('encodeVector', () => {
  it('keeps any finite vector within the integer bound', async () => {
    const property = fc.property(anyVector, fc.integer({ min: 1, max: 2 ** 24 }), (vector, units) => {
      const encoded = encodeVector(createVectorLayout({ length: vector.length, l2Bound: 0.1 }, units), vector);
      expect(squaredNorm(encoded)).toBeLessThanOrEqual(BigInt(units) ** 2n);
    });
    await fc.assert(property, RUNS);
  });

  it('rounds towards zero if rounding up would exceed the bound', () => {
    // Each element is 0.6 units. Rounding all 10,000 up would give a norm of 100.
    const layout = createVectorLayout({ length: 10_000, l2Bound: 1 }, 60);
    expect(squaredNorm(encodeVector(layout, new Float64Array(10_000).fill(0.01)))).toBeLessThanOrEqual(3600n);
  });

  it('changes each element of a short vector by under one unit', async () => {
    const small = fc.float64Array({ minLength: 1, maxLength: 100, min: -0.25, max: 0.25, noNaN: true });
    const property = fc.property(small, (vector) => {
      const layout = createVectorLayout({ length: vector.length, l2Bound: 2.5 }, 2 ** 16);
      const errors = decodeVector(layout, encodeVector(layout, vector)).map((value, i) => Math.abs(value - vector[i]));
      expect(Math.max(...errors)).toBeLessThan(getVectorResolution(layout));
    });
    await fc.assert(property, RUNS);
  });

  it('preserves the direction of a vector whose norm overflows', () => {
    const vector = Float64Array.of(1.2e308, -1.6e308);
    const [x, y] = encodeVector(createVectorLayout({ length: 2, l2Bound: 1 }, 1000), vector);
    expect([x, y]).toEqual([600, -800]);
    expect(measureVector(vector, 1)).toEqual({ norm: Number.MAX_VALUE, clipped: true });
  });
});

describe('measureVector', () => {
  it('ignores the rounding error of a normalised Float32Array', () => {
    const { norm, clipped } = measureVector(parseVector(Float32Array.of(0.6, 0.8)), 1);
    expect(norm).toBeGreaterThan(1);
    expect(clipped).toBe(false);
  });
});

describe('binary vectors', () => {
  it('survive a round trip at an unaligned offset', async () => {
    const property = fc.property(anyVector, (vector) => {
      expect(vectorFromBytes(Uint8Array.from([0, ...vectorToBytes(vector)]).subarray(1))).toEqual(vector);
    });
    await fc.assert(property, RUNS);
  });

  it('are little-endian', () => {
    expect([...vectorFromBytes(Uint8Array.of(0, 0, 0xc0, 0x3f), 'float32')]).toEqual([1.5]);
  });

  it('must have a whole number of elements', () => {
    expect(() => vectorFromBytes(new Uint8Array(12))).toThrow('expected a multiple of 8 bytes, got 12');
  });
});

describe('a vector layout', () => {
  const vector = createVectorLayout({ length: 100_000, l2Bound: 1 }, 2 ** 16);
  const layout = { keys: [], fields: [], vector, max_requests_per_router: 1, max_participants: 1024, word_bits: 29 };

  it('is valid if its words hold the largest sum', () => {
    expect(roundLayoutSchema.safeParse(layout).success).toBe(true);
  });

  it.each([
    { word_bits: 28 },
    { keys: ['m:t'] },
    { max_requests_per_router: 2 },
    { vector: { ...vector, length: 100_001 } },
    { vector: undefined },
  ])('is invalid with %j', (change) =>
    expect(roundLayoutSchema.safeParse({ ...layout, ...change }).success).toBe(false),
  );
});
