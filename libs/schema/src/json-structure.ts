/** Enforces rules that `JSON.parse` does not: a nesting limit, unique keys and limits on keys and values. */
import { SecaggError } from './problems';

/** The maximum number of nested arrays and objects in JSON that a service parses. */
export const MAX_JSON_DEPTH = 128;

const MAX_KEY_SHOWN = 100;
/** Schemas validate the first levels of a body. Deeper objects are opaque, such as the arguments of a tool call. */
const MAX_COUNTED_DEPTH = 3;

/**
 * Checks JSON text before it is parsed, in linear time. Syntax errors are left to the parser.
 * @param what names the text in error messages, such as `the body`
 * @throws SecaggError `too_large` if the text is nested deeper than {@link MAX_JSON_DEPTH} or has more than
 * `maxValues` values, of which an empty array or object counts as two
 * @throws SecaggError `invalid` if `uniqueKeys` is set and an object has the same key twice, or more than `maxKeys`
 * keys in the first three levels
 */
export function checkJsonStructure(
  text: string,
  what: string,
  options: { readonly uniqueKeys?: boolean; readonly maxKeys?: number; readonly maxValues?: number } = {},
): void {
  if (!/^\s*[[{]/.test(text)) return;
  // One entry for each open array or object: the keys seen so far.
  const open: (Set<string> | undefined)[] = [];
  let stringStart = 0;
  let stringEnd = 0;
  const { maxValues = Infinity } = options;
  let values = 1;
  for (let at = 0; at < text.length; at++) {
    const character = text[at];
    if ((character === ',' || character === '[' || character === '{') && ++values > maxValues)
      throw new SecaggError('too_large', `${what} has too many values (limit: ${maxValues}); omit unused fields`, {
        limit: maxValues,
      });
    if (character === '"') {
      stringStart = at;
      stringEnd = at = findClosingQuote(text, at);
    } else if (character === '[' || character === '{') {
      if (open.push(undefined) > MAX_JSON_DEPTH)
        throw new SecaggError('too_large', `${what} is nested too deeply (limit: ${MAX_JSON_DEPTH} levels)`, {
          limit: MAX_JSON_DEPTH,
        });
    } else if (character === ']' || character === '}') {
      open.pop();
      if (open.length === 0) return;
    } else if (character === ':' && options.uniqueKeys === true) {
      const key = decodeString(text.slice(stringStart, stringEnd + 1));
      // A colon without a valid key is a syntax error, which the parser reports. Check only the nesting in that case.
      if (key === undefined) return checkJsonStructure(text, what, { maxValues });
      const keys = (open[open.length - 1] ??= new Set());
      if (keys.has(key)) {
        const path = key.slice(0, MAX_KEY_SHOWN);
        throw new SecaggError('invalid', `${what} has the key "${path}" twice; remove one`, { path });
      }
      keys.add(key);
      if (keys.size > (options.maxKeys ?? Infinity) && open.length <= MAX_COUNTED_DEPTH) {
        // The latest key of each enclosing object leads to this one.
        const parents = open.slice(0, -1).flatMap((parent) => [...(parent ?? [])].slice(-1));
        const path = parents.join('.').slice(0, MAX_KEY_SHOWN);
        throw new SecaggError('invalid', `${path || what}: too many keys (limit: ${options.maxKeys})`, { path });
      }
      [stringStart, stringEnd] = [at, at];
    }
  }
}

/** Returns the index of the quote that closes a string, or the length of the text if there is none. */
function findClosingQuote(text: string, opening: number): number {
  for (let quote = text.indexOf('"', opening + 1); quote >= 0; quote = text.indexOf('"', quote + 1)) {
    let backslashes = 0;
    while (text[quote - backslashes - 1] === '\\') backslashes += 1;
    if (backslashes % 2 === 0) return quote;
  }
  return text.length;
}

function decodeString(literal: string): string | undefined {
  if (!literal.startsWith('"')) return undefined;
  try {
    return literal.includes('\\') ? (JSON.parse(literal) as string) : literal.slice(1, -1);
  } catch {
    return undefined;
  }
}
