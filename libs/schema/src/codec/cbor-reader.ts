/** A strict reader for the subset of CBOR that messages use (see canonical-cbor.ts). */
import { type ItemLimits } from './item-limits';
import { type Outline } from './outline';
import { SecaggError } from '../problems';
import { checkBytes } from '../bytes';

/** Deep enough for any message, and far below the stack limit. */
const MAX_DEPTH = 32;

/**
 * The maximum number of items that an outline does not allow. It leaves space for the fields of later releases, so
 * that those are reported as unknown.
 */
export const MAX_MISPLACED_ITEMS = 2 ** 18;

/**
 * The size of a direct-mapped string cache, which must be a power of two. Field and party names repeat often, and a
 * cache hit is much faster than creating a string. A collision overwrites the slot.
 */
const TEXT_CACHE_SIZE = 4096;
const MAX_CACHED_TEXT_BYTES = 64;
const textCache = new Array<string>(TEXT_CACHE_SIZE).fill('');
/** A reusable array of character codes for each length, so that building a string allocates nothing else. */
const codesByLength = Array.from({ length: MAX_CACHED_TEXT_BYTES + 1 }, (_, length) => Array.from({ length }, () => 0));

/** A list of at least this many strings is a catalogue, which usually repeats in the next round's announcement. */
const MIN_REMEMBERED_STRINGS = 1024;
const MAX_REMEMBERED_BYTES = 2 * 1024 * 1024;
/** The last such list and the encoding of its items. Comparing the bytes is much faster than decoding them again. */
let lastList: { readonly bytes: Uint8Array; readonly items: readonly unknown[] } | undefined;

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

export class CborReader {
  private readonly bytes: Uint8Array;
  private at = 0;
  private seen = 0;
  private objects = 0;
  private misplaced = 0;

