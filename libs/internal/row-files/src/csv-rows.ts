/** Reads CSV as spreadsheets and scripts save it. */
import { pipeline } from 'node:stream';
import { InvalidValueError } from '@secagg/host';
import { CsvError, type Options, parse } from 'csv-parse';
import { type CsvHeader, type HeaderCandidate, listHeaderCandidates, normaliseName } from './csv-header';
import { type FileRow, MAX_ROW_BYTES } from './row';

/** The parser needs a delimiter even for a file with one column, in which a comma is part of the cell. */
const NO_DELIMITER = '\0';
/** The parser's size limit ignores delimiters. Beyond this number of cells, it treats them as text, which counts. */
const MAX_CELLS = 2 ** 20;

export interface CsvOptions {
  /** Chooses the header by its names, and throws an `InvalidValueError` if the file has none. */
  readonly selectHeader: (candidates: readonly HeaderCandidate[]) => CsvHeader;
  /** Accepts prose that a person has typed: a cell may start with a quoted word, and a row may omit its last cells. */
  readonly isFreeText?: boolean;
}

interface CsvRecord {
  readonly cells: readonly string[];
  /** The line in which the record starts. A quoted cell can span several lines. */
  readonly line: number;
}

interface ColumnNames {
  /** The normalised cells of the header. */
  readonly names: readonly string[];
  /** The unique key of each column in a row's object. */
  readonly keys: readonly string[];
}

const isBlank = (cell: string): boolean => cell.trim() === '';
/** A table that was copied from Markdown ends with this line, which would otherwise be a row of a single column. */
const isCodeFence = ({ cells }: CsvRecord): boolean => cells.length === 1 && cells[0] === '```';

/**
 * Yields each row as an object with the normalised column names. A column with a blank or repeated name is named by its
 * position, as in `column_3`, so that it does not hide another column.
 * @param head the start of `text`
 * @param text the file, with `\n` as its line separator
 * @throws InvalidValueError if a row is ambiguous
 */
export async function* readCsvRows(
  head: string,
  text: AsyncIterable<string>,
  { selectHeader, isFreeText = false }: CsvOptions,
): AsyncGenerator<FileRow> {
  const header = selectHeader(listHeaderCandidates(head));
  let columns: ColumnNames | undefined;
  let number = 0;
  for await (const record of parseRecords(text, header, isFreeText)) {
    if (record.cells.every(isBlank) || isCodeFence(record)) continue;
    columns ??= readColumnNames(record, header.usedColumns);
    // Files that were joined repeat their header.
    if (isHeader(record, columns)) continue;
    yield { number: ++number, place: `line ${record.line}`, value: toObject(record, columns, isFreeText) };
  }
}

/** Yields the records, starting with the header. */
async function* parseRecords(
  text: AsyncIterable<string>,
  header: CsvHeader,
  isFreeText: boolean,
): AsyncGenerator<CsvRecord> {
  let nextLine = header.line;
  const options: Options<CsvRecord, string[]> = {
    delimiter: header.names.length > 1 ? header.delimiter : NO_DELIMITER,
    record_delimiter: '\n',
    ltrim: true,
    // With this option, the parser allows only white space after a closing quote.
    rtrim: !isFreeText,
    relax_quotes: true,
    relax_column_count: true,
    max_record_size: MAX_ROW_BYTES,
    ignore_last_delimiters: MAX_CELLS,
    on_record: (cells, { lines }) => {
      const record = { cells, line: nextLine };
      nextLine = header.line + lines;
      return record;
    },
  };
  // The library's types allow another type of record only together with the option `columns`.
  const parser = parse(options as unknown as Options);
  try {
    // The iteration throws any error that the callback receives.
    yield* pipeline(skipCharacters(text, header.offset), parser, () => undefined);
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    const problem =
      error.code === 'CSV_MAX_RECORD_SIZE' ? 'an unclosed quote or more than 4 MiB' : 'an unclosed or misplaced quote';
    throw new InvalidValueError(`has ${problem} in the row that starts in line ${nextLine}`);
  }
}

async function* skipCharacters(text: AsyncIterable<string>, count: number): AsyncGenerator<string> {
  let remaining = count;
  for await (const chunk of text) {
    if (chunk.length > remaining) yield chunk.slice(remaining);
    remaining = Math.max(0, remaining - chunk.length);
  }
}

function readColumnNames({ cells, line }: CsvRecord, usedColumns: readonly string[]): ColumnNames {
  const names = cells.map(normaliseName);
  const repeated = usedColumns.find((name) => names.indexOf(name) !== names.lastIndexOf(name));
  if (repeated) throw new InvalidValueError(`has two columns named ${repeated} in line ${line}; rename one`);
  const lastIndex = new Map(names.map((name, i) => [name, i]));
  const keys = names.map((name, i) => (name !== '' && lastIndex.get(name) === i ? name : `column_${i + 1}`));
  return { names, keys };
}

function isHeader({ cells }: CsvRecord, { names }: ColumnNames): boolean {
  return cells.every((cell, i) => normaliseName(cell) === names[i]);
}

function toObject({ cells, line }: CsvRecord, { keys }: ColumnNames, isFreeText: boolean): Record<string, string> {
  // Spreadsheets pad rows with empty cells.
  const isLong = !cells.slice(keys.length).every(isBlank);
  if (isLong || (cells.length < keys.length && !isFreeText)) {
    const fix = isLong ? 'put double quotes around a cell that contains the delimiter' : 'complete or remove that row';
    throw new InvalidValueError(`has ${cells.length} columns instead of ${keys.length} in line ${line}; ${fix}`);
  }
  return Object.fromEntries(keys.map((key, i) => [key, cells[i] ?? '']));
}
