/** Reads prompts from CSV as spreadsheets and scripts save it. */
import { pipeline } from 'node:stream/promises';
import { InvalidValueError } from '@secagg/host';
import { CsvError, parse } from 'csv-parse';
import { normaliseName, PROMPT_COLUMNS, splitNames } from './prompt-columns';
import { type FileRow, MAX_ROW_LENGTH } from './prompt-row';

const DELIMITERS = [',', ';', '\t', '|'];
/** A title or other notes may precede the header. */
const MAX_HEADER_LINE = 20;

const countCells = (row: string, delimiter: string): number =>
  row.split(delimiter).filter((cell) => cell.trim() !== '').length;

/** A column's name can contain a comma if the header has another delimiter. */
const hasWholeName = (text: string, name: string): boolean =>
  text.split('\n', MAX_HEADER_LINE).some(
    (row) =>
      /[;\t|]/.test(row) &&
      row
        .split(/[;\t|]/)
        .map(normaliseName)
        .includes(name),
  );

function findHeader(text: string, columns: readonly string[]): { line: number; offset: number; delimiter: string } {
  const headers = [];
  let offset = 0;
  const rows = text.split('\n', MAX_HEADER_LINE);
  for (const [i, row] of rows.entries()) {
    const delimiter = DELIMITERS.find((mark) => {
      // Below another row of a table, a common word such as "question" is more likely a value than a column's name.
      const width = Math.max(2, countCells(row.replace(/"[^"]*"?/g, 'quoted'), mark));
      const isInTable = rows.slice(0, i).some((earlier) => countCells(earlier, mark) >= width);
      const accepted = isInTable ? columns.slice(0, 1) : columns;
      return row.split(mark).some((name) => accepted.includes(normaliseName(name)));
    });
    const names = delimiter === undefined ? 0 : countCells(row, delimiter);
    if (delimiter !== undefined)
      headers.push({ line: i + 1, offset, delimiter, names, isTitle: /^\W*prompts\W*$/i.test(row) });
    offset += row.length + 1;
  }
  // A line that contains only "Prompts" is a title if a header with several columns follows it.
  if (headers.length > 0) return headers[0].isTitle && headers[1]?.names > 1 ? headers[1] : headers[0];
  throw new InvalidValueError(
    `is neither JSON nor CSV with a column named ${columns.join(', ')}; name the prompt column with --column`,
  );
}

async function* skipCharacters(text: AsyncIterable<string>, count: number): AsyncGenerator<string> {
  let remaining = count;
  for await (const chunk of text) {
    if (chunk.length > remaining) yield chunk.slice(remaining);
    remaining = Math.max(0, remaining - chunk.length);
  }
}

/** Names a blank or repeated column by its position, so that it does not hide another column. */
function makeUnique(names: readonly string[]): string[] {
  const lastIndex = new Map(names.map((name, i) => [name, i]));
  return names.map((name, i) => (name !== '' && lastIndex.get(name) === i ? name : `column_${i + 1}`));
}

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
  const columns = named.length > 0 ? splitNames(named, (name) => hasWholeName(head, name)) : PROMPT_COLUMNS;
  const header = findHeader(head, columns);
  const hasOneColumn = !head.slice(header.offset).split('\n', 1)[0].includes(header.delimiter);
  let keys: string[] | undefined;
  let names: string[] | undefined;
  let nextLine = header.line;
  const addRow = (cells: string[], { lines }: { lines: number }): null => {
    const place = `line ${nextLine}`;
    nextLine = header.line + lines;
    if (cells.every((cell) => cell.trim() === '')) return null;
    const known = (names ??= cells.map(normaliseName));
    const repeated = columns.find((name) => known.indexOf(name) !== known.lastIndexOf(name));
    if (repeated) throw new InvalidValueError(`has two columns named ${repeated}; rename one`);
    // Files that were joined repeat their header.
    if (cells.every((cell, i) => normaliseName(cell) === known[i])) return null;
    if (cells.slice(known.length).some((cell) => cell.trim() !== ''))
      throw new InvalidValueError(
        `has ${cells.length} columns instead of ${known.length} in ${place}; put double quotes around the prompt`,
      );
    keys ??= makeUnique(known);
    onRow({ place, value: Object.fromEntries(keys.map((name, i) => [name, cells[i] ?? ''])) });
    return null;
  };
  try {
    // In a file with one column, a comma is part of the prompt.
    const delimiter = hasOneColumn ? '\0' : header.delimiter;
    const parser = parse({
      delimiter,
      record_delimiter: '\n',
      ltrim: true,
      relax_quotes: true,
      relax_column_count: true,
      max_record_size: MAX_ROW_LENGTH,
      on_record: addRow,
    });
    await pipeline(skipCharacters(text, header.offset), parser.resume());
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    const problem =
      error.code === 'CSV_MAX_RECORD_SIZE' ? 'an unclosed quote or more than 4 MiB' : 'an unclosed or misplaced quote';
    throw new InvalidValueError(`has ${problem} in the row that starts in line ${nextLine}`);
  }
}
