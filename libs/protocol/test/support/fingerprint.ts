/** Digests arbitrary state, so that tests can compare it cheaply after every call. */
import { hash } from 'node:crypto';
import { WordSum } from '@secagg/crypto/internal/pad/words';

/**
 * Returns a digest that is equal for equal content. It ignores the order of object keys, map entries and set entries,
 * and skips functions and undefined properties.
 */
export const fingerprint = (value: unknown): string => digest(value, new Map());

/** Strings longer than this are hashed. */
const SHORT = 100;

/** @param seen Cached digests of visited objects, because every round refers to the same fleet documents. */
function digest(value: unknown, seen: Map<object, string>): string {
  if (typeof value !== 'object' || value === null) return `${typeof value} ${String(value)}`;
  const known = seen.get(value);
  if (known !== undefined) return known;
  const text = described(value, seen);
  const result = text.length > SHORT ? `hash ${hash('sha256', text, 'base64')}` : text;
  seen.set(value, result);
  return result;
}

function described(value: object, seen: Map<object, string>): string {
  if (value instanceof WordSum) return bytes('sum', value.toPacked());
  if (ArrayBuffer.isView(value)) return bytes(value.constructor.name, value);
  if (value instanceof Map)
    return list(
      'map',
      [...value].map(([key, entry]) => list('entry', [digest(key, seen), digest(entry, seen)])).sort(),
    );
  if (value instanceof Set) return list('set', [...value].map((entry) => digest(entry, seen)).sort());
  if (Array.isArray(value))
    return list(
      'array',
      value.map((entry) => digest(entry, seen)),
    );
  const fields = value as Record<string, unknown>;
  const names = Object.keys(fields).filter((name) => !['function', 'undefined'].includes(typeof fields[name]));
  return list(
    'object',
    names.sort().flatMap((name) => [name, digest(fields[name], seen)]),
  );
}

/** Prefixes each item with its length, so that different lists never give the same string. */
const list = (kind: string, items: readonly string[]): string =>
  items.reduce((text, item) => `${text} ${item.length}:${item}`, kind);

const bytes = (kind: string, { buffer, byteOffset, byteLength }: ArrayBufferView): string =>
  `${kind} ${Buffer.from(buffer, byteOffset, byteLength).toString('base64')}`;
