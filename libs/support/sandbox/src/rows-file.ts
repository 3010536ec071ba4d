/**
 * Reads tabular files as people, programs and spreadsheets save them: CSV with commas, semicolons or tabs, a JSON
 * array, or one JSON object per line. Columns are matched by name, in any order. Ambiguous input is rejected with its
 * location.
 */
import { readFileSync, statSync } from 'node:fs';
import {
  decodeTextFile,
  getErrorMessage,
  InvalidValueError,
  parseJsonFile,
  parseStrictJson,
  requireUtf8,
} from '@secagg/host';
import { parseObservation, type RewardObservation } from '@secagg/schema';
import { parse } from 'csv-parse/sync';

const MAX_MEBIBYTES = 256;
const DELIMITERS = [',', ';', '\t'];
/** The header may be preceded by other lines, such as a title. */
const MAX_HEADER_LINE = 20;
const MAX_HEADER_BYTES = 65_536;
const BYTE_ORDER_MARK = Buffer.from('\uFEFF');

export interface Columns {
  /** Columns that every CSV file must have. */
  readonly needed: readonly string[];
  readonly optional?: readonly string[];
}

export interface Row {
  /** The row's location, such as `line 3`. */
  readonly place: string;
  /** Returns undefined if the cell is blank or missing. */
  value(column: string): unknown;
  /** Like `value`, but throws if the cell is not a number. */
  number(column: string): number | undefined;
}

export interface RowsOptions {
  /** The maximum number of rows. `why` is appended to the error and should tell the user what to do. */
  readonly limit?: { readonly rows: number; readonly why: string };
  /** Receives warnings about the file. Defaults to printing them to stderr. */
  readonly tell?: (line: string) => void;
}

/**
 * Reads a file and converts each row with `read`.
 *
 * @param columnsOf selects the expected columns, given the column names in the file
 * @throws Error with a one-line message that names the file and the location
 */
export function readRows<T>(
  path: string,
  columnsOf: (names: readonly string[]) => Columns,
  read: (row: Row) => T,
  { limit, tell = (line) => console.error(line) }: RowsOptions = {},
): T[] {
  const rows: T[] = [];
  const numbers = new Numbers();
  const unused = new Set<string>();
  let last: { names: readonly string[]; at: ReadonlyMap<string, number> } | undefined;
  const take: TakeRow = (place, names, values) => {
    try {
      if (limit && rows.length >= limit.rows)
        throw new Error(`the file has more than ${limit.rows} rows: ${limit.why}`);
      // Spreadsheets pad rows with empty cells.
      if (values.length < names.length || values.slice(names.length).some((cell) => cell !== ''))
        throw new Error(`expected ${names.length} columns, got ${values.length}`);
      if (last?.names !== names && last?.names.join() !== names.join())
        last = { names, at: findColumns(names, columnsOf(names), unused) };
      const { at } = last;
      const value = (column: string): unknown => {
        const found = values[at.get(column) ?? -1];
        const plain = typeof found === 'string' ? found.trim() : found;
        return plain === '' || plain === null ? undefined : plain;
      };
      rows.push(read({ place, value, number: (column) => numbers.read(column, value(column), place) }));
    } catch (error) {
      throw new Error(`${place}: ${getErrorMessage(error)}`, { cause: error });
    }
  };
  try {
    const bytes = readBytes(path);
    if (/\.(json|jsonl|ndjson)$/i.test(path)) readJson(bytes, take);
    else readCsv(bytes, columnsOf, take);
    numbers.check();
  } catch (error) {
    throw new Error(`${path}: ${getErrorMessage(error)}`, { cause: error });
  }
  if (unused.size > 0) tell(`${path}: ignoring unused columns: ${[...unused].join(', ')}`);
  return rows;
}

/** @param names column names normalised by {@link columnName} */
type TakeRow = (place: string, names: readonly string[], values: readonly unknown[]) => void;

const columnName = (text: string): string =>
  text
    .trim()
    .replace(/^"(.*)"$/, '$1')
    .trim()
    .toLowerCase()
    .replace(/[\s-]+/g, '_');

