/** Finds the header of a CSV file, which may follow a title or other notes. */
import { InvalidValueError } from '@secagg/host';
import { normaliseName, PROMPT_COLUMNS, splitNames } from './prompt-columns';

const DELIMITERS = [',', ';', '\t', '|'];
const NON_COMMA_DELIMITER = /[;\t|]/;
const QUOTED_CELL = /"[^"]*"?/g;
const POSSIBLE_TITLE = /^\W*prompts\W*$/i;
const MAX_HEADER_LINE = 20;

export interface CsvHeader {
  readonly text: string;
  /** The line number, starting at 1. */
  readonly line: number;
  /** The number of characters before the header. */
  readonly offset: number;
  readonly delimiter: string;
  /** The normalised names of the columns that may contain the prompt. */
  readonly promptColumns: readonly string[];
}

/**
 * @param head the start of the file
 * @param named the values of `--column`
 * @throws InvalidValueError if none of the first lines names a prompt column
 */
export function findHeader(head: string, named: readonly string[]): CsvHeader {
  const lines = head.split('\n', MAX_HEADER_LINE);
  const isWholeName = (name: string): boolean => lines.some((line) => hasWholeName(line, name));
  const promptColumns = named.length > 0 ? splitNames(named, isWholeName) : PROMPT_COLUMNS;
  const headers = listPossibleHeaders(lines, promptColumns);
  if (headers.length === 0)
    throw new InvalidValueError(
      `is neither JSON nor CSV with a column named ${promptColumns.join(', ')}; name the prompt column with --column`,
    );

  // A line that contains only "Prompts" is a title if a header with several columns follows it.
  const [first, second] = headers;
  const isFollowedByTable = headers.length > 1 && countFilledCells(second.text, second.delimiter) > 1;
  return POSSIBLE_TITLE.test(first.text) && isFollowedByTable ? second : first;
}

/** A column's name can contain a comma if the header has another delimiter. */
function hasWholeName(line: string, name: string): boolean {
  const cells = line.split(NON_COMMA_DELIMITER);
  return cells.length > 1 && cells.map(normaliseName).includes(name);
}

function listPossibleHeaders(lines: readonly string[], promptColumns: readonly string[]): CsvHeader[] {
  const headers: CsvHeader[] = [];
  let offset = 0;
  for (const [i, text] of lines.entries()) {
    const delimiter = findDelimiter(text, lines.slice(0, i), promptColumns);
    if (delimiter !== undefined) headers.push({ text, line: i + 1, offset, delimiter, promptColumns });
    offset += text.length + 1;
  }
  return headers;
}

/** Returns the first delimiter with which a line names a prompt column. */
function findDelimiter(
  line: string,
  earlierLines: readonly string[],
  promptColumns: readonly string[],
): string | undefined {
  return DELIMITERS.find((delimiter) => {
    // Below another row of a table, a common word such as "question" is more likely a value than a column's name.
    const accepted = continuesTable(line, earlierLines, delimiter) ? promptColumns.slice(0, 1) : promptColumns;
    return line.split(delimiter).some((cell) => accepted.includes(normaliseName(cell)));
  });
}

/** Returns whether an earlier line has several cells, and at least as many as this line. */
function continuesTable(line: string, earlierLines: readonly string[], delimiter: string): boolean {
  const width = countFilledCells(line.replace(QUOTED_CELL, 'quoted'), delimiter);
  return earlierLines.some((earlier) => countFilledCells(earlier, delimiter) >= Math.max(2, width));
}

function countFilledCells(line: string, delimiter: string): number {
  return line.split(delimiter).filter((cell) => cell.trim() !== '').length;
}
