/**
 * Hashes a state object to detect changes. Equal contents give equal digests, regardless of the order of map entries.
 */
import { createHash } from 'node:crypto';
import { WordSum } from '@secagg/crypto/internal/pad/words';

/** @param seen caches digests by object, because every round references the same fleet documents */
export function fingerprint(value: unknown, seen = new Map<object, string>()): string {
  if (typeof value !== 'object' || value === null) return `${typeof value} ${String(value)}`;
  const known = seen.get(value);
  if (known !== undefined) return known;
  const result = createHash('sha256').update(serialise(value, seen)).digest('base64');
  seen.set(value, result);
  return result;
}

function serialise(value: object, seen: Map<object, string>): string {
  const hashItem = (item: unknown) => fingerprint(item, seen);
  if (value instanceof WordSum) return `sum ${Buffer.from(value.toPacked()).toString('base64')}`;
  if (value instanceof Uint8Array) return `bytes ${Buffer.from(value).toString('base64')}`;
  if (value instanceof Map)
    return `map ${[...value]
      .map(([key, item]) => `${hashItem(key)}=${hashItem(item)}`)
      .sort()
      .join()}`;
  if (value instanceof Set) return `set ${[...value].map(hashItem).sort().join()}`;
  if (Array.isArray(value)) return `array ${value.map(hashItem).join()}`;
  const entries = Object.entries(value).filter(([, item]) => typeof item !== 'function' && item !== undefined);
  return `object ${entries
    .map(([key, item]) => `${key}=${hashItem(item)}`)
    .sort()
    .join()}`;
}
