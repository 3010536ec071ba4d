/** Splits any sequence of JSON values into the texts of its rows, even if the whole file is one array on one line. */
import { MAX_FILE_DEPTH } from '@secagg/host/settings/text-file';
import { InvalidValueError } from '@secagg/host/settings/text-value';
import { findPageList } from './json-pages';
import { ValueScanner } from './json-scanner';
import { countLineBreaks, type FileRow, type LogRules, type RowParser } from './row';

export interface JsonText extends Omit<FileRow, 'value'> {
  readonly line: number;
  /** Undefined if the row is damaged, or exceeds the size limit. */
  readonly text: string | undefined;
  readonly scanner: ValueScanner;
}

interface OpenValue {
  readonly scanner: ValueScanner;
  /** True for the members of a page that follow its rows. */
  readonly isPageEnd: boolean;
  /** Undefined after the value has exceeded the size limit. */
  text: string | undefined;
}

interface OpenList {
  readonly line: number;
  readonly isInPage: boolean;
  latest: 'bracket' | 'row' | 'comma';
}

export const NOT_JSON = 'the row is cut off, or is not valid JSON';
/** The rows of one log nearly always start with the same key. */
const ROW_START = /^\{\s{0,40}"\w{1,80}"\s?:/;
/** The start of a row can lie in two chunks. */
const HELD_LENGTH = 256;

/** Discards the parser's message, because it quotes the text. */
export function describeSyntaxError(line: number, number: number, rowLine = line): InvalidValueError {
  const start = rowLine < line ? `, which starts in line ${rowLine}` : '';
  return new InvalidValueError(
    `cannot be read as JSON at line ${line} (row ${number}${start}); ` +
      'expected complete rows as JSON Lines or in an array, without comments, trailing commas or other text',
  );
}

/**
 * Each item of a top-level array is a row, and so is every other top-level value. Without the rules for a log, the
 * methods throw an `InvalidValueError` if the boundaries of the rows are unclear.
 */
export class JsonSplitter implements RowParser<JsonText> {
  private readonly rows: JsonText[] = [];
  private readonly lists: OpenList[] = [];
  private open: OpenValue | undefined;
  /** Finds the next row after a damaged one. */
  private search: { readonly pattern: RegExp; readonly line: number } | undefined;
  private held = '';
  private latestText = '';
  private number = 1;
  /** The line in which the open value starts, or else the current line. */
  private line = 1;
  private indent = 0;
  private isInIndent = true;
  private previousRowLine = 0;

  constructor(
    private readonly maxRowLength: number,
    private readonly log?: LogRules,
  ) {}

  write(chunk: string): JsonText[] {
    this.read(chunk);
    return this.rows.splice(0);
  }

  end(): JsonText[] {
    while (this.open) {
      const { scanner } = this.open;
      if (!scanner.isWord && !this.log) throw describeCut(`row ${this.number}, which starts in line ${this.line}`);
      scanner.status = scanner.isWord ? 'complete' : 'broken';
      this.read(this.close(this.open));
    }
    const [list] = this.lists;
    if (list && !this.log) throw describeCut(`the array that starts in line ${list.line}`);
    if (list && !this.search) this.addRow(new ValueScanner(), undefined, 'a list of rows is cut off');
    return this.rows.splice(0);
  }

  private read(chunk: string): void {
    let text = this.held + chunk;
    this.held = '';
    for (let at = 0; at < text.length;) {
      const { open } = this;
      if (!open) {
        at = this.search ? this.findNextRow(text, at) : this.readBetweenRows(text, at);
        continue;
      }
      const start = at;
      at = open.scanner.scan(text, start);
      if (open.text !== undefined) open.text += text.slice(start, at);
      const isTooLong = open.text !== undefined && open.text.length > this.maxRowLength;
      const unread = isTooLong || open.scanner.status !== 'open' ? this.close(open) : '';
      if (unread !== '') [text, at] = [unread + text.slice(at), 0];
    }
  }

  /** Handles one character, and returns the next position. */
  private readBetweenRows(text: string, at: number): number {
    const character = text[at];
    if (character === '\n') this.startLine();
    else if (character !== ' ' && character !== '\t') {
      this.isInIndent = false;
      if (!this.readPunctuation(character)) {
        this.openRow(character);
        return at;
      }
    } else if (this.isInIndent) this.indent++;
    return at + 1;
  }

  /** Returns false if the character starts a row. A log's commas and brackets need not match, because of its damage. */
  private readPunctuation(character: string): boolean {
    const list = this.lists.at(-1);
    if (character === ',') {
      this.require(list?.latest === 'row');
      if (list) list.latest = 'comma';
    } else if (character === ']') {
      this.require(list !== undefined && list.latest !== 'comma');
      if (this.lists.pop()?.isInPage) this.open = { scanner: new ValueScanner(1), isPageEnd: true, text: '' };
    } else if (character === '[' && this.lists.length < (this.log ? MAX_FILE_DEPTH : 1))
      this.lists.push({ line: this.line, isInPage: false, latest: 'bracket' });
    else return false;
    return true;
  }

  private openRow(character: string): void {
    const list = this.lists.at(-1);
    this.require(list?.latest !== 'row');
    if (list) list.latest = 'row';
    const scanner = new ValueScanner();
    if (this.log && !list && character !== '{') this.reject(scanner, '');
    else this.open = { scanner, isPageEnd: false, text: '' };
  }

  /** Handles a value that has ended or become too long. Returns the part of its text that must be read again. */
  private close(open: OpenValue): string {
    const { scanner, isPageEnd, text = '' } = open;
    const canBePage = open.text !== undefined && !isPageEnd && this.lists.length < MAX_FILE_DEPTH;
    const listStart = this.log && canBePage ? findPageList(text, scanner, this.log) : undefined;
    if (listStart === undefined && scanner.status === 'open') {
      open.text = undefined;
      return '';
    }
    this.open = undefined;
    if (listStart !== undefined) {
      this.line += countLineBreaks(text, 0, listStart);
      this.lists.push({ line: this.line, isInPage: true, latest: 'bracket' });
      return text.slice(listStart + 1);
    }
    if (scanner.status === 'broken') {
      if (!this.log) throw describeSyntaxError(this.line + scanner.lineBreaks, this.number, this.line);
      this.reject(scanner, text);
      // The value may have swallowed the rows that follow it.
      if (open.text !== undefined) return isPageEnd ? text : text.slice(1);
    } else if (!isPageEnd) this.addRow(scanner, text.length > this.maxRowLength ? undefined : open.text);
    this.line += scanner.lineBreaks;
    return '';
  }

  private addRow(scanner: ValueScanner, text: string | undefined, damage?: string): void {
    const { line } = this;
    const number = this.number++;
    const startsLine = this.lists.length === 0 && line > this.previousRowLine;
    const place = startsLine ? `line ${line}` : `row ${number} (line ${line})`;
    this.rows.push({ number, line, place, text, scanner, damage });
    this.previousRowLine = line;
    this.latestText = text ?? this.latestText;
  }

  /** The next row starts on a line that is not indented further, after `}{`, or with the key that rows start with. */
  private reject(scanner: ValueScanner, text: string): void {
    this.addRow(scanner, undefined, NOT_JSON);
    const start = ROW_START.exec(this.latestText) ?? ROW_START.exec(text);
    const patterns = [`\\n(?=[ \\t]{0,${this.indent}}[^\\s}])`, '\\}(?=\\{")', ...(start ? [`(?=\\${start[0]})`] : [])];
    this.search = { pattern: new RegExp(patterns.join('|'), 'g'), line: this.line };
  }

  private findNextRow(text: string, from: number): number {
    const { pattern, line } = this.search!;
    pattern.lastIndex = from;
    const match = pattern.exec(text);
    const end = match?.index ?? Math.max(from, text.length - HELD_LENGTH);
    this.line += countLineBreaks(text, from, end);
    if (!match) {
      this.held = text.slice(end);
      return text.length;
    }
    this.search = undefined;
    // A list that has started in the damaged line was cut off with it.
    while (match[0] === '\n' && this.lists.at(-1)?.line === line) this.lists.pop();
    return match[0] === '}' ? end + 1 : end;
  }

  private startLine(): void {
    this.line++;
    this.indent = 0;
    this.isInIndent = true;
  }

  private require(isValid: boolean): void {
    if (!isValid && !this.log) throw describeSyntaxError(this.line, this.number);
  }
}

const describeCut = (part: string): InvalidValueError =>
  new InvalidValueError(`ends in the middle of ${part}; save the whole file again`);
