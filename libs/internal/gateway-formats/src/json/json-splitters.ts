/** Splits the three kinds of JSON body into rows: an array, a sequence of values, or arrays inside a document. */
import { MAX_JSON_DEPTH, SecaggError } from '@secagg/schema';
import { JSONParser, TokenType } from '@streamparser/json';
import { BareNumbers } from './bare-numbers';
import {
  COLON,
  COMMA,
  LEFT_BRACE,
  LEFT_BRACKET,
  RIGHT_BRACKET,
  type RowResult,
  type RowRules,
  RowScanner,
  skipWhiteSpace,
  tooDeep,
} from './json-row-scanner';

export type ParsedRow = RowResult & {
  readonly index: number;
  /** The name of the row's OTLP instrumentation scope, if the scope precedes the row. */
  readonly scope?: string;
};

/** Both methods append to `rows`, and throw a SecaggError if the rest of the body cannot be read. */
export interface Splitter {
  write(bytes: Buffer, rows: ParsedRow[]): void;
  end(rows: ParsedRow[]): void;
}

const NEWLINE = 0x0a;
export const BYTE_ORDER_MARK = [0xef, 0xbb, 0xbf];

/** The longest run of lines that can be separated again after they were read as one unfinished value. */
const MAX_JOINED_LINES = 16;

const brokenAt = (index: number): SecaggError =>
  new SecaggError('malformed', `the body is not valid JSON at row ${index} (counting from 0)`, { index });

/** Reads the elements of one array, starting after its opening bracket. */
class Elements {
  isClosed = false;
  private row: RowScanner;
  private isFirst = true;

  /** @param index the index of the next row */
  constructor(
    private readonly rules: RowRules,
    public index: number,
    private readonly scope?: string,
  ) {
    this.row = new RowScanner(rules);
  }

  /** @returns the position after the closing bracket, or the length of `bytes` */
  write(bytes: Buffer, from: number, rows: ParsedRow[]): number {
    let at = from;
    while (!this.isClosed) {
      at = this.row.scan(bytes, at, true);
      if (at >= bytes.length) return bytes.length;
      const delimiter = bytes[at++];
      this.isClosed = delimiter === RIGHT_BRACKET;
      if (this.isClosed && this.isFirst && this.row.isBlank) break;
      const result = this.row.parse();
      // After a syntax error, the boundaries of later elements cannot be trusted.
      if (('problem' in result && result.problem.code === 'malformed') || (!this.isClosed && delimiter !== COMMA))
        throw brokenAt(this.index);
      rows.push({ index: this.index++, ...result, ...(this.scope && { scope: this.scope }) });
      this.row = new RowScanner(this.rules);
      this.isFirst = false;
    }
    return at;
  }

  end(): void {
    if (!this.isClosed) throw this.row.exceeded ?? brokenAt(this.index);
  }
}

export class ArraySplitter implements Splitter {
  private readonly elements: Elements;
  private isOpened = false;

  constructor(rules: RowRules) {
    this.elements = new Elements(rules, 0);
  }

  write(bytes: Buffer, rows: ParsedRow[]): void {
    const end = this.elements.write(bytes, this.isOpened ? 0 : 1, rows);
    this.isOpened = true;
    if (skipWhiteSpace(bytes, end) < bytes.length)
      throw new SecaggError('malformed', 'the body is not valid JSON: text follows the end of the array');
  }

  end(): void {
    this.elements.end();
  }
}

/** Reads one value after another, each starting on a new line. A broken value is rejected alone. */
export class LineSplitter implements Splitter {
  private count = 0;
  private row: RowScanner;
  /**
   * The second and later lines of the current row, each also scanned separately. A line that is cut off after `:`, `,`
   * or `[` looks like the start of a multi-line value. If that value never closes, these lines were separate rows.
   * Undefined if the row does not look like JSON lines, in which every line starts with `{`.
   */
  private joinedLines: RowScanner[] | undefined = [];
  /** Whether the current line has had only white space and byte order marks so far. */
  private isAtLineStart = true;
  /** Trailing bytes that may be the start of a byte order mark that continues in the next chunk. */
  private held: Buffer | undefined;
  private hasReadableRow = false;
  private firstProblem: SecaggError | undefined;

  /** @param isOnePerLine whether every line break ends a row */
  constructor(
    private readonly isOnePerLine: boolean,
    private readonly rules: RowRules,
  ) {
    this.row = new RowScanner(rules);
  }

  write(chunk: Buffer, rows: ParsedRow[]): void {
    const bytes = this.held ? Buffer.concat([this.held, chunk]) : chunk;
    this.held = undefined;
    for (let at = 0; at < bytes.length;) {
      if (this.isAtLineStart) {
        at = this.skipLinePrefix(bytes, at);
        if (at === bytes.length) return;
        if (!this.row.isBlank) this.continueOrEndRow(bytes[at], rows);
      }
      const newline = bytes.indexOf(NEWLINE, at);
      const end = newline < 0 ? bytes.length : newline + 1;
      const line = bytes.subarray(at, end);
      this.row.scan(line, 0, false);
      this.joinedLines?.at(-1)?.scan(line, 0, false);
      this.isAtLineStart = newline >= 0;
      if (this.isAtLineStart && (this.isOnePerLine || this.row.depth <= 0 || this.row.inString)) this.endRow(rows);
      at = end;
    }
  }

  end(rows: ParsedRow[]): void {
    const last: ParsedRow[] = [];
    if (this.held) this.row.scan(this.held, 0, false);
    this.endRow(last);
    // If no value is readable, the body is not JSON at all, and the request as a whole fails.
    if (!this.isOnePerLine && !this.hasReadableRow && this.firstProblem)
      throw this.firstProblem.code === 'malformed' ? brokenAt(0) : this.firstProblem;
    rows.push(...last);
  }

