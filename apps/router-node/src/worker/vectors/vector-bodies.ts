/**
 * Parses and formats the HTTP bodies that contain vectors. A long JSON vector takes tens of milliseconds, so this runs
 * in the worker thread. On the main thread, it would delay rankings and the node's messages to the coordinator.
 */
import { decodeText, parseJson } from '@secagg/host/json-text';
import { SecaggError } from '@secagg/schema';
import {
  MAX_VECTOR_LENGTH,
  parseVector,
  type VectorFormat,
  vectorFromBytes,
} from '@secagg/schema/internal/layout/vector';

export interface VectorBody {
  readonly body: Uint8Array;
  readonly format: VectorFormat | 'json';
}

/** The fields of a JSON object. Each `Float64Array` is written as an array of numbers. */
export type VectorFields = Readonly<Record<string, unknown>>;

/**
 * Parses a submitted vector. The caller must still compare its length with the cluster's.
 * @throws SecaggError `malformed`, `too_large` or `invalid` unless the body is a list of at most 100,000 finite numbers
 */
export function parseVectorBody({ body, format }: VectorBody): Float64Array {
  const vector = parseVector(format === 'json' ? parseJsonElements(body) : vectorFromBytes(body, format));
  if (vector.length <= MAX_VECTOR_LENGTH) return vector;
  const problem = `invalid vector: expected at most ${MAX_VECTOR_LENGTH} elements, got ${vector.length}`;
  const hint = format === 'float32' ? '; if the elements are float64, use ?format=float64' : '';
  throw new SecaggError('invalid', problem + hint, { path: 'vector' });
}

function parseJsonElements(body: Uint8Array): unknown {
  const text = decodeText(body);
  // Python's json module writes these literals, which are not JSON.
  const literal = /NaN|Infinity/.exec(text);
  if (literal)
    throw new SecaggError('invalid', `invalid vector: expected finite numbers, got ${literal[0]}`, { path: 'vector' });
  return parseJson(text, 'the body');
}

export function formatVectorJson(fields: VectorFields): Uint8Array {
  const entries = Object.entries(fields).map(([name, value]) => [
    name,
    ArrayBuffer.isView(value) ? Array.from(value as Float64Array) : value,
  ]);
  return new TextEncoder().encode(JSON.stringify(Object.fromEntries(entries)));
}