  /**
   * @param copies Whether to return byte strings as copies rather than views of `bytes`.
   * @param limits Limits on the number of items. Exceeding them throws `too_large`.
   * @param outline The expected structure, if it is known. Too many items outside it also throw `too_large`.
   */
  constructor(
    bytes: Uint8Array,
    private readonly copies: boolean,
    private readonly limits: ItemLimits,
    private readonly outline?: Outline,
  ) {
    checkBytes('bytes', bytes);
    // Convert to a plain Uint8Array, because `slice` on a Buffer does not copy.
    this.bytes = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /** The number of items that have been decoded. */
  get itemCount(): number {
    return this.seen;
  }

  /** Decodes the single item that spans the input. Throws `malformed` or `not_canonical`. */
  decode(): unknown {
    const value = this.read(0, this.outline);
    if (this.at !== this.bytes.length) throw malformed('trailing bytes after the item');
    return value;
  }

  items(): Uint8Array[] {
    const head = this.byte();
    const count = this.argument(head) * (head >> 5 === 5 ? 2 : 1);
    const items: Uint8Array[] = [];
    for (let i = 0; i < count; i++) {
      const start = this.at;
      this.skip();
      items.push(this.bytes.subarray(start, this.at));
    }
    return items;
  }

  private skip(): void {
    const head = this.byte();
    const kind = head >> 5;
    const argument = kind === 7 ? 0 : this.argument(head);
    if (kind === 2 || kind === 3) this.advance(argument);
    else if (kind >= 4) for (let i = 0; i < (kind === 5 ? 2 : 1) * argument; i++) this.skip();
  }

  private read(depth: number, outline: Outline | undefined): unknown {
    const head = this.byte();
    const kind = head >> 5;
    this.seen += 1;
    if (kind === 2 || kind === 4 || kind === 5) this.objects += 1;
    if (this.seen > this.limits.items || this.objects > this.limits.objects) throw tooManyItems();
    if (this.outline && !isAllowed(kind, outline) && ++this.misplaced > MAX_MISPLACED_ITEMS) throw tooManyItems();
    switch (kind) {
      case 0:
        return this.argument(head);
      case 1:
        return this.negative(this.argument(head));
      case 2:
        return this.take(this.argument(head));
      case 3:
        return this.text(this.argument(head));
      case 4:
        return this.array(this.argument(head), depth + 1, outline?.element);
      case 5:
        return this.map(this.argument(head), depth + 1, outline);
      case 7:
        if (head === 0xf4) return false;
        if (head === 0xf5) return true;
        if (head === 0xf6) return null;
    }
    throw malformed('unsupported item type');
  }

  private negative(argument: number): number {
    const value = -1 - argument;
    if (!Number.isSafeInteger(value)) throw malformed('integer outside the safe range');
    return value;
  }

  private array(length: number, depth: number, element: Outline | undefined): unknown[] {
    this.checkCollection(length, depth);
    if (this.seen + length > this.limits.items) throw tooManyItems();
    const start = this.at;
    if (length === lastList?.items.length && this.skipIfNext(lastList.bytes)) {
      this.seen += length;
      return [...lastList.items];
    }
    const items: unknown[] = [];
    for (let i = 0; i < length; i++) items.push(this.read(depth, element));
    const isWorthRemembering = length >= MIN_REMEMBERED_STRINGS && this.at - start <= MAX_REMEMBERED_BYTES;
    if (isWorthRemembering && items.every((item) => typeof item === 'string'))
      lastList = { bytes: this.bytes.slice(start, this.at), items: [...items] };
    return items;
  }

  /** Returns whether the input continues with `expected`, and if so, advances past it. */
  private skipIfNext(expected: Uint8Array): boolean {
    const { bytes, at } = this;
    for (let i = 0; i < expected.length; i++) if (bytes[at + i] !== expected[i]) return false;
    this.at += expected.length;
    return true;
  }

  private map(length: number, depth: number, outline: Outline | undefined): Record<string, unknown> {
    this.checkCollection(2 * length, depth);
    const map: Record<string, unknown> = {};
    let previous = -1;
    for (let i = 0; i < length; i++) {
      const start = this.at;
      const head = this.byte();
      if (head >> 5 !== 3) throw malformed('map key is not a text string');
      const key = this.text(this.argument(head));
      if (previous >= 0) this.checkOrder(previous, start);
      previous = start;
      if (key === '__proto__') throw malformed('the map key __proto__ is not allowed');
      map[key] = this.read(depth, outline?.getField?.(key));
    }
    return map;
  }

  /** Throws unless the encoded key at `previous` sorts before the key that was just read from `start`. */
  private checkOrder(previous: number, start: number): void {
    const { bytes } = this;
    // Encodings are prefix-free, so two distinct keys differ before either one ends.
    let i = 0;
    while (start + i < this.at && bytes[previous + i] === bytes[start + i]) i++;
    if (start + i === this.at) throw malformed('duplicate map key');
    if (bytes[previous + i] > bytes[start + i])
      throw new SecaggError('not_canonical', 'map keys are not in canonical order');
  }

  /** Bounds allocation and recursion by the input size, given that every item takes at least one byte. */
  private checkCollection(items: number, depth: number): void {
    if (items > this.bytes.length - this.at) throw malformed('unexpected end of input');
    if (depth > MAX_DEPTH) throw malformed(`nesting is deeper than ${MAX_DEPTH} levels`);
  }

  private text(length: number): string {
    const { bytes } = this;
    const start = this.at;
    const end = this.advance(length);
    if (length > MAX_CACHED_TEXT_BYTES) return this.decoded(start, end);
    let place = length;
    let allBits = 0;
    for (let i = start; i < end; i++) {
      place = (31 * place + bytes[i]) & (TEXT_CACHE_SIZE - 1);
      allBits |= bytes[i];
    }
    if (allBits >= 0x80) return this.decoded(start, end);
    const known = textCache[place];
    if (known.length === length && this.isAt(start, known)) return known;
    return (textCache[place] = this.readAscii(start, end));
  }

  /** Builds a short ASCII string, which is twice as fast as calling the UTF-8 decoder. */
  private readAscii(start: number, end: number): string {
    const codes = codesByLength[end - start];
    for (let i = start; i < end; i++) codes[i - start] = this.bytes[i];
    return String.fromCharCode.apply(null, codes);
  }

  private isAt(start: number, ascii: string): boolean {
    // Compare from the end, because the keys of a catalogue share long prefixes.
    for (let i = ascii.length - 1; i >= 0; i--) if (this.bytes[start + i] !== ascii.charCodeAt(i)) return false;
    return true;
  }

  private decoded(start: number, end: number): string {
    try {
      return utf8.decode(this.bytes.subarray(start, end));
    } catch {
      throw malformed('invalid UTF-8 in a text string');
    }
  }

  private take(length: number): Uint8Array {
    const start = this.at;
    const end = this.advance(length);
    return this.copies ? this.bytes.slice(start, end) : this.bytes.subarray(start, end);
  }

  private advance(length: number): number {
    if (length > this.bytes.length - this.at) throw malformed('unexpected end of input');
    this.at += length;
    return this.at;
  }

  private byte(): number {
    if (this.at === this.bytes.length) throw malformed('unexpected end of input');
    return this.bytes[this.at++];
  }

  /** Reads a head's argument, which must be in shortest form and at most 2^53 - 1 (RFC 8949 section 3). */
  private argument(head: number): number {
    const info = head & 0x1f;
    if (info < 24) return info;
    if (info > 27) throw malformed('indefinite length or reserved value');
    const size = 1 << (info - 24);
    const start = this.at;
    const end = this.advance(size);
    let value = 0;
    for (let i = start; i < end; i++) value = value * 256 + this.bytes[i];
    if (!Number.isSafeInteger(value)) throw malformed('integer outside the safe range');
    const least = size === 1 ? 24 : 2 ** (4 * size);
    if (value < least) throw new SecaggError('not_canonical', 'an integer or length is not in its shortest form');
    return value;
  }
}

/** Returns whether an outline allows an item of this major type. */
function isAllowed(kind: number, outline: Outline | undefined): boolean {
  if (!outline) return false;
  if (kind === 2) return outline.allowsBytes;
  if (kind === 4) return outline.element !== undefined;
  return kind !== 5 || outline.getField !== undefined;
}

const malformed = (what: string): SecaggError => new SecaggError('malformed', `invalid CBOR: ${what}`);
const tooManyItems = (): SecaggError => new SecaggError('too_large', 'too many items for this message type');
