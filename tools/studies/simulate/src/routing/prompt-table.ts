/** Reads a table in which several models answer the same prompts. Only the routing study has this format. */
import { createReadStream } from 'node:fs';
import { NumberReader } from '@secagg/call-logs';
import { getErrorMessage } from '@secagg/host/faults';
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { type CsvHeader, type HeaderCandidate, readRows } from '@secagg/row-files';

const COLUMNS = ['prompt', 'task', 'model', 'score', 'input_tokens', 'output_tokens', 'cost_usd'];

export interface PromptRow {
  /** The row's location, such as `line 3`. */
  readonly place: string;
  /** Returns an empty text if the cell is missing. */
  readonly text: (column: string) => string;
  /** @throws Error if the cell is not a number in the range */
  readonly number: (column: string, max: number, min?: number) => number;
}

class NoPromptsError extends Error {}

function selectHeader(candidates: readonly HeaderCandidate[]): CsvHeader {
  const header = candidates.find(({ names }) => names.includes('prompt'));
  if (!header) throw new NoPromptsError();
  const missing = COLUMNS.find((name) => !header.names.includes(name));
  if (missing !== undefined) throw new InvalidValueError(`has no column ${missing} in line ${header.line}`);
  return { ...header, usedColumns: COLUMNS };
}

function createRow(place: string, cells: Readonly<Record<string, unknown>>, numbers: NumberReader): PromptRow {
  const text = (column: string): string => {
    const cell = cells[column];
    return typeof cell === 'string' || typeof cell === 'number' ? String(cell).trim() : '';
  };
  const number = (column: string, max: number, min = 0): number => {
    const isCount = column.endsWith('_tokens');
    const value = numbers.observe(text(column), isCount) ? numbers.read(text(column), isCount) : NaN;
    if (value >= min && value <= max) return value;
    throw new Error(`${column} must be a number from ${min} to ${max}, got ${text(column) || 'an empty cell'}`);
  };
  return { place, text, number };
}

/**
 * Converts each row with `convert`. Returns undefined if the file has no column `prompt`.
 * @throws Error with a one-line message that names the file and the location
 */
export async function readPromptTable<T>(path: string, convert: (row: PromptRow) => T): Promise<T[] | undefined> {
  const rows: T[] = [];
  const numbers = new NumberReader();
  numbers.assumePoint();
  const file = createReadStream(path);
  try {
    for await (const { place, value } of readRows(file, { selectHeader })) {
      const cells = Object(value) as Record<string, unknown>;
      if (rows.length === 0 && !('prompt' in cells)) return undefined;
      try {
        rows.push(convert(createRow(place, cells, numbers)));
      } catch (error) {
        throw new Error(`${place}: ${getErrorMessage(error)}`, { cause: error });
      }
    }
    return rows;
  } catch (error) {
    if (error instanceof NoPromptsError) return undefined;
    throw new Error(`${path}${error instanceof InvalidValueError ? '' : ':'} ${getErrorMessage(error)}`, {
      cause: error,
    });
  } finally {
    file.destroy();
  }
}
