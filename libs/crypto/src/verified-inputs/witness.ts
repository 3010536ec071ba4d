/** Converts a router's vector and noise to the digits that it proves a statement about. */
import { SecaggError } from '@secagg/schema';
import { findScoreLimit } from '@secagg/schema/internal';
import { noiseBounds } from './bounds';
import { type Circuit, evaluate } from './circuit';
import { assignPairValues, isWithinAllowances, type PairStatement } from './pair-statement';
import { type Statement } from './statement';

/** Returns whether a router may use this noise. The result does not depend on the router's data. */
export function isNoiseWithinBounds(statement: Statement | PairStatement, noise: Float64Array): boolean {
  if ('ranges' in statement) return isWithinAllowances(statement, noise);
  const { coordinate, norm } = noiseBounds(statement.terms);
  let largest = 0;
  let squares = 0;
  for (const sample of noise) {
    largest = Math.max(largest, Math.abs(sample));
    squares += sample * sample;
  }
  return largest <= coordinate && squares <= norm * norm;
}

/**
 * Computes the values of a statement, which the caller must wipe. If the vector is not a sum of valid requests, some
 * values are out of range or the constraints are not met.
 */
export function assignValues(
  statement: Statement | PairStatement,
  vector: Float64Array,
  noise: Float64Array,
): Float64Array {
  if ('ranges' in statement) return assignPairValues(statement, vector, noise);
  const { fields } = statement.terms.layout;
  const values = new Float64Array(statement.valueCount);
  const readCount = (coordinate: number): number =>
    Math.round(vector[coordinate] / fields[coordinate % fields.length].scale);
  for (const pair of statement.counters) {
    const requests = readCount(pair[0].countCoordinate);
    for (const { field, coordinate, countCoordinate, high, low, missing } of pair) {
      const count = readCount(countCoordinate);
      values[high] = Math.round((vector[coordinate] + field.centre_units * count) / field.bound_units);
      values[low] = count - values[high];
      if (missing !== undefined) values[missing] = requests - count;
    }
  }
  // Each value that is assigned below is still zero while its own terms are evaluated.
  for (const { terms, equals } of statement.limits)
    values[terms[terms.length - 1][0]] = equals - evaluate(terms, values);
  let squares = 0;
  statement.outputs.forEach((terms, coordinate) => {
    values[coordinate] = vector[coordinate] - evaluate(terms, values) + noise[coordinate];
    squares += values[coordinate] ** 2;
  });
  values[statement.valueCount - 1] = statement.squaredNorm - squares;
  return values;
}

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
export function buildWitness(
  statement: Statement | PairStatement,
  vector: Float64Array,
  noise: Float64Array,
): Float64Array {
  const dimension = statement.outputs.length;
  if (vector.length !== dimension)
    throw new SecaggError('invalid', `invalid vector: expected ${dimension} values, got ${vector.length}`);
  const values = assignValues(statement, vector, noise);
  const digits = toDigits(statement, values);
  values.fill(0);
  if (digits.every((digit) => (digit & 15) === digit)) return digits;
  digits.fill(0);
  const { layout, maxScored } = statement.terms;
  const scores = findScoreLimit(layout.fields);
  if ('ranges' in statement)
    throw new SecaggError(
      'invalid',
      `the vector is not a sum of at most ${layout.max_requests_per_pair} valid requests per pair` +
        (scores === undefined ? '' : `, of which at most ${scores} have a score`),
    );
  throw new SecaggError(
    'invalid',
    `the vector is not a sum of at most ${layout.max_requests_per_router} valid requests, ` +
      `of which at most ${maxScored} have a score`,
  );
}
