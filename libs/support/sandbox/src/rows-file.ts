/**
 * Reads the tables of observations that the demo and the studies accept. Columns are matched by name, in any order.
 * Ambiguous input is rejected with its location.
 */
import { createReadStream, type ReadStream, statSync } from 'node:fs';
import { getErrorMessage, InvalidValueError } from '@secagg/host';
import { type CsvHeader, type HeaderCandidate, normaliseName, readRows } from '@secagg/row-files';
import { parseObservation, type RewardObservation } from '@secagg/schema';

const MAX_MEBIBYTES = 256;
/** The reader names a CSV column by its position if its name is blank or repeated. */
const UNNAMED_COLUMN = /^column_\d+$/;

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
export async function readTable<T>(
  path: string,
  columnsOf: (names: readonly string[]) => Columns,
  read: (row: Row) => T,
  { limit, tell = (line) => console.error(line) }: RowsOptions = {},
): Promise<T[]> {
  const rows: T[] = [];
  const numbers = new Numbers();
  const unused = new Set<string>();
  let last: { joinedNames: string; at: ReadonlyMap<string, number> } | undefined;
  const addRow = (place: string, fields: unknown): void => {
    if (limit && rows.length >= limit.rows) throw new Error(`the file has more than ${limit.rows} rows: ${limit.why}`);
    if (typeof fields !== 'object' || fields === null || Array.isArray(fields))
      throw new Error('must be an object of at most 4 MiB');
    const joinedNames = Object.keys(fields).join();
    if (last?.joinedNames !== joinedNames) {
      const names = Object.keys(fields).map(normaliseName);
      last = { joinedNames, at: findColumns(names, columnsOf(names), unused) };
    }
    const { at } = last;
    const values: unknown[] = Object.values(fields);
    const value = (column: string): unknown => {
      const found = values[at.get(column) ?? -1];
      const plain = typeof found === 'string' ? found.trim() : found;
      return plain === '' || plain === null ? undefined : plain;
    };
    rows.push(read({ place, value, number: (column) => numbers.read(column, value(column), place) }));
  };
  let file: ReadStream | undefined;
  try {
    checkSize(statSync(path).size);
    file = createReadStream(path);
    const selectHeader = (candidates: readonly HeaderCandidate[]): CsvHeader => findHeader(candidates, columnsOf);
    for await (const { place, value } of readRows(file, { checkSize, selectHeader })) {
      try {
        addRow(place, value);
      } catch (error) {
        throw new Error(`${place}: ${getErrorMessage(error)}`, { cause: error });
      }
    }
    numbers.check();
  } catch (error) {
    throw new Error(describeProblem(path, error), { cause: error });
  } finally {
    file?.destroy();
  }
  if (unused.size > 0) tell(`${path}: ignoring unused columns: ${[...unused].join(', ')}`);
  return rows;
}

function checkSize(bytes: number): void {
  if (bytes > MAX_MEBIBYTES * 2 ** 20)
    throw new InvalidValueError(`is larger than ${MAX_MEBIBYTES} MiB; split it into smaller files`);
}

function describeProblem(path: string, error: unknown): string {
  if (error instanceof InvalidValueError) return `${path} ${error.message}`;
  const { code, syscall } = error as NodeJS.ErrnoException;
  if (syscall === undefined) return `${path}: ${getErrorMessage(error)}`;
  return `${path}: ${code === 'ENOENT' ? 'no such file' : `cannot read the file (${code})`}`;
}

/** Finds the header, which is the first line that contains the columns `model` and `task`. */
function findHeader(
  candidates: readonly HeaderCandidate[],
  columnsOf: (names: readonly string[]) => Columns,
): CsvHeader {
  const header = candidates.find(({ names }) => names.includes('model') && names.includes('task'));
  if (!header)
    throw new Error('found no header with the columns model and task, separated by commas, semicolons, tabs or bars');
  const { needed, optional = [] } = columnsOf(header.names);
  const missing = needed.find((name) => !header.names.includes(name));
  if (missing !== undefined) throw new Error(`line ${header.line}: missing column ${missing}`);
  return { ...header, usedColumns: [...needed, ...optional] };
}

function findColumns(names: readonly string[], columns: Columns, unused: Set<string>): ReadonlyMap<string, number> {
  const known = new Set([...columns.needed, ...(columns.optional ?? [])]);
  const at = new Map<string, number>();
  names.forEach((name, i) => {
    if (at.has(name)) throw new Error(`duplicate column ${name}`);
    if (known.has(name)) at.set(name, i);
    else if (name !== '' && !UNNAMED_COLUMN.test(name)) unused.add(name);
  });
  return at;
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
