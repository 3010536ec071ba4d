import {
  createVectorLayout,
  decodeVector,
  encodeVector,
  getVectorSensitivity,
} from '@secagg/schema/internal/layout/vector';
import * as fc from 'fast-check';
import { sumClippedExamples } from './clip-examples';

const LENGTH = 20;
const element = fc.oneof(fc.double({ min: -2, max: 2, noNaN: true }), fc.integer({ min: -9, max: 9 }), fc.constant(0));
const ordinary = fc.array(element, { minLength: LENGTH, maxLength: LENGTH });
const gradient = fc.oneof(
  { weight: 9, arbitrary: ordinary },
  { weight: 1, arbitrary: fc.array(fc.double(), { minLength: LENGTH, maxLength: LENGTH }) },
);

it('moves the encoded vector by at most the sensitivity per example', async () => {
  const shapes = fc.record({
    length: fc.constant(LENGTH),
    l2Bound: fc.constantFrom(0.001, 1, 7.5),
    maxExamples: fc.constantFrom(1, 3, 1000),
  });
  // Few units make the rounding error large.
  const units = fc.constantFrom(4, 100, 65_536);
  const property = fc.property(
    shapes,
    units,
    fc.array(gradient, { maxLength: 30 }),
    gradient,
    (shape, n, rest, added) => {
      const layout = createVectorLayout(shape, n);
      const [a, b] = [rest, [added, ...rest]].map((all) => encodeVector(layout, sumClippedExamples(all, shape)));
      expect(Math.hypot(...a.map((value, i) => value - b[i]))).toBeLessThanOrEqual(getVectorSensitivity(layout));
      expect(Math.max(...b.map(Math.abs))).toBeLessThanOrEqual(shape.maxExamples * n);
    },
  );
  await fc.assert(property, { numRuns: 500 });
});

it('scales only the examples that exceed the bound', () => {
  const shape = { length: 2, l2Bound: 1, maxExamples: 10 };
  const layout = createVectorLayout(shape, 65_536);
  const sum = sumClippedExamples(
    [
      [3, 4],
      [3, 4],
      [0.1, 0.2],
      [NaN, 1],
    ],
    shape,
  );
  expect([...decodeVector(layout, encodeVector(layout, sum))]).toEqual([
    expect.closeTo(1.3, 4),
    expect.closeTo(1.8, 4),
  ]);
});

it('rejects a gradient of the wrong length', () => {
  expect(() => sumClippedExamples([[1]], { length: 2, l2Bound: 1 })).toThrow('expected 2 elements, got 1');
});

it.each<[string, unknown]>([
  ['half-precision bits', Uint16Array.of(0x3800, 0xb800)],
  ['bytes', Buffer.of(1, 2)],
  [
    'nested arrays',
    [
      [1, 2],
      [3, 4],
    ],
  ],
  ['strings', ['1', '2']],
  ['null after NaN', [NaN, null]],
  ['a single number', 1],
  ['null', null],
])('rejects %s as a gradient', (_, values) => {
  expect(() => sumClippedExamples([values as never], { length: 2, l2Bound: 1 })).toThrow('invalid gradient');
});

it.each([undefined, 0, 1.5, '2'])('rejects the length %p', (length) => {
  expect(() => sumClippedExamples([], { length: length as never, l2Bound: 1 })).toThrow('invalid length');
});