function findColumns(names: readonly string[], columns: Columns, unused: Set<string>): ReadonlyMap<string, number> {
  const known = new Set([...columns.needed, ...(columns.optional ?? [])]);
  const at = new Map<string, number>();
  names.forEach((name, i) => {
    if (at.has(name)) throw new Error(`duplicate column ${name}`);
    if (known.has(name)) at.set(name, i);
    else if (name !== '') unused.add(name);
  });
  return at;
}

function readBytes(path: string): Buffer {
  const refuse = (): never => {
    throw new Error(`the file is larger than ${MAX_MEBIBYTES} MiB; split it into smaller files`);
  };
  try {
    if (statSync(path).size > MAX_MEBIBYTES * 2 ** 20) refuse();
    const bytes = readFileSync(path);
    return bytes.length > MAX_MEBIBYTES * 2 ** 20 ? refuse() : bytes;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw code === undefined ? error : new Error(code === 'ENOENT' ? 'no such file' : `cannot read the file (${code})`);
  }
}

function readCsv(file: Buffer, columnsOf: (names: readonly string[]) => Columns, take: TakeRow): void {
  requireUtf8(file);
  const bytes = file.subarray(0, 3).equals(BYTE_ORDER_MARK) ? file.subarray(3) : file;
  const header = findHeader(bytes);
  let names: readonly string[] | undefined;
  let line = header.line - 1;
  const options = {
    delimiter: header.delimiter,
    record_delimiter: ['\r\n', '\n', '\r'],
    trim: true,
    relax_quotes: true,
    relax_column_count: true,
    on_record: (cells: string[], { lines }: { lines: number }): null => {
      line = header.line - 1 + lines;
      if (!names) {
        const found = (names = cells.map(columnName));
        const missing = columnsOf(found).needed.find((name) => !found.includes(name));
        if (missing !== undefined) throw new Error(`line ${line}: missing column ${missing}`);
      } else if (cells.some((cell) => cell.trim() !== '')) take(`line ${line}`, names, cells);
      return null;
    },
  };
  try {
    parse(bytes.subarray(header.offset), options);
  } catch (error) {
    if ((error as { code?: string }).code !== 'CSV_QUOTE_NOT_CLOSED') throw error;
    throw new Error(`line ${line + 1}: the row contains an unclosed quote`, { cause: error });
  }
}

/** Finds the header, which is the first line that contains the columns `model` and `task`. */
function findHeader(bytes: Buffer): { line: number; offset: number; delimiter: string } {
  const beginning = bytes.subarray(0, MAX_HEADER_BYTES).toString('latin1');
  if (beginning.trim() === '') throw new Error('the file is empty');
  let offset = 0;
  for (const [i, text] of beginning.split(/(?<=\r\n|\n|\r(?!\n))/, MAX_HEADER_LINE).entries()) {
    const delimiter = DELIMITERS.find((each) => {
      const names = text.split(each).map(columnName);
      return names.includes('model') && names.includes('task');
    });
    if (delimiter !== undefined) return { line: i + 1, offset, delimiter };
    offset += text.length;
  }
  throw new Error('found no header with the columns model and task, separated by commas, semicolons or tabs');
}

/** Reads either a single JSON document or one value per line, regardless of the file extension. */
function readJson(bytes: Buffer, take: TakeRow): void {
  const takeValue = (place: string, value: unknown): void => {
    if (typeof value !== 'object' || value === null || Array.isArray(value))
      throw new Error(`${place}: must be an object`);
    take(place, Object.keys(value).map(columnName), Object.values(value));
  };
  const lines = () => decodeTextFile(bytes).split('\n');
  let document: unknown;
  try {
    document = parseJsonFile(bytes);
  } catch (error) {
    if (!(error instanceof InvalidValueError) || !isObject(lines().find((line) => line.trim() !== '') ?? ''))
      throw error;
  }
  if (document !== undefined) {
    (Array.isArray(document) ? document : [document]).forEach((row, i) => takeValue(`row ${i + 1}`, row));
    return;
  }
  for (const [i, line] of lines().entries()) {
    if (line.trim() === '') continue;
    takeValue(`line ${i + 1}`, parseStrictJson(line, i + 1));
  }
}

