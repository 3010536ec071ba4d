/** Reads JSON one row at a time. */
import { MAX_FILE_DEPTH, quoteJsonKey } from '@secagg/host/settings/text-file';
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { type SecaggError } from '@secagg/schema';
import { checkJsonStructure } from '@secagg/schema/internal/json-structure';
import { LONG_DIGITS } from './json-scanner';
import { describeSyntaxError, JsonSplitter, type JsonText, NOT_JSON } from './json-splitter';
import { countLineBreaks, type FileRow, type LogRules, MAX_ROW_BYTES, parseChunks, type RowParser } from './row';

/** Matches strings too, so that their content remains unchanged. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|NaN|-?Infinity|-?\d[\d.e+-]*/gi;
const LONG_INTEGER = new RegExp(`^-?\\d{${LONG_DIGITS},}$`);

/**
 * Yields the rows of any sequence of JSON values, such as JSON Lines, an array or the output of `jq`. Each item of a
 * top-level array is a row, and so is every other top-level value.
 * @param text the file, with `\n` as its line separator
 * @param maxRowLength a row with more characters has the value `undefined`
 * @throws InvalidValueError for a syntax error, a key that occurs twice in one object, or more than 64 levels of nesting
 */
export async function* readJsonRows(
  text: AsyncIterable<string>,
  maxRowLength: number = MAX_ROW_BYTES,
): AsyncGenerator<FileRow> {
  for await (const rows of parseChunks(text, createJsonParser(maxRowLength))) yield* rows;
}

export function createJsonParser(maxRowLength: number, log?: LogRules): RowParser {
  const splitter = new JsonSplitter(maxRowLength, log);
  const parseAll = (rows: readonly JsonText[]): FileRow[] => rows.map((row) => parseRow(row, log !== undefined));
  return { write: (chunk) => parseAll(splitter.write(chunk)), end: () => parseAll(splitter.end()) };
}

function parseRow({ number, place, line, text, scanner, damage }: JsonText, isLog: boolean): FileRow {
  if (text === undefined) return { number, place, value: undefined, damage };
  const reject = (problem: string, advice = ''): FileRow => {
    if (!isLog) throw new InvalidValueError(`${problem} at line ${line} (row ${number})${advice}`);
    return { number, place, value: undefined, damage: `the row ${problem}` };
  };
  if (scanner.maxDepth > MAX_FILE_DEPTH) return reject(`is nested more than ${MAX_FILE_DEPTH} levels deep`);
  let value: unknown;
  try {
    value = JSON.parse(isLog && scanner.hasOddNumber ? text.replace(TOKEN, preserveNumber) : text);
  } catch (error) {
    if (isLog) return { number, place, value: undefined, damage: NOT_JSON };
    const position = Number(/in JSON at position (\d+)/.exec((error as Error).message)?.[1] ?? 0);
    throw describeSyntaxError(line + countLineBreaks(text, 0, position), number, line);
  }
  if (countKeys(value) === scanner.keys) return { number, place, value };
  return reject(isLog ? 'has a key twice' : `has the key ${quoteJsonKey(findRepeatedKey(text))} twice`, '; remove one');
}

/** Python writes `NaN` for a missing number, and a double would round a 64-bit id. */
function preserveNumber(token: string): string {
  if (token === 'NaN') return 'null';
  const isExact = LONG_INTEGER.test(token) ? Number.isSafeInteger(Number(token)) : !token.endsWith('Infinity');
  return isExact ? token : `"${token}"`;
}

function countKeys(value: unknown): number {
  if (typeof value !== 'object' || value === null) return 0;
  const members = Object.values(value);
  let count = Array.isArray(value) ? 0 : members.length;
  for (const member of members) count += countKeys(member);
  return count;
}

function findRepeatedKey(text: string): string {
  try {
    checkJsonStructure(text, 'the row', { uniqueKeys: true });
    return '';
  } catch (error) {
    return (error as SecaggError).details.path ?? '';
  }
}
