/** Reads prompts from CSV as spreadsheets and scripts save it. */
import { InvalidValueError } from '@secagg/host';
import { parse } from 'csv-parse/sync';

/** In order of preference. */
export const PROMPT_COLUMNS = ['prompt', 'prompts', 'user_prompt', 'question', 'input', 'query', 'text'];
const DELIMITERS = [',', ';', '\t', '|'];
/** A title or other notes may precede the header. */
const MAX_HEADER_LINE = 20;

export interface FileRow {
  /** The row's location, such as `line 3`. */
  readonly place: string;
  readonly value: unknown;
}

export const normaliseName = (name: string): string =>
  name
    .replace(/["\p{Cf}]/gu, '')
    .trim()
    .toLowerCase()
    .replace(/[\s-]+/g, '_');

const countCells = (row: string, delimiter: string): number =>
  row.split(delimiter).filter((cell) => cell.trim() !== '').length;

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

/**
 * Returns each row as an object with the normalised column names.
 * @param text the file, with `\n` as its line separator
 * @throws InvalidValueError if there is no prompt column, or if a row is ambiguous
 */
export function readCsvRows(text: string, columns: readonly string[]): FileRow[] {
  const header = findHeader(text, columns);
  const body = text.slice(header.offset);
  const hasOneColumn = !body.split('\n', 1)[0].includes(header.delimiter);
  const rows: FileRow[] = [];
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
    rows.push({ place, value: Object.fromEntries(known.map((name, i) => [name, cells[i] ?? ''])) });
    return null;
  };
  try {
    // In a file with one column, a comma is part of the prompt.
    const delimiter = hasOneColumn ? '\0' : header.delimiter;
    parse(body, {
      delimiter,
      record_delimiter: '\n',
      ltrim: true,
      relax_quotes: true,
      relax_column_count: true,
      on_record: addRow,
    });
  } catch (error) {
    if (error instanceof InvalidValueError) throw error;
    throw new InvalidValueError(`has an unclosed or misplaced quote in the row that starts in line ${nextLine}`);
  }
  return rows;
}