function isObject(text: string): boolean {
  try {
    return typeof JSON.parse(text) === 'object';
  } catch {
    return false;
  }
}

/** Parses numeric cells. If a comma could be a decimal or a thousands separator, the file's other numbers decide. */
class Numbers {
  private hasPoints = false;
  private hasCommas = false;
  private unclear: string | undefined;

  read(column: string, value: unknown, place: string): number | undefined {
    if (value === undefined || typeof value === 'number') return value;
    if (typeof value !== 'string' || !/^[-+]?(\d+([.,]\d*)?|[.,]\d+)(e[-+]?\d+)?$/i.test(value))
      throw new Error(`${column} must be a number, got ${JSON.stringify(value).slice(0, 40)}`);
    if (value.includes('.')) this.hasPoints = true;
    else if (/^[-+]?[1-9]\d{0,2},\d{3}$/.test(value)) this.unclear ??= `${place}: ${column} ${value}`;
    else if (value.includes(',')) this.hasCommas = true;
    if (this.hasPoints && (this.hasCommas || this.unclear !== undefined))
      throw new Error(`${column} ${value}: the file mixes commas and points in numbers; use only decimal points`);
    return Number(value.replace(',', '.'));
  }

  check(): void {
    if (this.unclear !== undefined && !this.hasCommas)
      throw new Error(`${this.unclear} is ambiguous; use a decimal point for fractions and no thousands separator`);
  }
}

const TOKENS = ['tokens', 'context_tokens', 'generated_tokens', 'output_tokens'];
export const OBSERVATION_COLUMNS: Columns = {
  needed: ['model', 'task', 'success', 'latency_s'],
  optional: ['quality', 'cost_usd', ...TOKENS],
};

/** Boolean spellings used by JSON, Python and spreadsheets. */
const SUCCESSES: ReadonlyMap<string, boolean> = new Map([
  ...['1', '1.0', 'true'].map((text) => [text, true] as const),
  ...['0', '0.0', 'false'].map((text) => [text, false] as const),
]);

/** Reads a whole number. `1.000` and `1,000` are rejected, because each means 1 or 1000 depending on the locale. */
function readCount(row: Row, column: string): number | undefined {
  const value = row.value(column);
  if (typeof value === 'string' && /^\+?[1-9]\d{0,2}[.,]\d{3}$/.test(value))
    throw new Error(`${column} ${value} may be thousands or a fraction: write a whole number without a separator`);
  return row.number(column);
}

/**
 * Parses a row as an observation. Tokens can be given as a total, or as context and generated tokens. `output_tokens`
 * is another name for the generated tokens, which include reasoning.
 */
export function parseRow(row: Row): RewardObservation {
  const success = row.value('success');
  const [latency_s, quality, cost_usd] = ['latency_s', 'quality', 'cost_usd'].map((name) => row.number(name));
  const [tokens, context, generated, output = generated] = TOKENS.map((name) => readCount(row, name));
  return parseObservation({
    model: row.value('model'),
    task: row.value('task'),
    success: SUCCESSES.get(String(success).toLowerCase()) ?? success,
    latency_s,
    quality,
    cost_usd,
    tokens: tokens ?? (context === undefined || output === undefined ? undefined : context + output),
    output_tokens: output,
  });
}

export type PricedObservation = RewardObservation & { readonly cost_usd: number; readonly tokens: number };

/** Parses a row as an observation that must include its cost and tokens. A blank cell is an error and not 0. */
export function parsePricedRow(row: Row): PricedObservation {
  const observation = parseRow(row);
  const { cost_usd, tokens } = observation;
  if (cost_usd === undefined) throw new Error('cost_usd is missing');
  if (tokens === undefined)
    throw new Error('tokens is missing; provide it, or both context_tokens and generated_tokens');
  return { ...observation, cost_usd, tokens };
}
