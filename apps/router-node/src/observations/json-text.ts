/** Decodes and parses the JSON of a request body. */
import { findSyntaxError } from '@secagg/host';
import { checkJsonStructure, missingFieldMessage, SecaggError, withoutNulls } from '@secagg/schema';
import { describeFirstIssue } from '@secagg/schema/internal';
import { type z } from 'zod';

/** The maximum size of an object or list that is validated entry by entry. */
const MAX_ENTRIES = 1000;

const utf8 = new TextDecoder('utf-8', { fatal: true });

/** Decodes UTF-8 and removes a leading byte order mark. */
export function decodeText(body: Uint8Array): string {
  try {
    return utf8.decode(body);
  } catch {
    throw new SecaggError('malformed', 'the body is not UTF-8');
  }
}

/**
 * @throws SecaggError `malformed` for a syntax error, `too_large` for deep nesting, `invalid` for a duplicate key or an
 * object with more than `maxKeys` keys
 */
export function parseJson(text: string, what: string, maxKeys = MAX_ENTRIES): unknown {
  checkJsonStructure(text, what, { uniqueKeys: true, maxKeys });
  try {
    return JSON.parse(text);
  } catch (error) {
    const position = locateError(text, error as Error);
    const where = position === undefined ? '' : ` at character ${position} (counting from 0)`;
    throw new SecaggError('malformed', `${what} is not valid JSON${where}`, { position });
  }
}

/** Parsing a longer text a second time would block the thread. */
const MAX_RESCANNED_LENGTH = 100_000;

/** Returns the index of a syntax error. The parser's own message must not be shown, because it quotes the text. */
function locateError(text: string, { message }: Error): number | undefined {
  if (text.length <= MAX_RESCANNED_LENGTH) return findSyntaxError(text);
  const position = /in JSON at position (\d+)/.exec(message)?.[1];
  return position === undefined ? undefined : Number(position);
}

/**
 * Parses and validates a body on the main thread, treating null fields as absent. Oversized objects and lists are
 * rejected first, because a schema would examine every entry.
 * @param opaqueField a list that may have any length, because the schema does not examine its entries
 * @throws SecaggError like {@link parseJson}, or `invalid` with the field in `details.path`
 */
export function parseJsonBody<S extends z.ZodType>(schema: S, body: Uint8Array, opaqueField?: string): z.output<S> {
  const value = parseJson(decodeText(body), 'the body');
  checkListLengths(value, [], opaqueField);
  const result = schema.safeParse(withoutNulls(value, 2), missingFieldMessage);
  if (result.success) return result.data;
  throw invalidField(result.error);
}

function checkListLengths(value: unknown, path: readonly string[], opaqueField?: string): void {
  if (typeof value !== 'object' || value === null) return;
  if (Array.isArray(value) && value.length > MAX_ENTRIES)
    throw invalidField({ issues: [{ path, message: `too many entries (${value.length})` }] });
  if (path.length === 2) return;
  for (const [name, member] of Object.entries(value))
    if (name !== opaqueField) checkListLengths(member, [...path, name]);
}

function invalidField(error: Parameters<typeof describeFirstIssue>[0]): SecaggError {
  const { path, message } = describeFirstIssue(error);
  return new SecaggError('invalid', `${path || 'the body'}: ${message}`, { path });
}

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const NEWLINE = 0x0a;
const WORDS = ['NaN', 'Infinity', '-Infinity'].map((word) => Buffer.from(word));
const FIRST_BYTES: ReadonlySet<number> = new Set(WORDS.map((word) => word[0]));

/** Puts quotes around `NaN`, `Infinity` and `-Infinity`, which Python emits although they are not valid JSON. */
export class BareNumbers {
  private inString = false;
  /** Whether the previous byte started an escape sequence. */
  private escaped = false;
  /** Trailing bytes that may be the start of a word that continues in the next chunk. */
  private held: Buffer = Buffer.alloc(0);

  write(chunk: Uint8Array): Buffer {
    const bytes =
      this.held.length > 0
        ? Buffer.concat([this.held, chunk])
        : Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
    this.held = Buffer.alloc(0);
    const pieces: Buffer[] = [];
    let copied = 0;
    let at = 0;
    while (at < bytes.length) {
      if (this.inString) {
        at = this.pastString(bytes, at);
        continue;
      }
      const byte = bytes[at];
      if (byte === QUOTE) this.inString = true;
      if (!FIRST_BYTES.has(byte)) {
        at += 1;
        continue;
      }
      const word = WORDS.find((candidate) => bytes.subarray(at, at + candidate.length).equals(candidate));
      if (word) {
        pieces.push(bytes.subarray(copied, at), Buffer.from(`"${word.toString()}"`));
        at += word.length;
        copied = at;
      } else if (WORDS.some((candidate) => isBeginning(bytes.subarray(at), candidate))) {
        this.held = Buffer.from(bytes.subarray(at));
        return Buffer.concat([...pieces, bytes.subarray(copied, at)]);
      } else at += 1;
    }
    return copied === 0 ? bytes : Buffer.concat([...pieces, bytes.subarray(copied)]);
  }

  end(): Buffer {
    return this.held;
  }

  /** @returns the position after the closing quote, or after a line break, which a JSON string cannot contain */
  private pastString(bytes: Buffer, from: number): number {
    for (let at = from; at < bytes.length; at++) {
      const byte = bytes[at];
      if (this.escaped) this.escaped = false;
      else if (byte === BACKSLASH) this.escaped = true;
      else if (byte === QUOTE || byte === NEWLINE) {
        this.inString = false;
        return at + 1;
      }
    }
    return bytes.length;
  }
}

const isBeginning = (tail: Buffer, word: Buffer): boolean =>
  tail.length < word.length && word.subarray(0, tail.length).equals(tail);
