/** The numeric limits of a stored round with limits per router (docs/design/annex.md, "Checks with limits per router"). */
import { type FieldSpec } from '@secagg/schema';
import { countsLatencies, fieldListProblem, fieldMagnitude } from '@secagg/schema/internal/layout/fields';
import { CONTINUOUS_MEASURES } from '@secagg/schema/internal/signal/measures';
import { type InputTerms, noiseBounds, type VectorBounds } from '../verified-inputs/bounds';
import { ceilSqrt } from '../verified-inputs/ceil-sqrt';
import { OVERSHOOT } from '../verified-inputs/circuit';
import { MODULUS } from '../verified-inputs/field';

const MAX_VERIFIED_DIMENSION = 5000;
/** An upper bound on the probability that a router's noise exceeded its bounds and was drawn again. */
export const TRUNCATION_PROBABILITY = 2 ** -58;

/** Returns the bounds that the proof enforces on the offset, which is the noise plus the rounding remainders. */
export function offsetBounds(terms: InputTerms): VectorBounds {
  const { keys, fields } = terms.layout;
  const remainders = fields
    .filter((field) => CONTINUOUS_MEASURES.some(({ name }) => name === field.name))
    .map(({ bound_units }) => Math.floor(bound_units / 2));
  const squares = remainders.reduce((sum, remainder) => sum + BigInt(remainder) ** 2n, 0n);
  const noise = noiseBounds(terms);
  return {
    coordinate: noise.coordinate + Math.max(...remainders),
    norm: noise.norm + ceilSqrt(BigInt(keys.length) * squares),
  };
}

/** Returns an upper bound on the magnitude of every coordinate of a valid contribution. */
export function getLargestRouterCoordinate(terms: InputTerms): bigint {
  const { fields, max_requests_per_router } = terms.layout;
  const requests = BigInt(max_requests_per_router) * BigInt(Math.max(...fields.map(fieldMagnitude)));
  return requests + BigInt(offsetBounds(terms).coordinate + OVERSHOOT);
}

/** Describes why the statement does not support these terms, or returns undefined if it does. */
export function findOffsetsProblem(terms: InputTerms): string | undefined {
  // Evidence can contain any announcement, including one with the fields of a signed layout.
  const { fields } = terms.layout;
  const fieldsProblem = fieldListProblem(fields.map(({ name }) => name));
  if (fieldsProblem)
    return `verified inputs without signed pairs need the fields of an unsigned layout: ${fieldsProblem}`;
  if (countsLatencies(fields)) return 'verified inputs do not support the field latency_samples';
  const dimension = terms.layout.keys.length * fields.length;
  if (dimension > MAX_VERIFIED_DIMENSION)
    return `verified inputs support vectors of up to ${MAX_VERIFIED_DIMENSION} elements, got ${dimension}`;
  const { coordinate, norm } = offsetBounds(terms);
  const largestSquares = BigInt(dimension) * BigInt(coordinate + OVERSHOOT) ** 2n + 16n * BigInt(norm) ** 2n + 16n;
  if (largestSquares >= BigInt(MODULUS)) return 'the noise is too large for verified inputs';
  return undefined;
}

/**
 * Returns the sensitivity of the round. If the limit on scored requests can bind, removing one scored request
 * admits the score of one other request, so the sensitivity includes that second score.
 */
export function verifiedRequestNorm({ layout, maxScored }: Omit<InputTerms, 'variance'>): number {
  const sumSquares = (fields: readonly FieldSpec[]): bigint =>
    fields.reduce((sum, field) => sum + BigInt(fieldMagnitude(field)) ** 2n, 0n);
  const request = sumSquares(layout.fields);
  const scoreFields = layout.fields.filter(({ name }) => name.startsWith('quality'));
  if (scoreFields.length === 0 || maxScored >= layout.max_requests_per_router) return ceilSqrt(request);
  const score = sumSquares(scoreFields);
  const otherPair = 2n * score;
  const samePair = BigInt(scoreFields[0].bound_units) ** 2n;
  return ceilSqrt(request - score + (otherPair > samePair ? otherPair : samePair));
}
