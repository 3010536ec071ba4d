/** Helpers for sending and storing binary protocol messages as JSON. */
import { type Bytes, SecaggError } from '@secagg/schema';
import { isBytes } from '@secagg/schema/internal/bytes';
import type * as z from 'zod';

export const toBase64 = (bytes: Bytes): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64');

/** Makes `JSON.stringify` write these bytes as base64 instead of an object with one property per byte. */
export const withBase64Json = (bytes: Bytes): Bytes =>
  Object.defineProperty(bytes, 'toJSON', { value: () => toBase64(bytes) });

/**
 * Returns bytes unchanged and decodes base64.
 * @throws SecaggError `malformed` for any other value.
 */
export function readBytes(value: unknown, name: string): Bytes {
  if (isBytes(value)) return value;
  const bytes = typeof value === 'string' ? Buffer.from(value, 'base64') : undefined;
  if (!bytes || bytes.toString('base64') !== value)
    throw new SecaggError('malformed', `invalid ${name}: expected bytes or a base64 string`, { path: name });
  return new Uint8Array(bytes);
}

/** Large enough for the base64 form of the largest contribution. */
export const MAX_JSON_LENGTH = 32 * 1024 * 1024;

/**
 * Validates JSON, given as text, as UTF-8 bytes or as a parsed value. Errors never quote the input, because it may
 * contain secret keys.
 * @throws SecaggError `too_large` or `malformed`.
 */
export function parseJson<T>(schema: z.ZodType<T>, json: unknown, name: string, maxLength = MAX_JSON_LENGTH): T {
  let value = json;
  if (typeof json === 'string' || ArrayBuffer.isView(json)) {
    const { length } = json as string | Bytes;
    if (length > maxLength)
      throw new SecaggError('too_large', `invalid ${name}: expected at most ${maxLength} bytes, got ${length}`);
    try {
      const text = typeof json === 'string' ? json : new TextDecoder().decode(json as Bytes);
      value = JSON.parse(text.replace(/^\uFEFF/, ''));
    } catch {
      throw new SecaggError('malformed', `invalid ${name}: expected JSON`);
    }
  }
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  const path = issue.path.join('.');
  throw new SecaggError('malformed', `invalid ${name}${path && ` at ${path}`}: ${issue.message}`, { path });
}

/**
 * Stores a party's keys and state, replacing the previous version. It must return or resolve only when the text is
 * durable. The text contains secret keys.
 */
export type SaveKeys = (json: string) => unknown;

/** Returns a function that saves the current state of `keys`. Saves never overlap, so the latest state is stored last. */
export function createSaver(keys: object, save: SaveKeys): () => Promise<void> {
  let previous = Promise.resolve();
  const write = async (): Promise<void> => void (await save(JSON.stringify(keys)));
  return () => (previous = previous.then(write, write));
}
