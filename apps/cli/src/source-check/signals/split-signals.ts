/** Splits a text into its signals, which can be JSON lines, arrays, or objects that follow each other in any layout. */
import { InvalidValueError, parseStrictJson } from '@secagg/host';

export const MAX_SIGNALS = 50_000;

export interface Entry {
  /** Locates the signal in the text, as in `line 3`. */
  readonly position: string;
  readonly value: unknown;
}

interface Extent {
  /** The index after the value's last character. */
  readonly end: number;
  /** The number of elements if the value is an array, and otherwise 1. */
  readonly signals: number;
}

/** Matches the start of an object or an array, but not a log prefix such as `[INFO]`. */
const CONTAINER_START = /\{|\[(?! *[\w:.][^\]{\n]{0,200}\][^{\n]{0,200}\{)/y;

/**
 * @param text has `\n` as its line separator
 * @param earlierSignals the signals of other files, which count towards the limit
 * @throws InvalidValueError with a message that continues the file's name
 */
export function splitSignals(text: string, earlierSignals = 0): Entry[] {
  const entries: Entry[] = [];
  let line = 1;
  let lineStart = 0;
  let end = 0;
  for (let index = 0; index < text.length; index++) {
    if (text[index] === '\n') {
      line += 1;
      lineStart = index + 1;
    }
    if (index < end || text[index].trim() === '') continue;

    CONTAINER_START.lastIndex = index;
    const extent = CONTAINER_START.test(text) ? scanContainer(text, index, line) : scanOtherText(text, index, line);
    if (earlierSignals + entries.length + extent.signals > MAX_SIGNALS)
      throw new InvalidValueError(`has too many signals (limit: ${MAX_SIGNALS} in all files); pass a shorter sample`);
    end = extent.end;

    const column = index - lineStart + 1;
    const value = parseStrictJson(text.slice(index, end), line, column);
    if (Array.isArray(value))
      for (const element of value) entries.push({ position: `signal ${entries.length + 1}`, value: element });
    else entries.push({ position: column === 1 ? `line ${line}` : `line ${line}, column ${column}`, value });
  }
  return entries;
}

/** Finds the bracket that closes an object or an array. The parser checks everything between the brackets later. */
function scanContainer(text: string, start: number, line: number): Extent {
  const isArray = text[start] === '[';
  let depth = 0;
  let signals = 1;
  for (let index = start; index < text.length; index++) {
    const character = text[index];
    if (character === '"') index = findStringEnd(text, index);
    else if (character === '{' || character === '[') depth += 1;
    else if (character === '}' || character === ']') depth -= 1;
    else if (character === ',' && isArray && depth === 1) signals += 1;
    if (depth === 0) return { end: index + 1, signals };
  }
  // The parser can locate a bracket or quote that is missing in the middle of a complete array.
  if (isArray && text.trimEnd().endsWith(']')) return { end: text.length, signals };
  throw new InvalidValueError(
    isArray
      ? `is truncated: the array that starts at line ${line} has no end; save the file again`
      : `has a truncated signal, which starts at line ${line}; remove that signal, or save the file again`,
  );
}

/** A truncated string ends with its line, because JSON allows no line break in a string. */
function findStringEnd(text: string, start: number): number {
  let index = start + 1;
  while (index < text.length && text[index] !== '"' && text[index] !== '\n') index += text[index] === '\\' ? 2 : 1;
  return index;
}

/** Returns the rest of the line, which can be a value such as the `null` that `jq` prints for a missing field. */
function scanOtherText(text: string, start: number, line: number): Extent {
  const lineEnd = text.indexOf('\n', start);
  const end = lineEnd < 0 ? text.length : lineEnd;
  if (text[start] === ',')
    throw new InvalidValueError(
      `has a comma outside a signal at line ${line}; remove such commas, or put all signals between [ and ]`,
    );
  if (text[start] !== '"' && text.slice(start, end).includes('{'))
    throw new InvalidValueError(
      `has other text before the JSON at line ${line}, such as a log prefix or the rest of a truncated signal; remove everything but complete signals`,
    );
  return { end, signals: 1 };
}
