/** Reads JSON one row at a time, even if the whole file is one array on one line. */
import { InvalidValueError, MAX_FILE_DEPTH, quoteJsonKey } from '@secagg/host';
import { JSONParser, type ParsedElementInfo, type ParsedTokenInfo, TokenType } from '@streamparser/json';
import { type FileRow, MAX_ROW_BYTES } from './row';

const LINE_FEED = 0x0a;
/** Without a buffer, the library stores each digit or escape of an unfinished value as a separate array entry. */
const BUFFER_BYTES = 64 * 1024;

/**
 * Yields the rows of any sequence of JSON values, such as JSON Lines, an array or the output of `jq`. Each item of a
 * top-level array is a row, and so is every other top-level value. Like a byte order mark, the character U+FEFF may be
 * removed from a string.
 * @param text the file, with `\n` as its line separator
 * @param maxRowBytes a larger row has the value `undefined`
 * @throws InvalidValueError for a syntax error, a key that occurs twice in one object, or more than 64 levels of nesting
 */
export async function* readJsonRows(
  text: AsyncIterable<string>,
  maxRowBytes: number = MAX_ROW_BYTES,
): AsyncGenerator<FileRow> {
  const parser = new RowParser(maxRowBytes);
  for await (const chunk of text) {
    const bytes = Buffer.from(chunk);
    // The library reports no line numbers, so it receives one line at a time.
    for (let start = 0; start < bytes.length;) {
      const end = bytes.indexOf(LINE_FEED, start) + 1 || bytes.length;
      for (const row of parser.write(bytes.subarray(start, end))) yield row;
      start = end;
    }
  }
  yield* parser.end();
}

interface OpenRow {
  readonly line: number;
  /** The position of the row's first byte in the file. */
  readonly offset: number;
  isTooLarge: boolean;
}

/** Adds positions, unique keys and limits to the library's parser. */
class RowParser {
  private readonly parser = new JSONParser({
    separator: '',
    stringBufferSize: BUFFER_BYTES,
    numberBufferSize: BUFFER_BYTES,
  });
  private readonly finished: FileRow[] = [];
  /** For each open object or array, the keys that it has so far. */
  private readonly open: Set<string>[] = [];
  private previousToken: unknown;
  /** The line of the open top-level array, if there is one. */
  private arrayLine: number | undefined;
  private row: OpenRow | undefined;
  private previousRowLine = 0;
  private number = 1;
  private line = 1;

  constructor(private readonly maxRowBytes: number) {
    this.parser.onToken = (token) => this.readToken(token);
    this.parser.onValue = (element) => this.readValue(element);
  }

  /** Parses a line or a part of a line, and returns the rows that it completes. */
  write(bytes: Buffer): FileRow[] {
    try {
      this.parser.write(bytes);
    } catch (error) {
      if (error instanceof InvalidValueError) throw error;
      // Discard the library's message, because it quotes the text.
      const start = this.row && this.row.line < this.line ? `, which starts in line ${this.row.line}` : '';
      throw new InvalidValueError(
        `cannot be read as JSON at line ${this.line} (row ${this.number}${start}); ` +
          'expected complete rows as JSON Lines or in an array, without comments, trailing commas or other text',
      );
    }
    if (bytes.at(-1) === LINE_FEED) this.line += 1;
    return this.finished.splice(0);
  }

  end(): FileRow[] {
    try {
      this.parser.end();
    } catch {
      const isInArray = !this.row && this.arrayLine !== undefined;
      const part = isInArray
        ? `the array that starts in line ${this.arrayLine}`
        : `row ${this.number}, which starts in line ${this.row?.line ?? this.line}`;
      throw new InvalidValueError(`ends in the middle of ${part}; save the whole file again`);
    }
    return this.finished.splice(0);
  }

  private readToken({ token, value, offset }: ParsedTokenInfo): void {
    if (this.row) this.row.isTooLarge = offset - this.row.offset >= this.maxRowBytes;
    else if (token === TokenType.LEFT_BRACKET && this.open.length === 0) this.arrayLine = this.line;
    else if (token === TokenType.RIGHT_BRACKET) this.arrayLine = undefined;
    else if (token !== TokenType.COMMA)
      this.row = { line: this.line, offset, isTooLarge: typeof value === 'string' && value.length > this.maxRowBytes };

    if (token === TokenType.LEFT_BRACE || token === TokenType.LEFT_BRACKET) this.openContainer();
    else if (token === TokenType.RIGHT_BRACE || token === TokenType.RIGHT_BRACKET) this.open.pop();
    else if (token === TokenType.COLON && !this.row?.isTooLarge) this.addKey(this.previousToken);
    this.previousToken = token === TokenType.STRING ? value : undefined;
  }

  private openContainer(): void {
    if (this.open.push(new Set()) > MAX_FILE_DEPTH)
      throw new InvalidValueError(`is nested more than ${MAX_FILE_DEPTH} levels deep ${this.locate()}`);
  }

  private addKey(key: unknown): void {
    const keys = this.open.at(-1);
    // The library rejects a colon that follows anything but a key.
    if (!keys || typeof key !== 'string') return;
    if (keys.has(key))
      throw new InvalidValueError(`has the key ${quoteJsonKey(key)} twice ${this.locate()}; remove one`);
    keys.add(key);
  }

  private readValue({ value, key, parent, stack }: ParsedElementInfo): void {
    const { row, number, arrayLine } = this;
    if (!row) return;
    const isRow = stack.length === (arrayLine === undefined ? 0 : 1);
    // The library would otherwise retain all items of the top-level array, and all parts of an oversized row.
    if (parent && (isRow || row.isTooLarge)) {
      if (Array.isArray(parent)) parent.pop();
      else Reflect.deleteProperty(parent, key!);
    }
    if (!isRow) return;
    const startsLine = arrayLine === undefined && row.line > this.previousRowLine;
    const place = startsLine ? `line ${row.line}` : `row ${number} (line ${row.line})`;
    this.finished.push({ number, place, value: row.isTooLarge ? undefined : value });
    this.previousRowLine = row.line;
    this.number += 1;
    this.row = undefined;
  }

  private locate(): string {
    return `at line ${this.line} (row ${this.number})`;
  }
}
