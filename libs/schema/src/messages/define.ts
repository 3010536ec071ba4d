import type * as z from 'zod';
import { type Bytes, decodeCanonical, encodeCanonical, viewCanonical } from '../codec/canonical-cbor';
import { type ItemLimits, computeItemLimits } from '../codec/item-limits';
import { LazilyCompiled } from '../compiled-schema';
import { describeFirstIssue } from '../input';
import { SecaggError } from '../problems';
import { checkBytes } from '../bytes';

/** A wire message type: its name (which is also its signature domain), its schema and its maximum encoded size. */
export interface Message<T> {
  readonly type: string;
  readonly maxBytes: number;
  /** The message's schema. Byte strings are `Uint8Array`s. */
  readonly schema: z.ZodType<T>;
  encode(value: T): Bytes;
  /**
   * Decodes and validates a message.
   * @throws `too_large`, `malformed`, `not_canonical`, or `invalid` with the path of the first invalid field.
   */
  decode(bytes: Bytes): T;
  /**
   * Like `decode`, but returns byte strings as views of `bytes`, which must not be modified afterwards. Retaining any
   * view retains the whole buffer.
   */
  view(bytes: Bytes): T;
}

/**
 * A lower bound on the average encoded size of an object. Even the smallest map, `{ group, piece }`, takes 15 bytes,
 * and byte strings have content.
 */
const MIN_OBJECT_BYTES = 8;

/** Each this many bytes of a message count as one more use, because a long catalogue is slow to validate. */
const BYTES_PER_USE = 1024;

export interface MessageOptions {
  /**
   * Memoises decoding by array identity and returns a frozen value. Use it for large documents that every step of a
   * round reads. The caller must not modify the array afterwards.
   */
  readonly remember?: boolean;
}

export function defineMessage<T>(
  type: string,
  schema: z.ZodType<T>,
  maxBytes: number,
  options: MessageOptions = {},
): Message<T> {
  const checker = new LazilyCompiled(schema);
  const countUse = (bytes: Bytes): Bytes => {
    checker.countUses(1 + Math.floor(bytes.length / BYTES_PER_USE));
    return bytes;
  };
  const check = (value: unknown): T => {
    const result = checker.schema.safeParse(value);
    if (result.success) return result.data;
    const { path, message } = describeFirstIssue(result.error);
    throw new SecaggError('invalid', `${type}${path ? `.${path}` : ''}: ${message}`, { path });
  };
  const limits = computeItemLimits(schema);
  const reading =
    (read: (bytes: Bytes, limits: ItemLimits) => unknown) =>
    (bytes: Bytes): T => {
      checkBytes('bytes', bytes);
      if (bytes.length > maxBytes)
        throw new SecaggError(
          'too_large',
          `${type}: the message is too large (${bytes.length} bytes, limit: ${maxBytes})`,
        );
      const objects = Math.min(limits.objects, 1000 + bytes.length / MIN_OBJECT_BYTES);
      return check(read(countUse(bytes), { ...limits, objects }));
    };
  const decode = reading(decodeCanonical);
  return {
    type,
    maxBytes,
    schema,
    encode: (value) => countUse(encodeCanonical(check(value))),
    decode: options.remember ? remembered(decode) : decode,
    view: reading(viewCanonical),
  };
}

function remembered<T>(decode: (bytes: Bytes) => T): (bytes: Bytes) => T {
  const known = new WeakMap<Bytes, { value: T }>();
  return (bytes) => {
    const held = known.get(bytes);
    if (held) return held.value;
    const value = decode(bytes);
    freeze(value);
    known.set(bytes, { value });
    return value;
  };
}

/** Freezes a value recursively, except for byte strings, which cannot be frozen. */
function freeze(value: unknown): void {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return;
  Object.freeze(value);
  for (const inner of Array.isArray(value) ? value : Object.values(value)) freeze(inner);
}
