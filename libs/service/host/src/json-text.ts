/** Decodes and parses the JSON of a request body. */
import { SecaggError } from '@secagg/schema';
import { describeFirstIssue, missingFieldMessage, withoutNulls } from '@secagg/schema/internal/input';
import { checkJsonStructure } from '@secagg/schema/internal/json-structure';
import { JSONParser } from '@streamparser/json';
import type * as z from 'zod';

/** The maximum size of an object or list that is validated entry by entry. */
const MAX_ENTRIES = 1000;
/**
 * A value of three bytes can need a hundred bytes of memory, so a body's size is not a sufficient limit. The largest
 * signal has about half this number of values.
 */
const MAX_VALUES = 1_000_000;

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
 * @throws SecaggError `malformed` for a syntax error, `too_large` for deep nesting or too many values, `invalid` for a
 * duplicate key or an object with more than `maxKeys` keys
 */
export function parseJson(text: string, what: string, maxKeys = MAX_ENTRIES): unknown {
  checkJsonStructure(text, what, { uniqueKeys: true, maxKeys, maxValues: MAX_VALUES });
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

/** Returns the index of the first syntax error, which `JSON.parse` does not always report. */
function findSyntaxError(text: string): number | undefined {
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
    if (typeof member === 'object' && name !== opaqueField) checkListLengths(member, [...path, name]);
}

function invalidField(error: Parameters<typeof describeFirstIssue>[0]): SecaggError {
  const { path, message } = describeFirstIssue(error);
  return new SecaggError('invalid', `${path || 'the body'}: ${message}`, { path });
}
