/** Splits a JSON document, such as an OTLP export request, into the rows of its nested arrays. */
import { SecaggError } from '@secagg/schema';
import { MAX_JSON_DEPTH } from '@secagg/schema/internal/json-structure';
import { JSONParser, TokenType } from '@streamparser/json';
import { BareNumbers } from './bare-numbers';
import { LEFT_BRACKET, type RowRules, RowScanner, tooDeep } from './json-row-scanner';
import { brokenAt, Elements, type ParsedRow, type Splitter } from './json-splitters';
import { LateScopeError, type ScopedRows } from './scoped-rows';
import { MAX_VALUES, tooManyValues } from './value-limit';

const ARRAY_START = Buffer.from('[');
const ARRAY_END = Buffer.from(']');

/** A streaming parser finds the arrays. It is slow, so it does not see their content unless they lead to the rows. */
export class DocumentSplitter implements Splitter {
  private readonly parser = new JSONParser({ paths: [], keepStack: false });
  private readonly numbers = new BareNumbers();
  /** One entry for each open array or object: the key if it is an array under a key, and otherwise undefined. */
  private readonly open: (string | undefined)[] = [];
  private lastString: string | undefined;
  private key: string | undefined;
  private elements: Elements | undefined;
  /** Collects the open array if it cannot contain rows. */
  private otherArray: RowScanner | undefined;
  private isObject: boolean | undefined;
  private isInScope = false;
  private count = 0;
  private bytesSinceRows = 0;
  /** Estimates the values that the parser has seen since the last row, from commas and opening brackets. */
  private valuesSinceRow = 0;

  constructor(
    private readonly path: readonly string[],
    private readonly rules: RowRules,
    private readonly scoped?: ScopedRows,
  ) {
    this.parser.onToken = ({ token, value }) => this.track(token, value);
    this.parser.onValue = () => undefined;
  }

  write(bytes: Buffer, rows: ParsedRow[]): void {
    this.scoped?.countBytes(bytes.length);
    for (let at = 0; at < bytes.length;) {
      if (this.elements) {
        at = this.elements.write(bytes, at, rows);
        if (!this.elements.isClosed) return;
        if (this.elements.index > this.count) this.valuesSinceRow = 0;
        this.count = this.elements.index;
        this.elements = undefined;
        this.bytesSinceRows = 0;
        this.feed(ARRAY_END);
      } else if (this.otherArray) {
        const end = this.otherArray.scan(bytes, at, true);
        this.addBytes(end - at);
        // The limit on bytes applies first, so the array can only be too deep.
        if (this.otherArray.exceeded) throw tooDeep('the body');
        if (end < bytes.length) this.closeOtherArray(this.otherArray);
        at = end;
      } else {
        // Stop after each opening bracket, because the rows may start there.
        const end = bytes.indexOf(LEFT_BRACKET, at) + 1 || bytes.length;
        if (bytes[end - 1] === LEFT_BRACKET) this.valuesSinceRow += 1;
        this.feed(bytes.subarray(at, end));
        at = end;
      }
    }
  }

  end(rows: ParsedRow[]): void {
    this.elements?.end();
    if (this.otherArray) this.closeOtherArray(this.otherArray);
    this.guard(() => {
      const rest = this.numbers.end();
      if (rest.length > 0) this.parser.write(rest);
      if (!this.parser.isEnded) this.parser.end();
    });
    if (this.isObject !== false) return;
    const message = `the body must be one object with the field ${this.path[0]}`;
    rows.push({ index: 0, problem: new SecaggError('invalid', message, { path: '' }) });
  }

  private closeOtherArray(array: RowScanner): void {
    if ('problem' in array.parse()) throw brokenAt(this.count);
    this.otherArray = undefined;
    this.feed(ARRAY_END);
  }

  private feed(bytes: Buffer): void {
    this.addBytes(bytes.length);
    this.guard(() => this.parser.write(this.numbers.write(bytes)));
    if (this.valuesSinceRow > MAX_VALUES) throw tooManyValues('the text between rows');
  }

  private addBytes(count: number): void {
    const limit = this.rules.maxRowBytes;
    this.bytesSinceRows += count;
    if (this.bytesSinceRows > limit)
      throw new SecaggError('too_large', `the text between rows is too long (limit: ${limit} bytes)`, { limit });
  }

  private guard(parse: () => void): void {
    try {
      parse();
    } catch (error) {
      if (error instanceof LateScopeError) throw error;
      // The parser's own message would quote the body.
      throw this.open.length > MAX_JSON_DEPTH ? tooDeep('the body') : brokenAt(this.count);
    }
  }

  /** Reads `scope.name` in the object that contains the array of rows. */
  private trackScope(token: TokenType, value: unknown): void {
    const depth = this.open.length - (2 * this.path.length - 1);
    if (depth === 0 && token === TokenType.RIGHT_BRACE) this.scoped?.endGroup();
    else if (depth === 0) this.isInScope = this.key === 'scope' && this.isOnPath(this.path.length - 1);
    else if (depth === 1 && this.isInScope && this.key === 'name' && token === TokenType.STRING)
      this.scoped?.setScope(value as string);
  }

  private track(token: TokenType, value: unknown): void {
    this.isObject ??= token === TokenType.LEFT_BRACE;
    this.trackScope(token, value);
    if (token === TokenType.STRING) this.lastString = value as string;
    else if (token === TokenType.COMMA) this.valuesSinceRow += 1;
    else if (token === TokenType.RIGHT_BRACE || token === TokenType.RIGHT_BRACKET) this.open.pop();
    else if (token === TokenType.LEFT_BRACE || token === TokenType.LEFT_BRACKET) {
      if (this.open.push(token === TokenType.LEFT_BRACKET ? this.key : undefined) > MAX_JSON_DEPTH)
        throw tooDeep('the body');
      if (token === TokenType.LEFT_BRACKET) this.openArray();
    }
    this.key = token === TokenType.COLON ? this.lastString : undefined;
  }

  /** Each step of the path opens two levels: an object, and the array under the step's key. */
  private isOnPath(steps: number): boolean {
    return (
      Number.isInteger(steps) &&
      steps <= this.path.length &&
      this.path.slice(0, steps).every((key, i) => this.open[2 * i + 1] === key)
    );
  }

  private openArray(): void {
    const steps = this.open.length / 2;
    if (!this.isOnPath(steps)) {
      this.otherArray = new RowScanner({ ...this.rules, strict: false });
      this.otherArray.scan(ARRAY_START, 0, true);
    } else if (steps === this.path.length) this.elements = new Elements(this.rules, this.count, this.scoped);
  }
}
