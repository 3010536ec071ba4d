/** Writes the canonical encoding of a value (see canonical-cbor.ts). */
import { SecaggError } from '../problems';
import { checkByteList, isBytes } from '../bytes';

/** Wraps pre-encoded CBOR to embed it verbatim in a value. The caller must ensure that it is canonical. */
export class Encoded {
  constructor(readonly parts: readonly Uint8Array[]) {
    checkByteList('parts', parts);
  }
}

const MAJOR = { unsigned: 0x00, negative: 0x20, bytes: 0x40, text: 0x60, array: 0x80, map: 0xa0 } as const;
const FALSE = 0xf4;
const TRUE = 0xf5;
const NULL = 0xf6;
const MAX_HEAD_BYTES = 9;

const utf8 = new TextEncoder();
const loneSurrogate = /\p{Surrogate}/u;
const nonAscii = /[^\0-\x7f]/;

// A scratch buffer shared by all calls, large enough for most messages. It is zeroed after each call, because some
// messages contain secrets.
const shared = new Uint8Array(64 * 1024);
/** Byte strings of at least this size bypass the scratch buffer and are copied directly into the result. */
const LONG_BYTES = 2048;

export class CborWriter {
  /** The output that precedes the scratch buffer's contents: flushed buffers and long byte strings. */
  private readonly parts: Uint8Array[] = [];
  private readonly flushed: Uint8Array[] = [];
  private partsLength = 0;
  private end = 0;

  /** Encodes one value. Throws `invalid` if the value is not in the supported subset. */
  encode(value: unknown): Uint8Array {
    try {
      this.write(value);
      if (this.parts.length === 0) return shared.slice(0, this.end);
      const result = new Uint8Array(this.partsLength + this.end);
      let at = 0;
      for (const part of this.parts) {
        result.set(part, at);
        at += part.length;
      }
      result.set(shared.subarray(0, this.end), at);
      return result;
    } finally {
      shared.fill(0, 0, this.end);
      for (const part of this.flushed) part.fill(0);
    }
  }

  private write(value: unknown): void {
    if (typeof value === 'number') this.writeInteger(value);
    else if (typeof value === 'string') this.writeText(value);
    else if (isBytes(value)) this.writeBytes(value);
    else if (Array.isArray(value)) this.writeArray(value);
    else if (value === null) this.writeByte(NULL);
    else if (typeof value === 'boolean') this.writeByte(value ? TRUE : FALSE);
    else if (value instanceof Encoded) this.writeEncoded(value);
    else if (typeof value === 'object') this.writeMap(value as Record<string, unknown>);
    else throw new SecaggError('invalid', `cannot encode a value of type ${typeof value}`);
  }

  private writeInteger(value: number): void {
    if (!Number.isSafeInteger(value) || Object.is(value, -0))
      throw new SecaggError('invalid', 'only safe integers can be encoded');
    if (value >= 0) this.writeHead(MAJOR.unsigned, value);
    else this.writeHead(MAJOR.negative, -1 - value);
  }

  private writeText(text: string): void {
    if (text.length < LONG_BYTES && this.writeAscii(text)) return;
    if (loneSurrogate.test(text)) throw new SecaggError('invalid', 'only well-formed Unicode can be encoded');
    const bytes = utf8.encode(text);
    this.writeHead(MAJOR.text, bytes.length);
    this.append(bytes);
  }

  /** Fast path for short ASCII strings, where a loop beats a native call. Returns false for any other string. */
  private writeAscii(text: string): boolean {
    this.reserve(MAX_HEAD_BYTES + text.length);
    const start = this.end;
    this.writeHead(MAJOR.text, text.length);
    let all = 0;
    const at = this.end;
    for (let i = 0; i < text.length; i++) all |= shared[at + i] = text.charCodeAt(i);
    this.end += text.length;
    if (all < 0x80) return true;
    shared.fill(0, start, this.end);
    this.end = start;
    return false;
  }

