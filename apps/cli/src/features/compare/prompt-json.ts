/** Splits JSON into rows, so that only one row is in memory even if the whole file is one array on one line. */
import { InvalidValueError, parseStrictJson } from '@secagg/host';
import { type FileRow, MAX_ROW_LENGTH } from './prompt-row';

/** Accepts any sequence of objects and arrays, such as JSON lines or the output of `jq`. An array's items are rows. */
export async function readJsonRows(text: AsyncIterable<string>, onRow: (row: FileRow) => void): Promise<void> {
  const splitter = new JsonSplitter(onRow);
  for await (const chunk of text) splitter.write(chunk);
  splitter.end();
}

interface OpenRow {
  readonly line: number;
  readonly column: number;
  text: string;
  depth: number;
  isInString: boolean;
  isEscaped: boolean;
}

class JsonSplitter {
  private line = 1;
  private column = 1;
  private array: { readonly line: number; items: number; commas: number } | undefined;
  private row: OpenRow | undefined;

  constructor(private readonly onRow: (row: FileRow) => void) {}

  write(chunk: string): void {
    let start = 0;
    for (let i = 0; i < chunk.length; i++) {
      const character = chunk[i];
      if (!this.row) {
        this.readBetweenRows(character);
        start = i;
      }
      if (this.row && advance(this.row, character)) {
        append(this.row, chunk.slice(start, i + 1));
        this.finishRow(this.row);
      }
      if (character === '\n') this.line += 1;
      this.column = character === '\n' ? 1 : this.column + 1;
    }
    if (this.row) append(this.row, chunk.slice(start));
  }

  end(): void {
    if (this.row) this.finishRow(this.row);
    if (this.array) this.rejectPosition();
  }

  private readBetweenRows(character: string): void {
    if (' \t\n'.includes(character)) return;
    const { array, line, column } = this;
    const followsItem = array !== undefined && array.items > array.commas;
    if (!array && character === '[') this.array = { line, items: 0, commas: 0 };
    else if (character === ']' && (followsItem || array?.items === 0)) this.array = undefined;
    else if (character === ',' && followsItem) array.commas += 1;
    else if (followsItem || !(array ? '{["' : '{').includes(character)) this.rejectPosition();
    else this.row = { line, column, text: '', depth: 0, isInString: false, isEscaped: false };
  }

  private finishRow({ text, line, column, depth, isInString }: OpenRow): void {
    const { array } = this;
    this.row = undefined;
    if (array) array.items += 1;
    const place = array ? `item ${array.items} of the array in line ${array.line}` : `line ${line}`;
    // An unfinished row is parsed whatever its length, which reports its syntax error.
    const isTooLarge = text.length > MAX_ROW_LENGTH && depth === 0 && !isInString;
    this.onRow({ place, value: isTooLarge ? undefined : parseStrictJson(text, line, column) });
  }

  private rejectPosition(): never {
    throw new InvalidValueError(`cannot be read as JSON with prompts, line ${this.line}, column ${this.column}`);
  }
}

function append(row: OpenRow, text: string): void {
  if (row.text.length <= MAX_ROW_LENGTH) row.text += text;
}

/** Returns whether the character ends the row. A line break in a string is invalid, and also ends the row. */
function advance(row: OpenRow, character: string): boolean {
  if (row.isEscaped) row.isEscaped = false;
  else if (character === '"') row.isInString = !row.isInString;
  else if (row.isInString) row.isEscaped = character === '\\';
  else if (character === '{' || character === '[') row.depth += 1;
  else if (character === '}' || character === ']') row.depth -= 1;
  return row.isInString ? character === '\n' : row.depth === 0;
}
