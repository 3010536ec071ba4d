/**
 * The strict reader for files that a person edits. Content that could be misread is rejected with its line and column.
 * The caller puts the file name in front of each error message. Messages never include a value, which may be a secret.
 */
import { isUtf8 } from 'node:buffer';
import { JSONParser } from '@streamparser/json';
import { InvalidValueError } from './text-value';

const MAX_DEPTH = 64;
const MAX_SHOWN_KEY_LENGTH = 80;

/**
 * Decodes UTF-8 and removes a byte order mark.
 * @throws InvalidValueError for any other encoding, such as Windows-1252 or UTF-16
 */
export function decodeTextFile(bytes: Uint8Array): string {
  requireUtf8(bytes);
  return new TextDecoder().decode(bytes);
}

/**
 * Checks the encoding of a file without decoding it.
 * @throws InvalidValueError with the position of the first invalid byte
 */
export function requireUtf8(bytes: Uint8Array): void {
  if (isUtf8(bytes)) return;
  // Decoding replaces invalid bytes, so the re-encoded text first differs from the file at the invalid sequence.
  const encoded = Buffer.from(new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes));
  const invalidAt = encoded.findIndex((byte, i) => byte !== bytes[i]);
  // In streaming mode, the decoder omits an incomplete character at the end.
  const text = new TextDecoder().decode(bytes.subarray(0, invalidAt), { stream: true });
  throw new InvalidValueError(`is not saved as UTF-8 (invalid byte at ${formatPosition(text, text.length, 1)})`);
}

/**
 * Parses the content of a JSON file.
 * @throws InvalidValueError as {@link decodeTextFile} and {@link parseStrictJson} do
 */
export const parseJsonFile = (bytes: Uint8Array): unknown => parseStrictJson(decodeTextFile(bytes));

/**
 * Parses JSON text.
 * @param firstLine the line of the file on which the text starts
 * @param firstColumn the column of that line in which the text starts
 * @throws InvalidValueError for a syntax error, a key that occurs twice in one object, or more than 64 levels of nesting
 */
export function parseStrictJson(text: string, firstLine = 1, firstColumn = 1): unknown {
  const position = (index: number): string => formatPosition(text, index, firstLine, firstColumn);
  const { tooDeepAt, duplicate } = scanStructure(text);
  if (tooDeepAt !== undefined)
    throw new InvalidValueError(`is nested more than ${MAX_DEPTH} levels deep at ${position(tooDeepAt)}`);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    // Discard the message of JSON.parse, because it quotes the text around the error.
    const index = findSyntaxError(text);
    if (index === undefined) throw new InvalidValueError('cannot be read as JSON');
    const cause = explainSyntaxError(text, index);
    throw new InvalidValueError(
      `cannot be read as JSON, ${position(cause?.index ?? index)}${cause ? `: ${cause.advice}` : ''}`,
    );
  }
  if (duplicate) {
    const key = JSON.stringify(duplicate.key.slice(0, MAX_SHOWN_KEY_LENGTH));
    throw new InvalidValueError(
      `has the key ${key} twice, at ${position(duplicate.first)} and at ${position(duplicate.second)}; remove one`,
    );
  }
  return value;
}

interface Structure {
  tooDeepAt?: number;
  /** Meaningful only if the text is valid JSON. */
  duplicate?: { readonly key: string; readonly first: number; readonly second: number };
}

/** Finds excessive nesting and the first duplicate key, neither of which `JSON.parse` reports. */
function scanStructure(text: string): Structure {
  const found: Structure = {};
  /** For each open object or array, the position in the text of each of its keys. */
  const open: Map<string, number>[] = [];
  let stringStart = 0;
  let stringEnd = 0;
  for (let i = 0; i < text.length; i++) {
    const character = text[i];
    if (character === '"') {
      stringStart = i++;
      while (i < text.length && text[i] !== '"') i += text[i] === '\\' ? 2 : 1;
      stringEnd = i + 1;
    } else if (character === '{' || character === '[') {
      if (open.push(new Map()) > MAX_DEPTH) return { tooDeepAt: i };
    } else if (character === '}' || character === ']') {
      open.pop();
    } else if (character === ':' && stringEnd > stringStart) {
      const key = decodeKey(text.slice(stringStart, stringEnd));
      const first = open.at(-1)?.get(key);
      if (first === undefined) open.at(-1)?.set(key, stringStart);
      else found.duplicate ??= { key, first, second: stringStart };
      stringEnd = stringStart;
    }
  }
  return found;
}

function decodeKey(literal: string): string {
  try {
    return literal.includes('\\') ? (JSON.parse(literal) as string) : literal.slice(1, -1);
  } catch {
    // Parsing the whole text reports the invalid escape.
    return literal;
  }
}

/** Returns the index of the first syntax error, which `JSON.parse` does not always report. */
export function findSyntaxError(text: string): number | undefined {
  const bytes = Buffer.from(text);
  const parser = new JSONParser({ paths: ['$.-'], keepStack: false });
  let offset = 0;
  parser.onValue = () => undefined;
  parser.onToken = (token) => (offset = token.offset);
  try {
    parser.write(bytes);
    offset = bytes.length;
    parser.end();
    return undefined;
  } catch (error) {
    const position = /absolute position "(\d+)"/.exec(error instanceof Error ? error.message : '')?.[1];
    return bytes.subarray(0, Number(position ?? offset)).toString().length;
  }
}

/** Recognises what other configuration formats allow, if the error at `index` is outside a string. */
function explainSyntaxError(text: string, index: number): { index: number; advice: string } | undefined {
  let isInString = false;
  for (let i = 0; i < index; i += text[i] === '\\' ? 2 : 1) if (text[i] === '"') isInString = !isInString;
  if (isInString) return undefined;
  const rest = text.slice(index);
  if (/^(\/[/*]|#)/.test(rest)) return { index, advice: 'JSON does not allow comments; remove the comment' };
  const advice = 'JSON does not allow a trailing comma; remove the comma';
  if (/^,\s*$/.test(rest)) return { index, advice };
  const before = text.slice(0, index).trimEnd();
  return before.endsWith(',') && /^[\]}]/.test(rest) ? { index: before.length - 1, advice } : undefined;
}

function formatPosition(text: string, index: number, firstLine: number, firstColumn = 1): string {
  const lines = text.slice(0, index).split(/\r\n?|\n/);
  const column = lines[lines.length - 1].length + (lines.length === 1 ? firstColumn : 1);
  return `line ${firstLine + lines.length - 1}, column ${column}`;
}
