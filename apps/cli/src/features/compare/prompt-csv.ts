/** Reads prompts from CSV as spreadsheets and scripts save it. */
import { pipeline } from 'node:stream/promises';
import { InvalidValueError } from '@secagg/host';
import { CsvError, parse } from 'csv-parse';
import { type CsvHeader, findHeader } from './csv-header';
import { normaliseName } from './prompt-columns';
import { type FileRow, MAX_ROW_LENGTH } from './prompt-row';

/** The parser needs a delimiter even for a file with one column, in which a comma is part of the prompt. */
const NO_DELIMITER = '\0';

interface ColumnNames {
  /** The normalised cells of the header. */
  readonly names: readonly string[];
  /** The unique key of each column in a row's object. */
  readonly keys: readonly string[];
}

const isBlank = (cell: string): boolean => cell.trim() === '';

/**
 * Reports each row as an object with the normalised column names.
 * @param head the start of `text`
 * @param text the file, with `\n` as its line separator
 * @param named the values of `--column`
 * @throws InvalidValueError if there is no prompt column, or if a row is ambiguous
 */
export async function readCsvRows(
  head: string,
  text: AsyncIterable<string>,
  named: readonly string[],
  onRow: (row: FileRow) => void,
): Promise<void> {
  const header = findHeader(head, named);
  let columns: ColumnNames | undefined;
  await parseRecords(text, header, (cells, place) => {
    if (cells.every(isBlank)) return;
    columns ??= readColumnNames(cells, header.promptColumns);
    // Files that were joined repeat their header.
    if (!isHeader(cells, columns)) onRow(toRow(cells, columns, place));
  });
}

/** Reports the cells and the location of each record, starting with the header. A record can span several lines. */
async function parseRecords(
  text: AsyncIterable<string>,
  header: CsvHeader,
  onRecord: (cells: string[], place: string) => void,
): Promise<void> {
  let nextLine = header.line;
  const parser = parse({
    delimiter: header.text.includes(header.delimiter) ? header.delimiter : NO_DELIMITER,
    record_delimiter: '\n',
    ltrim: true,
    relax_quotes: true,
    relax_column_count: true,
    max_record_size: MAX_ROW_LENGTH,
    on_record: (cells: string[], { lines }: { lines: number }): null => {
      onRecord(cells, `line ${nextLine}`);
      nextLine = header.line + lines;
      // The parser does not need to buffer the record.
      return null;
    },
  });
  try {
    await pipeline(skipCharacters(text, header.offset), parser.resume());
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

function readColumnNames(cells: readonly string[], promptColumns: readonly string[]): ColumnNames {
  const names = cells.map(normaliseName);
  const repeated = promptColumns.find((name) => names.indexOf(name) !== names.lastIndexOf(name));
  if (repeated) throw new InvalidValueError(`has two columns named ${repeated}; rename one`);

  // A blank or repeated column is named by its position, so that it does not hide another column.
  const lastIndex = new Map(names.map((name, i) => [name, i]));
  const keys = names.map((name, i) => (name !== '' && lastIndex.get(name) === i ? name : `column_${i + 1}`));
  return { names, keys };
}

function isHeader(cells: readonly string[], { names }: ColumnNames): boolean {
  return cells.every((cell, i) => normaliseName(cell) === names[i]);
}

function toRow(cells: readonly string[], { keys }: ColumnNames, place: string): FileRow {
  const extraCells = cells.slice(keys.length);
  if (!extraCells.every(isBlank))
    throw new InvalidValueError(
      `has ${cells.length} columns instead of ${keys.length} in ${place}; put double quotes around the prompt`,
    );
  return { place, value: Object.fromEntries(keys.map((key, i) => [key, cells[i] ?? ''])) };
}
