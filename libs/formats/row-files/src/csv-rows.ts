/** Reads CSV as spreadsheets and scripts save it. */
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { type CsvHeader, type HeaderCandidate, listHeaderCandidates, normaliseName } from './csv-header';
import { type CsvRecord, RecordSplitter } from './csv-records';
import { type FileRow, type LogRules, type RowParser } from './row';

/** The parser needs a delimiter even for a file with one column, in which a comma is part of the cell. */
const NO_DELIMITER = '\0';
const SPACE = 0x20;

export interface CsvOptions {
  /** Chooses the header by its names, and throws an `InvalidValueError` if the file has none. */
  readonly selectHeader: (candidates: readonly HeaderCandidate[]) => CsvHeader;
  /** Accepts prose that a person has typed: a cell may start with a quoted word, and a row may omit its last cells. */
  readonly isFreeText?: boolean;
  readonly log?: LogRules | undefined;
}

interface ColumnNames {
  /** The normalised cells of the header. */
  readonly names: readonly string[];
  /** The unique key of each column in a row's object. */
  readonly keys: readonly string[];
  /** A row of empty cells. Copying it is faster than adding the keys to a new object. */
  readonly template: Readonly<Record<string, string>>;
}

const isBlank = (cell: string): boolean => trim(cell) === '';
const startsWithDigit = (text: string): boolean => text[0] >= '0' && text[0] <= '9';
/** Looking at both ends is much faster than calling the method. */
const trim = (cell: string): string =>
  cell !== '' && (cell.charCodeAt(0) <= SPACE || cell.charCodeAt(cell.length - 1) <= SPACE) ? cell.trim() : cell;
/** A table that was copied from Markdown ends with this line, which would otherwise be a row of a single column. */
const isCodeFence = (cells: readonly string[]): boolean => cells.length === 1 && cells[0] === '```';

/** Formats its place only on demand, because most rows need none. */
class CsvRow implements FileRow {
  constructor(
    readonly number: number,
    private readonly line: number,
    readonly value: Readonly<Record<string, string>>,
    readonly keys: readonly string[],
  ) {}

  get place(): string {
    return `line ${this.line}`;
  }
}

/**
 * Converts each row to an object with the normalised column names. A column with a blank or repeated name is named by
 * its position, as in `column_3`, so that it does not hide another column. Its methods throw an `InvalidValueError` if
 * a row is ambiguous, unless the file is a log.
 */
export class CsvRowParser implements RowParser {
  private readonly header: CsvHeader;
  private readonly splitter: RecordSplitter;
  private columns: ColumnNames | undefined;
  /** The number of characters before the header that have not arrived yet. */
  private titleLength: number;
  private number = 0;

  /** @param head the start of the text, which has `\n` as its line separator */
  constructor(
    head: string,
    private readonly options: CsvOptions,
  ) {
    this.header = options.selectHeader(listHeaderCandidates(head));
    const { names, delimiter, line, offset } = this.header;
    const { isFreeText = false } = options;
    this.splitter = new RecordSplitter({ delimiter: names.length > 1 ? delimiter : NO_DELIMITER, isFreeText }, line);
    this.titleLength = offset;
  }

  write(chunk: string): FileRow[] {
    const text = chunk.slice(this.titleLength);
    this.titleLength -= chunk.length - text.length;
    return this.toRows(this.splitter.write(text));
  }

  end(): FileRow[] {
    return this.toRows(this.splitter.end());
  }

  private toRows(records: readonly CsvRecord[]): FileRow[] {
    const rows: FileRow[] = [];
    for (const record of records) {
      const { cells, line, damage } = record;
      if (damage !== undefined) rows.push(this.reject(line, damage, `in the row that starts in line ${line}`));
      else if (cells.every(isBlank) || isCodeFence(cells)) continue;
      else if (!this.columns || this.isHeader(cells, this.columns))
        this.columns = readColumnNames(record, this.header.usedColumns);
      else rows.push(this.toRow(record, this.columns));
    }
    return rows;
  }

  /** Files that were joined repeat their header. The parts of a log can also differ in their columns. */
  private isHeader(cells: readonly string[], { names }: ColumnNames): boolean {
    if (cells.some((cell, i) => startsWithDigit(cell) && !startsWithDigit(names[i] ?? ''))) return false;
    const found = cells.map(normaliseName);
    if (!this.options.log) return found.every((name, i) => name === names[i]);
    const [before, after] = [names, found].map((list) => new Set(list.filter((name) => name !== '')));
    if (before.intersection(after).size > Math.max(1, Math.min(before.size, after.size) / 2)) return true;
    return this.options.log.isHeader?.(found) ?? false;
  }

  /** If a part lacks its last line break, `cat` appends the next header to a row, which hides the header's first name. */
  private endsWithOtherHeader(cells: readonly string[], columns: ColumnNames): boolean {
    const { names } = columns;
    const header = [names[0], ...cells.slice(names.length)];
    return header.length > 2 && header.map(normaliseName).join() !== names.join() && this.isHeader(header, columns);
  }

  private toRow({ cells, line }: CsvRecord, columns: ColumnNames): FileRow {
    const { keys, template } = columns;
    const { isFreeText, log } = this.options;
    // Spreadsheets pad rows with empty cells.
    const isLong = cells.length > keys.length && !cells.slice(keys.length).every(isBlank);
    if (isLong && log && this.endsWithOtherHeader(cells, columns))
      throw new InvalidValueError(`has another header within line ${line}; add a line break before that header`);
    if (isLong || (cells.length < keys.length && !isFreeText)) {
      const fix = isLong
        ? 'put double quotes around a cell that contains the delimiter'
        : 'complete or remove that row';
      const count = log ? `too ${isLong ? 'many' : 'few'} cells` : `${cells.length} columns instead of ${keys.length}`;
      return this.reject(line, count, `in line ${line}; ${fix}`);
    }
    const value = { ...template };
    for (let i = 0; i < Math.min(keys.length, cells.length); i++) value[keys[i]] = log ? trim(cells[i]) : cells[i];
    return new CsvRow(++this.number, line, value, keys);
  }

  private reject(line: number, damage: string, location: string): FileRow {
    if (!this.options.log) throw new InvalidValueError(`has ${damage} ${location}`);
    return { number: ++this.number, place: `line ${line}`, value: undefined, damage: `the row has ${damage}` };
  }
}

function readColumnNames({ cells, line }: CsvRecord, usedColumns: readonly string[]): ColumnNames {
  const names = cells.map(normaliseName);
  const repeated = usedColumns.find((name) => names.indexOf(name) !== names.lastIndexOf(name));
  if (repeated) throw new InvalidValueError(`has two columns named ${repeated} in line ${line}; rename one`);
  const lastIndex = new Map(names.map((name, i) => [name, i]));
  const keys = names.map((name, i) => (name !== '' && lastIndex.get(name) === i ? name : `column_${i + 1}`));
  return { names, keys, template: Object.fromEntries(keys.map((key) => [key, ''])) };
}
