// Implements the deterministic CBOR subset in docs/design/protocol.md, "CBOR". The decoder reads exactly one item and
// rejects anything outside the subset. The encoder supports only flat maps.
import { check, fail } from './errors.mjs';

const MAX_DEPTH = 32;

export function decodeCbor(bytes, what) {
  const reader = { bytes, at: 0, what };
  const value = readItem(reader, 0);
  check(reader.at === bytes.length, 'malformed', `${what}: unexpected trailing bytes after the CBOR item`);
  return value;
}

function take(reader, count) {
  const end = reader.at + count;
  check(end <= reader.bytes.length, 'malformed', `${reader.what}: unexpected end of input`);
  const part = reader.bytes.subarray(reader.at, end);
  reader.at = end;
  return part;
}

// Reads the argument that follows an initial byte. Only the shortest encoding is accepted.
function readArgument(reader, info) {
  if (info < 24) return info;
  check(info <= 27, 'malformed', `${reader.what}: indefinite lengths and reserved encodings are not allowed`);
  const size = 1 << (info - 24);
  const raw = take(reader, size);
  let value = 0n;
  for (const byte of raw) value = (value << 8n) | BigInt(byte);
  const least = info === 24 ? 24n : 1n << BigInt(4 * size);
  check(value >= least, 'not_canonical', `${reader.what}: integer or length is not in its shortest encoding`);
  check(value <= BigInt(Number.MAX_SAFE_INTEGER), 'malformed', `${reader.what}: integer out of range`);
  return Number(value);
}

function readItem(reader, depth) {
  const initial = take(reader, 1)[0];
  const major = initial >> 5;
  const info = initial & 31;
  if (major === 7) return readSimple(reader, info);
  check(major !== 6, 'malformed', `${reader.what}: CBOR tags are not allowed`);
  const argument = readArgument(reader, info);
  switch (major) {
    case 0:
      return argument;
    case 1:
      check(argument < Number.MAX_SAFE_INTEGER, 'malformed', `${reader.what}: integer out of range`);
      return -1 - argument;
    case 2:
      return Buffer.from(take(reader, argument));
    case 3:
      return readText(reader, argument);
    default:
      check(depth < MAX_DEPTH, 'malformed', `${reader.what}: nesting exceeds ${MAX_DEPTH} levels`);
      return major === 4 ? readArray(reader, argument, depth + 1) : readMap(reader, argument, depth + 1);
  }
}

function readSimple(reader, info) {
  if (info === 20) return false;
  if (info === 21) return true;
  if (info === 22) return null;
  return fail('malformed', `${reader.what}: floats and simple values other than true, false and null are not allowed`);
}

function readText(reader, length) {
  const raw = Buffer.from(take(reader, length));
  const text = raw.toString('utf8');
  check(Buffer.from(text).equals(raw), 'malformed', `${reader.what}: text is not valid UTF-8`);
  return text;
}

function readArray(reader, length, depth) {
  const items = [];
  for (let i = 0; i < length; i++) items.push(readItem(reader, depth));
  return items;
}

function readMap(reader, length, depth) {
  const map = {};
  let previous;
  for (let i = 0; i < length; i++) {
    const start = reader.at;
    check(
      start < reader.bytes.length && reader.bytes[start] >> 5 === 3,
      'malformed',
      `${reader.what}: map keys must be text strings`,
    );
    const key = readItem(reader, depth);
    const encoded = reader.bytes.subarray(start, reader.at);
    if (previous !== undefined) {
      const order = Buffer.compare(previous, encoded);
      check(order !== 0, 'malformed', `${reader.what}: duplicate map key ${key}`);
      check(order < 0, 'not_canonical', `${reader.what}: map keys are not sorted`);
    }
    check(key !== '__proto__', 'malformed', `${reader.what}: the map key __proto__ is not allowed`);
    previous = encoded;
    map[key] = readItem(reader, depth);
  }
  return map;
}

function head(major, argument) {
  if (argument < 24) return Buffer.of((major << 5) | argument);
  const bytes = argument < 2 ** 8 ? 1 : argument < 2 ** 16 ? 2 : argument < 2 ** 32 ? 4 : 8;
  const raw = Buffer.alloc(8);
  raw.writeBigUInt64BE(BigInt(argument));
  return Buffer.concat([Buffer.of((major << 5) | (24 + Math.log2(bytes))), raw.subarray(8 - bytes)]);
}

function encodeValue(value) {
  if (typeof value === 'number') return head(0, value);
  const bytes = Buffer.from(value);
  return Buffer.concat([head(typeof value === 'string' ? 3 : 2, bytes.length), bytes]);
}

// Encodes a map whose values are strings, byte strings or non-negative integers.
export function encodeMap(map) {
  const entries = Object.entries(map).map(([name, value]) => [encodeValue(name), encodeValue(value)]);
  entries.sort(([a], [b]) => Buffer.compare(a, b));
  return Buffer.concat([head(5, entries.length), ...entries.flat()]);
}
