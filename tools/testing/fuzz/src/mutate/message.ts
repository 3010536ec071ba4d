/**
 * Combines the mutation strategies. A message is mutated as raw bytes, as a decoded value, or through a nested message.
 */
import { decodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { type UnsafeDraw } from '@secagg/test-support/random';
import { mutateBytes } from './bytes';
import { listPlaces, mutateValue, put, type Tree } from './values';

type Bytes = Uint8Array;

const trees = new WeakMap<Bytes, Tree | undefined>();

/** Decodes CBOR, or returns undefined if it is invalid. Results are cached because seed messages are reused often. */
export function decodeCached(bytes: Bytes): Tree | undefined {
  const tree = trees.get(bytes) ?? unlessRefused(() => decodeCanonical(bytes) as Tree);
  trees.set(bytes, tree);
  return tree;
}

/**
 * @param others other encoded messages to take fragments from
 * @param crude the fraction of byte-level mutations, which rarely get past a decoder
 */
export function mutateMessage(bytes: Bytes, draw: UnsafeDraw, others: readonly Bytes[] = [], crude = 0.3): Bytes {
  if (draw.chance(crude)) return mutateBytes(bytes, draw, others);
  const tree = decodeCached(bytes);
  if (tree === undefined) return mutateBytes(bytes, draw, others);
  if (draw.chance(0.3)) {
    const inner = mutateInside(tree, draw, others, crude);
    if (inner !== undefined) return encodeTree(inner, draw, noFaults);
  }
  if (draw.chance(0.1)) return encodeTree(tree, draw, someFaults);
  const taken = others.length > 0 && draw.chance(0.3) ? decodeCached(draw.pick(others)) : undefined;
  const changed = mutateValue(tree, draw, taken === undefined ? [] : [taken]);
  return encodeTree(changed, draw, draw.chance(0.1) ? someFaults : noFaults);
}

/** Accepts only maps and arrays, because a digest or key could decode as a small integer by accident. */
export const isMessage = (value: Tree): value is Bytes =>
  value instanceof Uint8Array &&
  value.length > 2 &&
  [4, 5].includes(value[0] >> 5) &&
  decodeCached(value) !== undefined;

/** Returns a copy in which one nested message is mutated, or undefined if no byte string contains a message. */
function mutateInside(tree: Tree, draw: UnsafeDraw, others: readonly Bytes[], crude: number): Tree | undefined {
  const root = structuredClone(tree);
  const found = listPlaces(root).filter(({ value }) => isMessage(value));
  if (found.length === 0) return undefined;
  const place = draw.pick(found);
  put(place, mutateMessage(place.value as Bytes, draw, others, crude));
  return root;
}

/** The probability of each encoding error, at every position where it can occur. */
const noFaults = { widerHead: 0, mapOrder: 0, keyTwice: 0, asFloat: 0 };
export const someFaults = { widerHead: 0.02, mapOrder: 0.05, keyTwice: 0.02, asFloat: 0.01 };

/** Encodes CBOR, optionally with non-canonical forms such as duplicate keys, unsorted keys and overlong integers. */
export function encodeTree(value: Tree, draw: UnsafeDraw, faults = noFaults): Uint8Array {
  const parts: Uint8Array[] = [];
  const write = (...bytes: number[]) => parts.push(Uint8Array.from(bytes));
  const head = (major: number, argument: number) => {
    const natural = argument < 24 ? 0 : argument < 2 ** 8 ? 1 : argument < 2 ** 16 ? 2 : argument < 2 ** 32 ? 4 : 8;
    const size = draw.chance(faults.widerHead) ? draw.pick([1, 2, 4, 8].filter((wide) => wide >= natural)) : natural;
    if (size === 0) write((major << 5) | argument);
    else {
      const bytes = Buffer.alloc(9);
      bytes[0] = (major << 5) | (24 + Math.log2(size));
      bytes.writeBigUInt64BE(BigInt(argument) << BigInt(64 - 8 * size), 1);
      parts.push(new Uint8Array(bytes.subarray(0, 1 + size)));
    }
  };
  const float = (number: number) => {
    const bytes = Buffer.alloc(9, 0xfb);
    bytes.writeDoubleBE(number, 1);
    parts.push(new Uint8Array(bytes));
  };
  const string = (major: number, bytes: Bytes) => {
    head(major, bytes.length);
    parts.push(bytes);
  };
  const map = (entries: [string, Tree][]) => {
    const keyed = entries.map(([key, item]) => ({ item, bytes: Buffer.from(key) }));
    keyed.sort((a, b) => a.bytes.length - b.bytes.length || Buffer.compare(a.bytes, b.bytes));
    if (draw.chance(faults.mapOrder)) keyed.reverse();
    if (keyed.length > 0 && draw.chance(faults.keyTwice)) keyed.push(draw.pick(keyed));
    head(5, keyed.length);
    for (const { bytes, item } of keyed) {
      string(3, bytes);
      encode(item);
    }
  };
  const encode = (item: Tree): void => {
    if (item === null) write(0xf6);
    else if (typeof item === 'boolean') write(item ? 0xf5 : 0xf4);
    else if (typeof item === 'number') {
      if (!Number.isSafeInteger(item) || draw.chance(faults.asFloat)) float(item);
      else if (item < 0) head(1, -1 - item);
      else head(0, item);
    } else if (typeof item === 'string') string(3, Buffer.from(item));
    else if (item instanceof Uint8Array) string(2, item);
    else if (Array.isArray(item)) {
      head(4, item.length);
      item.forEach(encode);
    } else map(Object.entries(item));
  };
  encode(value);
  return new Uint8Array(Buffer.concat(parts));
}
