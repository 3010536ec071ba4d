import { MAX_VECTOR_LENGTH, vectorToBytes } from '@secagg/schema/internal/layout/vector';
import { formatVectorJson, parseVectorBody } from './vector-bodies';

const longest = Float64Array.from({ length: MAX_VECTOR_LENGTH }, (_, i) => Math.sin(i) / 300);
const toJson = (values: readonly number[]) => ({ body: Buffer.from(JSON.stringify(values)), format: 'json' as const });
const isLongest = (vector: ArrayLike<number>) =>
  vector.length === longest.length && longest.every((value, i) => value === vector[i]);

it('parses the longest vector exactly from JSON and from float64', () => {
  expect(isLongest(parseVectorBody(toJson([...longest])))).toBe(true);
  expect(isLongest(parseVectorBody({ body: vectorToBytes(longest), format: 'float64' }))).toBe(true);
});

it('rejects one element more than the maximum', () => {
  expect(() => parseVectorBody(toJson([...longest, 0]))).toThrow('expected at most 100000 elements, got 100001');
});

it('suggests float64 if a float32 body has too many elements', () => {
  const body = new Uint8Array(8 * MAX_VECTOR_LENGTH);
  expect(() => parseVectorBody({ body, format: 'float32' })).toThrow('use ?format=float64');
});

it('formats a typed array as a JSON array', () => {
  const text = Buffer.from(formatVectorJson({ round: 3, mean: Float64Array.of(0.1, -2) })).toString();
  expect(text).toBe('{"round":3,"mean":[0.1,-2]}');
});
