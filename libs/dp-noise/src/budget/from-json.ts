/** Reads a stored budget. A damaged record is rejected, because skipping it would refund its charges. */
import { DpNoiseError } from '../errors';

function reject(path: string, expected: string): never {
  throw new DpNoiseError('invalid', `invalid stored value at ${path}: expected ${expected}`, { path });
}

/** Returns the fields of a JSON object. A string or UTF-8 bytes are parsed first. */
export function readObject(value: unknown, path: string): Record<string, unknown> {
  let parsed = ArrayBuffer.isView(value) ? new TextDecoder().decode(value as Uint8Array) : value;
  try {
    if (typeof parsed === 'string') parsed = JSON.parse(parsed.replace(/^\uFEFF/, ''));
  } catch {
    reject(path, 'valid JSON');
  }
  if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed)) reject(path, 'an object');
  return parsed as Record<string, unknown>;
}

export function readList<T>(value: unknown, path: string, readItem: (item: unknown, path: string) => T): T[] {
  if (!Array.isArray(value)) reject(path, 'an array');
  return value.map((item, i) => readItem(item, `${path}[${i}]`));
}

export function readCount(value: unknown, path: string): number {
  return Number.isSafeInteger(value) && (value as number) >= 0 ? (value as number) : reject(path, 'an integer >= 0');
}