  private writeBytes(bytes: Uint8Array): void {
    this.writeHead(MAJOR.bytes, bytes.length);
    this.append(bytes);
  }

  private writeArray(items: readonly unknown[]): void {
    this.writeHead(MAJOR.array, items.length);
    for (const item of items) this.write(item);
  }

  private writeMap(map: Record<string, unknown>): void {
    const keys = Object.keys(map).filter((key) => map[key] !== undefined);
    sortByEncoding(keys);
    this.writeHead(MAJOR.map, keys.length);
    for (const key of keys) {
      if (key === '__proto__') throw new SecaggError('invalid', 'a map cannot have the key __proto__');
      this.writeText(key);
      this.write(map[key]);
    }
  }

  private writeEncoded({ parts }: Encoded): void {
    this.flush();
    for (const part of parts) this.addPart(part);
  }

  /** Writes a major type and its argument in shortest form (RFC 8949 section 3). */
  private writeHead(major: number, argument: number): void {
    this.reserve(MAX_HEAD_BYTES);
    if (argument < 24) {
      shared[this.end++] = major | argument;
    } else if (argument < 0x100) {
      shared[this.end++] = major | 24;
      shared[this.end++] = argument;
    } else if (argument < 0x10000) {
      shared[this.end++] = major | 25;
      this.writeUnsigned(argument, 2);
    } else if (argument < 0x100000000) {
      shared[this.end++] = major | 26;
      this.writeUnsigned(argument, 4);
    } else {
      shared[this.end++] = major | 27;
      this.writeUnsigned(Math.floor(argument / 2 ** 32), 4);
      this.writeUnsigned(argument % 2 ** 32, 4);
    }
  }

  /** Writes a big-endian integer into space that has already been reserved. */
  private writeUnsigned(value: number, size: number): void {
    for (let shift = 8 * (size - 1); shift >= 0; shift -= 8) shared[this.end++] = value >>> shift;
  }

  private writeByte(byte: number): void {
    this.reserve(1);
    shared[this.end++] = byte;
  }

  private append(bytes: Uint8Array): void {
    if (bytes.length >= LONG_BYTES) {
      this.flush();
      this.addPart(bytes);
      return;
    }
    this.reserve(bytes.length);
    shared.set(bytes, this.end);
    this.end += bytes.length;
  }

  /** Ensures that the scratch buffer has space for `length` bytes, which must be at most {@link LONG_BYTES}. */
  private reserve(length: number): void {
    if (this.end + length > shared.length) this.flush();
  }

  private flush(): void {
    if (this.end === 0) return;
    const part = shared.slice(0, this.end);
    this.flushed.push(part);
    this.addPart(part);
    shared.fill(0, 0, this.end);
    this.end = 0;
  }

  private addPart(part: Uint8Array): void {
    this.parts.push(part);
    this.partsLength += part.length;
  }
}

/** Sorts keys in place by their encoding. A head encodes the length, so that means by byte length and then bytewise. */
function sortByEncoding(keys: string[]): void {
  if (keys.some((key) => nonAscii.test(key))) {
    const encoded = new Map(keys.map((key) => [key, utf8.encode(key)]));
    const getBytes = (key: string) => encoded.get(key) as Uint8Array;
    keys.sort((a, b) => compareBytes(getBytes(a), getBytes(b)));
    return;
  }
  // Use insertion sort, because maps are small and previously decoded ones are already sorted.
  for (let i = 1; i < keys.length; i++) {
    const key = keys[i];
    let j = i;
    for (; j > 0 && isAfter(keys[j - 1], key); j--) keys[j] = keys[j - 1];
    keys[j] = key;
  }
}

/** Orders byte strings by length and then bytewise. */
function compareBytes(a: Uint8Array, b: Uint8Array): number {
  let difference = a.length - b.length;
  for (let i = 0; difference === 0 && i < a.length; i++) difference = a[i] - b[i];
  return difference;
}

const isAfter = (a: string, b: string): boolean => (a.length === b.length ? a > b : a.length > b.length);