  /**
   * Skips white space and byte order marks. Concatenated files may each start with a byte order mark.
   * @returns the position of the first other byte, or the length of `bytes`
   */
  private skipLinePrefix(bytes: Buffer, from: number): number {
    for (let at = from; ; at += BYTE_ORDER_MARK.length) {
      at = skipWhiteSpace(bytes, at);
      if (at === bytes.length) return at;
      const length = Math.min(BYTE_ORDER_MARK.length, bytes.length - at);
      for (let i = 0; i < length; i++) if (bytes[at + i] !== BYTE_ORDER_MARK[i]) return at;
      if (length < BYTE_ORDER_MARK.length) {
        this.held = bytes.subarray(at);
        return bytes.length;
      }
    }
  }

  /** Handles the start of a line while the row of the previous line is unfinished. */
  private continueOrEndRow(firstByte: number, rows: ParsedRow[]): void {
    if (firstByte !== LEFT_BRACE) this.joinedLines = undefined;
    // In valid JSON, a nested object follows one of these bytes. Otherwise the previous line was cut off.
    else if (![COLON, COMMA, LEFT_BRACKET].includes(this.row.lastByte)) this.endRow(rows);
    else if (this.joinedLines?.length === MAX_JOINED_LINES) this.joinedLines = undefined;
    else this.joinedLines?.push(new RowScanner(this.rules));
  }

  private endRow(rows: ParsedRow[]): void {
    const { row, joinedLines = [] } = this;
    this.row = new RowScanner(this.rules);
    this.joinedLines = [];
    if (row.isBlank) return;
    this.addRow(row, rows);
    if (row.depth > 0) for (const line of joinedLines) this.addRow(line, rows);
  }

  private addRow(row: RowScanner, rows: ParsedRow[]): void {
    const result = row.parse();
    if ('problem' in result && result.problem.code !== 'invalid') this.firstProblem ??= result.problem;
    else this.hasReadableRow = true;
    rows.push({ index: this.count++, ...result });
  }
}

/** Finds the arrays of rows in a document. A streaming parser validates everything around them. */
export class DocumentSplitter implements Splitter {
  private readonly parser = new JSONParser({ paths: [], keepStack: false });
  private readonly numbers = new BareNumbers();
  /** One entry for each open array or object: the key if it is an array under a key, and otherwise undefined. */
  private readonly open: (string | undefined)[] = [];
  private lastString: string | undefined;
  private key: string | undefined;
  private elements: Elements | undefined;
  private scope: string | undefined;
  private isInScope = false;
  private count = 0;
  private bytesSinceRows = 0;

  constructor(
    private readonly path: readonly string[],
    private readonly rules: RowRules,
  ) {
    this.parser.onToken = ({ token, value }) => this.track(token, value);
    this.parser.onValue = () => undefined;
  }

  write(bytes: Buffer, rows: ParsedRow[]): void {
    for (let at = 0; at < bytes.length;) {
      if (this.elements) {
        at = this.elements.write(bytes, at, rows);
        if (!this.elements.isClosed) return;
        this.count = this.elements.index;
        this.elements = undefined;
        this.bytesSinceRows = 0;
        this.feed(bytes.subarray(at - 1, at));
      } else {
        // Stop after each opening bracket, because the rows may start there.
        const end = bytes.indexOf(LEFT_BRACKET, at) + 1 || bytes.length;
        this.feed(bytes.subarray(at, end));
        at = end;
      }
    }
  }

  end(): void {
    this.elements?.end();
    this.guard(() => {
      const rest = this.numbers.end();
      if (rest.length > 0) this.parser.write(rest);
      if (!this.parser.isEnded) this.parser.end();
    });
  }

  private feed(bytes: Buffer): void {
    const limit = this.rules.maxRowBytes;
    this.bytesSinceRows += bytes.length;
    if (this.bytesSinceRows > limit)
      throw new SecaggError('too_large', `the text between rows is too long (limit: ${limit} bytes)`, { limit });
    this.guard(() => this.parser.write(this.numbers.write(bytes)));
  }

  private guard(parse: () => void): void {
    try {
      parse();
    } catch {
      // The parser's own message would quote the body.
      throw this.open.length > MAX_JSON_DEPTH ? tooDeep('the body') : brokenAt(this.count);
    }
  }

  /** Reads `scope.name` in the object that contains the array of rows. */
  private trackScope(token: TokenType, value: unknown): void {
    const depth = this.open.length - (2 * this.path.length - 1);
    if (depth < 0) this.scope = undefined;
    else if (depth === 0) this.isInScope = this.key === 'scope';
    else if (depth === 1 && this.isInScope && this.key === 'name' && token === TokenType.STRING)
      this.scope = value as string;
  }

  private track(token: TokenType, value: unknown): void {
    this.trackScope(token, value);
    if (token === TokenType.STRING) this.lastString = value as string;
    else if (token === TokenType.RIGHT_BRACE || token === TokenType.RIGHT_BRACKET) this.open.pop();
    else if (token === TokenType.LEFT_BRACE || token === TokenType.LEFT_BRACKET) {
      if (this.open.push(token === TokenType.LEFT_BRACKET ? this.key : undefined) > MAX_JSON_DEPTH)
        throw tooDeep('the body');
      // Each step of the path opens two levels: an object, and the array under the step's key.
      if (this.open.length === 2 * this.path.length && this.path.every((key, i) => this.open[2 * i + 1] === key))
        this.elements = new Elements(this.rules, this.count, this.scope);
    }
    this.key = token === TokenType.COLON ? this.lastString : undefined;
  }
}
