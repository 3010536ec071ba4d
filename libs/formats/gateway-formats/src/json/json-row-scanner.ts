/** Finds the end of one row in a stream of JSON bytes, and parses the row. */
import { isUtf8 } from 'node:buffer';
import { SecaggError } from '@secagg/schema';
import { checkJsonStructure, MAX_JSON_DEPTH } from '@secagg/schema/internal/json-structure';
import { asObject } from '../fields';
import { catchRowProblem } from '../row-problems';
import { quoteBareNumbers } from './bare-numbers';
import { parseDeferred } from './deferred-json';
import { MAX_VALUES, tooManyValues, ValueBudget } from './value-limit';

export type RowResult =
  | {
      readonly value: unknown;
      /** The row's size, if it has too many values to build. Reading it can then throw (see `value-limit.ts`). */
      readonly deferredBytes?: number;
    }
  | {
      readonly problem: SecaggError;
      /** The row's value, if it violates only a strict rule. */
      readonly rejectedValue?: unknown;
    };

export interface RowRules {
  readonly maxRowBytes: number;
  /**
   * Reject a row with a duplicate key, `NaN` or invalid UTF-8. This is off for LiteLLM and OpenTelemetry bodies,
   * because the operator does not control how they are serialized.
   */
  readonly strict: boolean;
}

const NO_BYTES = Buffer.alloc(0);
/** A loop handles this many bytes faster than one call of a Buffer's method. */
const SHORT_BYTES = 16;
const [QUOTE, BACKSLASH, RIGHT_BRACE] = Buffer.from('"\\}');
export const [COMMA, COLON, LEFT_BRACKET, RIGHT_BRACKET, LEFT_BRACE] = Buffer.from(',:[]{');

/** Returns the position of the next byte that is not white space, or `end`. */
export function skipWhiteSpace(bytes: Buffer, from: number, end: number = bytes.length): number {
  // A compressed body can expand to hundreds of megabytes of white space, so this loop must do nothing else.
  for (let at = from; at < end; at++) {
    const byte = bytes[at];
    if (byte !== 0x20 && byte !== 0x0a && byte !== 0x0d && byte !== 0x09) return at;
  }
  return end;
}

/** Like `indexOf`, but faster if the byte is near. A row can have millions of short strings or lines. */
export function findByte(bytes: Buffer, byte: number, from: number): number {
  const end = Math.min(from + SHORT_BYTES, bytes.length);
  for (let at = from; at < end; at++) if (bytes[at] === byte) return at;
  return bytes.indexOf(byte, end);
}

export const tooDeep = (what: string): SecaggError =>
  new SecaggError('too_large', `${what} is nested too deeply (limit: ${MAX_JSON_DEPTH} levels)`, {
    limit: MAX_JSON_DEPTH,
  });

/** Collects one row. A row that is too long or too deep is scanned to its end, but is neither stored nor parsed. */
export class RowScanner {
  /** The number of open brackets. */
  depth = 0;
  inString = false;
  /** The last byte outside strings that is not white space, or -1 while the row is blank. */
  lastByte = -1;
  /** The limit that the row has exceeded, if any. */
  exceeded: SecaggError | undefined;
  /** The number of bytes that were scanned. */
  length = 0;
  /** The row is the first `length` bytes of this buffer. */
  private buffer: Buffer = NO_BYTES;
  private colons = 0;
  private values = 1;
  /** Whether the previous piece ended with the backslash of an escape sequence. */
  private escaped = false;

  constructor(private readonly rules: RowRules) {}

  get isBlank(): boolean {
    return this.lastByte < 0;
  }

  /**
   * Adds bytes to the row.
   * @param isElement stop at the comma or bracket that ends an array element
   * @returns the position of that byte, or `end`
   */
  scan(bytes: Buffer, from: number, isElement: boolean, end: number = bytes.length): number {
    let at = from;
    for (; at < end; at++) {
      if (this.inString) at = this.skipString(bytes, at, end);
      at = skipWhiteSpace(bytes, at, end);
      if (at >= end) break;
      const byte = bytes[at];
      if (byte === QUOTE) this.inString = true;
      else if (byte === COLON) this.colons += 1;
      else if (byte === LEFT_BRACKET || byte === LEFT_BRACE) {
        if (++this.depth > MAX_JSON_DEPTH) this.exceeded ??= tooDeep('the row');
      } else if (byte === RIGHT_BRACKET || byte === RIGHT_BRACE) {
        if (isElement && this.depth === 0) break;
        this.depth -= 1;
        // No comma follows the last member.
        if (this.lastByte !== LEFT_BRACKET && this.lastByte !== LEFT_BRACE) this.values += 1;
      } else if (byte === COMMA) {
        if (isElement && this.depth === 0) break;
        this.values += 1;
      }
      this.lastByte = byte;
    }
    this.store(bytes, from, at);
    return at;
  }

