/** Parses JSON text one level at a time, so that the arrays and objects that are never read are never built. */
import { checkSyntax } from './json-syntax';
import { defer, type ValueBudget } from './value-limit';

const [QUOTE, BACKSLASH, COMMA, LEFT_BRACKET, RIGHT_BRACKET, LEFT_BRACE, RIGHT_BRACE] = Buffer.from('"\\,[]{}');
const SPACE = 0x20;

/**
 * An array or object at this level is built in full when it is read, because every level scans its text again. The
 * deepest known log probabilities, `response.output[].content[].logprobs`, are at level 7.
 */
const LAST_DEFERRED_LEVEL = 8;

interface Extent {
  /** The position after the closing bracket. */
  readonly end: number;
  /** The number of values inside the brackets, at any level. */
  readonly values: number;
  readonly depth: number;
}

/**
 * Returns the same value as `JSON.parse`, but reading an array or object spends `budget`. The caller must limit nesting.
 * @throws SyntaxError if any part of the text is invalid
 */
export function parseDeferred(text: string, budget: ValueBudget): unknown {
  if (checkSyntax(text) !== 'valid') throw new SyntaxError('invalid JSON');
  budget.spend(1);
  const value = text.trim();
  return isOpening(value.charCodeAt(0)) ? deferContainer(value, 1, budget) : JSON.parse(value);
}

/** Measures the array or object at `start`, in text that may be invalid. Any other value has no extent. */
export function measureContainer(text: string, start: number): Extent {
  if (!isOpening(text.charCodeAt(start))) return { end: start, values: 0, depth: 0 };
  let level = 0;
  let depth = 0;
  let values = 0;
  let previous = 0;
  for (let at = start; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) at = findClosingQuote(text, at);
    else if (code === COMMA) values += 1;
    else if (isOpening(code)) depth = Math.max(depth, ++level);
    else if (code === RIGHT_BRACKET || code === RIGHT_BRACE) {
      // No comma follows the last member.
      if (!isOpening(previous)) values += 1;
      if (--level === 0) return { end: at + 1, values, depth };
    }
    if (code > SPACE) previous = code;
  }
  return { end: text.length, values, depth };
}

function deferContainer(text: string, level: number, budget: ValueBudget): object {
  return defer(text.charCodeAt(0) === LEFT_BRACKET ? 'array' : 'object', () => {
    if (level < LAST_DEFERRED_LEVEL) return buildLevel(text, level, budget);
    budget.spend(measureContainer(text, 0).values);
    return JSON.parse(text) as object;
  });
}

/** Replaces each nested array or object with `[INDEX]`, parses the rest, and then inserts the deferred values. */
function buildLevel(text: string, level: number, budget: ValueBudget): object {
  const nested: string[] = [];
  let outline = '';
  let copied = 0;
  if (text.slice(1, -1).trim() !== '') budget.spend(1);
  for (let at = 1; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) at = findClosingQuote(text, at);
    else if (code === COMMA) budget.spend(1);
    else if (isOpening(code)) {
      const { end } = measureContainer(text, at);
      outline += `${text.slice(copied, at)}[${nested.length}]`;
      nested.push(text.slice(at, end));
      copied = end;
      at = end - 1;
    }
  }
  const members = JSON.parse(outline + text.slice(copied)) as Record<string, unknown>;
  if (nested.length === 0) return members;
  for (const key of Object.keys(members)) {
    const member = members[key];
    if (Array.isArray(member)) members[key] = deferContainer(nested[member[0] as number], level + 1, budget);
  }
  return members;
}

const isOpening = (code: number): boolean => code === LEFT_BRACKET || code === LEFT_BRACE;

/** Returns the length of the text if the string is not closed. */
function findClosingQuote(text: string, opening: number): number {
  for (let quote = text.indexOf('"', opening + 1); quote >= 0; quote = text.indexOf('"', quote + 1)) {
    let backslashes = 0;
    while (text.charCodeAt(quote - backslashes - 1) === BACKSLASH) backslashes += 1;
    if (backslashes % 2 === 0) return quote;
  }
  return text.length;
}
