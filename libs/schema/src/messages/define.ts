import type * as z from 'zod';
import { type Bytes, encodeCanonical } from '../codec/canonical-cbor';
import { CborReader, MAX_MISPLACED_ITEMS } from '../codec/cbor-reader';
import { truncateInvalidLists } from '../codec/invalid-lists';
import { computeItemLimits, MAX_MESSAGE_ITEMS } from '../codec/item-limits';
import { computeOutline, type Outline } from '../codec/outline';
import { toSchemaNode } from '../codec/schema-node';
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

/** A message with at most this many items is validated in one pass, because it cannot have too many issues. */
const MAX_UNTRUNCATED_ITEMS = 2048;

export interface MessageOptions {
  /**
   * Memoises decoding by array identity and returns a frozen value. Use it for large documents that every step of a
   * round reads. The caller must not modify the array afterwards.
   */
  readonly remember?: boolean;
}

/**
 * Defines a message type. Its decoder rejects more items than the schema allows, and more than 2^24 items in any case,
 * of which 2^23 may be maps, arrays or byte strings.
 */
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
  const allowed = computeItemLimits(schema);
  let outline: Outline | undefined;
  const read = (bytes: Bytes, copies: boolean): T => {
    checkBytes('bytes', bytes);
    if (bytes.length > maxBytes)
      throw new SecaggError(
        'too_large',
        `${type}: the message is too large (${bytes.length} bytes, limit: ${maxBytes})`,
      );
    countUse(bytes);
    const limits = {
      items: Math.min(allowed.items, MAX_MESSAGE_ITEMS.items),
      objects: Math.min(allowed.objects, MAX_MESSAGE_ITEMS.objects, 1000 + bytes.length / MIN_OBJECT_BYTES),
    };
    // Every item takes a byte, so only a large message can have too many misplaced items.
    const isLarge = bytes.length > MAX_MISPLACED_ITEMS;
    if (isLarge) outline ??= computeOutline([toSchemaNode(schema)]);
    const reader = new CborReader(bytes, copies, limits, isLarge ? outline : undefined);
    const value = reader.decode();
    if (reader.itemCount > MAX_UNTRUNCATED_ITEMS) truncateInvalidLists(toSchemaNode(schema), value);
    return check(value);
  };
  const decode = (bytes: Bytes): T => read(bytes, true);
  return {
    type,
    maxBytes,
    schema,
    encode: (value) => countUse(encodeCanonical(check(value))),
    decode: options.remember ? remembered(decode) : decode,
    view: (bytes) => read(bytes, false),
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