  /** Frees the bytes of a finished row that has a syntax error. Parsing it still gives a problem. */
  discard(): void {
    this.buffer = NO_BYTES;
  }

  /** Parses the row. A syntax error gives a problem with the code `malformed`. */
  parse(): RowResult {
    const result = this.exceeded ?? catchRowProblem(() => this.parseBuffer());
    return result instanceof SecaggError ? { problem: result } : result;
  }

  private parseBuffer(): RowResult {
    const bytes = this.buffer.subarray(0, this.length);
    let value: unknown;
    try {
      if (this.values > MAX_VALUES) return parseDenseRow(bytes, this.rules.strict);
      const text = bytes.toString();
      const parsed = parseRow(text, bytes);
      value = parsed.value;
      if (!this.rules.strict) return { value };
      if (parsed.hasBareWords) throw describeBareWord(value);
      if (text.includes('\uFFFD') && !isUtf8(bytes)) throw new SecaggError('invalid', 'the row is not valid UTF-8');
      // A flat object without duplicates has one key for each colon, so most rows can skip the duplicate check.
      if (this.colons !== Object.keys(asObject(value) ?? {}).length)
        checkJsonStructure(text, 'the row', { uniqueKeys: true });
      return { value };
    } catch (error) {
      if (error instanceof SecaggError) return { problem: error, rejectedValue: value };
      return { problem: new SecaggError('malformed', 'the row is not valid JSON') };
    }
  }

  /** @returns the position after the closing quote, or `end` */
  private skipString(bytes: Buffer, from: number, end: number): number {
    for (let at = from + Number(this.escaped); ;) {
      const quote = findByte(bytes, QUOTE, at);
      const hasQuote = quote >= 0 && quote < end;
      const stop = hasQuote ? quote : end;
      let unescaped = stop;
      while (unescaped > at && bytes[unescaped - 1] === BACKSLASH) unescaped -= 1;
      const isEscaped = (stop - unescaped) % 2 === 1;
      this.escaped = !hasQuote && isEscaped;
      if (!hasQuote) return end;
      at = quote + 1;
      if (isEscaped) continue;
      this.inString = false;
      return at;
    }
  }

  private store(bytes: Buffer, from: number, end: number): void {
    const limit = this.rules.maxRowBytes;
    const start = this.length;
    this.length += end - from;
    if (this.length > limit)
      this.exceeded ??= new SecaggError('too_large', `the row is too long (limit: ${limit} bytes)`, { limit });
    if (this.exceeded) this.buffer = NO_BYTES;
    else if (start === 0) this.buffer = bytes.subarray(from, end);
    else {
      // Copy into one growing buffer, because a list of pieces would cost about 100 bytes for each line of the row.
      if (this.length > this.buffer.length)
        this.buffer = Buffer.concat([this.buffer], Math.min(2 * this.length, limit));
      if (end - from > SHORT_BYTES) bytes.copy(this.buffer, start, from, end);
      else for (let at = from; at < end; at++) this.buffer[start + at - from] = bytes[at];
    }
  }
}

function parseDenseRow(bytes: Buffer, strict: boolean): RowResult {
  // The node's own formats have no unread fields.
  if (strict) return { problem: tooManyValues('the row') };
  const text = quoteBareNumbers(bytes).toString();
  return { value: parseDeferred(text, new ValueBudget('the row')), deferredBytes: bytes.length };
}

function parseRow(text: string, bytes: Buffer): { value: unknown; hasBareWords: boolean } {
  try {
    return { value: JSON.parse(text), hasBareWords: false };
  } catch (error) {
    if (!text.includes('NaN') && !text.includes('Infinity')) throw error;
    return { value: JSON.parse(quoteBareNumbers(bytes).toString()), hasBareWords: true };
  }
}

/** A strict reader rejects such a row, because reading NaN as a string would make `"id": NaN` an id that many rows share. */
function describeBareWord(value: unknown): SecaggError {
  const [path, word] = Object.entries(asObject(value) ?? {}).find(([, member]) => BARE_WORDS.has(member)) ?? [];
  const subject = path === undefined ? 'the row contains NaN or Infinity' : `${path.slice(0, 100)} is ${String(word)}`;
  return new SecaggError('invalid', `${subject}, which JSON does not allow; send null or omit the field`, {
    path: path?.slice(0, 100) ?? '',
  });
}

const BARE_WORDS: ReadonlySet<unknown> = new Set(['NaN', 'Infinity', '-Infinity']);
