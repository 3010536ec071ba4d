/** Converts a router's vector and noise to the digits that it proves a statement about. */
import { SecaggError } from '@secagg/schema';
import { findScoreLimit } from '@secagg/schema/internal/layout/fields';
import { type Circuit } from './circuit';
import { assignPairValues, type PairStatement } from './pair-statement';

/**
 * Writes values as digits, which the caller must wipe. The digits of a value always add up to it, so a value that is
 * out of range has a first or last digit outside 0 to 15.
 */
export function toDigits({ runs, digitCount, dimension, shift }: Circuit, values: Float64Array): Float64Array {
  const digits = new Float64Array(digitCount);
  let index = 0;
  let at = 0;
  for (const { count, width, topWeight } of runs) {
    const lowerDigitsMax = 16 ** (width - 1) - 1;
    const highestWeight = 16 ** (width - 2);
    for (const end = index + count; index < end; index++, at += width) {
      const value = values[index] + (index < dimension ? shift : 0);
      const top = Math.max(0, Math.ceil((value - lowerDigitsMax) / topWeight));
      let rest = value - top * topWeight;
      for (let position = width - 2, weight = highestWeight; position > 0; position--, weight /= 16) {
        digits[at + position] = Math.max(0, Math.floor(rest / weight));
        rest -= digits[at + position] * weight;
      }
      digits[at] = rest;
      digits[at + width - 1] += top;
    }
  }
  return digits;
}

/**
 * Returns the digits for a router's vector and noise, which the caller must wipe.
 * @throws SecaggError `invalid` if the vector is not a sum of requests within the round's limits.
 */
export function buildWitness(statement: PairStatement, vector: Float64Array, noise: Float64Array): Float64Array {
  const dimension = statement.outputs.length;
  if (vector.length !== dimension)
    throw new SecaggError('invalid', `invalid vector: expected ${dimension} values, got ${vector.length}`);
  const values = assignPairValues(statement, vector, noise);
  const digits = toDigits(statement, values);
  values.fill(0);
  if (digits.every((digit) => (digit & 15) === digit)) return digits;
  digits.fill(0);
  const { layout } = statement.terms;
  const scores = findScoreLimit(layout.fields);
  throw new SecaggError(
    'invalid',
    `the vector is not a sum of at most ${layout.max_requests_per_pair} valid requests per pair` +
      (scores === undefined ? '' : `, of which at most ${scores} have a score`),
  );
}
