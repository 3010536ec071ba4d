/**
 * Combines the mutation strategies. A message is mutated as raw bytes, as a decoded value, or through a nested message.
 */
import { decodeCanonical } from '@secagg/schema';
import { type UnsafeDraw } from '@secagg/sandbox/random';
import { mutateBytes } from './bytes';
import { mutateValue, type Tree } from './values';

type Bytes = Uint8Array;

const trees = new WeakMap<Bytes, Tree | undefined>();

/** Decodes CBOR, or returns undefined if it is invalid. Results are cached because seed messages are reused often. */
export function decodeCached(bytes: Bytes): Tree | undefined {
  if (!trees.has(bytes)) trees.set(bytes, tryDecode(bytes));
  return trees.get(bytes);
}

function tryDecode(bytes: Bytes): Tree | undefined {
  try {
    return decodeCanonical(bytes) as Tree;
  } catch {
    return undefined;
  }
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
  return encodeTree(
    mutateValue(tree, draw, taken === undefined ? [] : [taken]),
    draw,
    draw.chance(0.1) ? someFaults : noFaults,
  );
}

/** Returns a copy in which one nested message is mutated, or undefined if no byte string contains a message. */
function mutateInside(tree: Tree, draw: UnsafeDraw, others: readonly Bytes[], crude: number): Tree | undefined {
  const root = structuredClone(tree);
  const found: { holder: Record<string, Tree>; key: string; bytes: Bytes }[] = [];
  const walk = (value: Tree): void => {
    if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return;
    const holder = value as Record<string, Tree>;
    for (const [key, item] of Object.entries(holder)) {
      if (item instanceof Uint8Array) {
        // Accept only maps and arrays. A digest or key could decode as a small integer by accident.
        if (item.length > 2 && (item[0] >> 5 === 5 || item[0] >> 5 === 4) && tryDecode(item) !== undefined)
          found.push({ holder, key, bytes: item });
      } else walk(item);
    }
  };
  walk(root);
  if (found.length === 0) return undefined;
  const { holder, key, bytes } = draw.pick(found);
  holder[key] = mutateMessage(bytes, draw, others, crude);
  return root;
}

/** The probability of each encoding error, at every position where it can occur. */
interface Faults {
  readonly widerHead: number;
  readonly mapOrder: number;
  readonly keyTwice: number;
  readonly asFloat: number;
}

const noFaults: Faults = { widerHead: 0, mapOrder: 0, keyTwice: 0, asFloat: 0 };
export const someFaults: Faults = { widerHead: 0.02, mapOrder: 0.05, keyTwice: 0.02, asFloat: 0.01 };

/** Encodes CBOR, optionally with non-canonical forms such as duplicate keys, unsorted keys and overlong integers. */
export function encodeTree(value: Tree, draw: UnsafeDraw, faults: Faults = noFaults): Uint8Array {
  const parts: Uint8Array[] = [];
  const write = (...bytes: number[]) => parts.push(Uint8Array.from(bytes));
  const head = (major: number, argument: number) => {
    const natural = argument < 24 ? 0 : argument < 2 ** 8 ? 1 : argument < 2 ** 16 ? 2 : argument < 2 ** 32 ? 4 : 8;
    const size =
      faults.widerHead > 0 && draw.chance(faults.widerHead)
        ? draw.pick([1, 2, 4, 8].filter((wide) => wide >= natural))
        : natural;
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
  const text = (string: string) => {
    const bytes = Buffer.from(string);
    head(3, bytes.length);
    parts.push(bytes);
  };
  const map = (entries: [string, Tree][]) => {
    const keyed = entries.map(([key, item]) => ({ key, item, bytes: Buffer.from(key) }));
    keyed.sort((a, b) => a.bytes.length - b.bytes.length || Buffer.compare(a.bytes, b.bytes));
    if (faults.mapOrder > 0 && draw.chance(faults.mapOrder)) keyed.reverse();
    if (faults.keyTwice > 0 && keyed.length > 0 && draw.chance(faults.keyTwice))
      keyed.push(keyed[draw.below(keyed.length)]);
    head(5, keyed.length);
    for (const { key, item } of keyed) {
      text(key);
      item_(item);
    }
  };
  const item_ = (item: Tree): void => {
    if (item === null) write(0xf6);
    else if (typeof item === 'boolean') write(item ? 0xf5 : 0xf4);
    else if (typeof item === 'number') {
      if (!Number.isSafeInteger(item) || (faults.asFloat > 0 && draw.chance(faults.asFloat))) float(item);
      else if (item < 0) head(1, -1 - item);
      else head(0, item);
    } else if (typeof item === 'string') text(item);
    else if (item instanceof Uint8Array) {
      head(2, item.length);
      parts.push(item);
    } else if (Array.isArray(item)) {
      head(4, item.length);
      item.forEach(item_);
    } else map(Object.entries(item));
  };
  item_(value);
  return new Uint8Array(Buffer.concat(parts));
}
