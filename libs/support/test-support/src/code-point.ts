/** Generates the characters of strings in property tests. */
import * as fc from 'fast-check';

const FIRST_SURROGATE = 0xd800;
const SURROGATES = 0x800;
const MAX_CODE_POINT = 0x10ffff;

const toCharacter = (index: number): string =>
  String.fromCodePoint(index < FIRST_SURROGATE ? index : index + SURROGATES);

/** Lets fast-check insert its own dangerous strings, such as `__proto__`, which it first splits into characters. */
function toIndex(value: unknown): number {
  const code = typeof value === 'string' ? (value.codePointAt(0) ?? 0) : 0;
  const index = code < FIRST_SURROGATE ? code : code - SURROGATES;
  if (toCharacter(index) !== value) throw new Error('expected one code point that is not a surrogate');
  return index;
}

/**
 * Any code point except a surrogate. It generates the same characters as fast-check's unit `'binary'`, which spends
 * more than a second in every spec on a table of all code points.
 */
export const codePoint: fc.Arbitrary<string> = fc.nat(MAX_CODE_POINT - SURROGATES).map(toCharacter, toIndex);
