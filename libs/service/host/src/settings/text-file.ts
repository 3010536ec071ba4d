/**
 * The strict reader for files that a person edits. Content that could be misread is rejected with its position.
 * The caller puts the file name in front of each error message. Messages never include a value, which may be a secret.
 */
import { createTextDecoder } from '@secagg/schema/internal/text-encoding';
import { type JSONVisitor, visit } from 'jsonc-parser';
import { InvalidValueError } from './text-value';

/** The maximum number of nested arrays and objects in a JSON file. */
export const MAX_FILE_DEPTH = 64;
const MAX_SHOWN_KEY_LENGTH = 80;

/** Quotes a key of a JSON file for an error message. */
export const quoteJsonKey = (key: string): string => JSON.stringify(key.slice(0, MAX_SHOWN_KEY_LENGTH));

function reject(problem: string): never {
  throw new InvalidValueError(problem);
}

/**
 * Decodes a whole file.
 * @throws InvalidValueError unless the file is UTF-8, or UTF-16 with a byte order mark
 */
export const decodeTextFile = (bytes: Uint8Array): string => createTextDecoder(bytes, reject)(bytes, true);

/**
 * Parses the content of a JSON file.
 * @throws InvalidValueError as {@link decodeTextFile} and {@link parseStrictJson} do
 */
export const parseJsonFile = (bytes: Uint8Array): unknown => parseStrictJson(decodeTextFile(bytes));

/**
 * Parses JSON text.
 * @param firstLine the line of the file on which the text starts
 * @throws InvalidValueError for a syntax error, a key that occurs twice in one object, or more than 64 levels of nesting
 */
export function parseStrictJson(text: string, firstLine = 1): unknown {
  visit(text, createStrictVisitor(text, firstLine), { disallowComments: true });
  try {
    return JSON.parse(text);
  } catch {
    // Discard the message of JSON.parse, because it quotes the text around the error.
    return reject('cannot be read as JSON');
  }
}

/** Creates a visitor that throws at the first problem, which also limits the parser's recursion. */
function createStrictVisitor(text: string, firstLine: number): JSONVisitor {
  const formatPosition = (index: number): string => {
    const lines = text.slice(0, index).split(/\r\n?|\n/);
    return `line ${firstLine + lines.length - 1}, column ${lines.at(-1)!.length + 1}`;
  };
  /** For each open object or array, the index in the text of each of its keys. */
  const open: Map<string, number>[] = [];
  const onBegin = (index: number): void => {
    if (open.push(new Map()) > MAX_FILE_DEPTH)
      reject(`is nested more than ${MAX_FILE_DEPTH} levels deep at ${formatPosition(index)}`);
  };
  const onEnd = (): void => void open.pop();
  return {
    onObjectBegin: onBegin,
    onArrayBegin: onBegin,
    onObjectEnd: onEnd,
    onArrayEnd: onEnd,
    onObjectProperty(key, index) {
      const keys = open.at(-1)!;
      const first = keys.get(key);
      if (first !== undefined)
        reject(
          `has the key ${quoteJsonKey(key)} twice, at ${formatPosition(first)} and at ${formatPosition(index)}; remove one`,
        );
      keys.set(key, index);
    },
    onError(_, index) {
      const cause = explainSyntaxError(text, index);
      reject(`cannot be read as JSON, ${formatPosition(cause?.index ?? index)}${cause ? `: ${cause.advice}` : ''}`);
    },
  };
}

/** Recognises what other configuration formats allow, given the index of the first unexpected token. */
function explainSyntaxError(text: string, index: number): { index: number; advice: string } | undefined {
  const rest = text.slice(index);
  if (/^(\/[/*]|#)/.test(rest)) return { index, advice: 'JSON does not allow comments; remove the comment' };
  const advice = 'JSON does not allow a trailing comma; remove the comma';
  if (/^,\s*$/.test(rest)) return { index, advice };
  const before = text.slice(0, index).trimEnd();
  return before.endsWith(',') && /^[\]}]/.test(rest) ? { index: before.length - 1, advice } : undefined;
}
