/**
 * Proves the statement with limits per router, which the product only verifies. Tests need such proofs to check the
 * verifier of stored rounds, and the parts of the proof system that only this statement uses.
 */
import { type FieldSpec, SecaggError } from '@secagg/schema';
import { fieldMagnitude } from '@secagg/schema/internal/layout/fields';
import { buildStatement, type Statement } from '../../src/stored-rounds/router-statement';
import { hasSignedPairs, type InputTerms, noiseBounds } from '../../src/verified-inputs/bounds';
import { evaluate } from '../../src/verified-inputs/circuit';
import { type Field } from '../../src/verified-inputs/field';
import { InputProofs, type ProofCommittee } from '../../src/verified-inputs/proof-system';
import { toDigits } from '../../src/verified-inputs/witness';

/** Returns whether a router may use this noise. */
function isNoiseWithinBounds(statement: Statement, noise: Float64Array): boolean {
  const { coordinate, norm } = noiseBounds(statement.terms);
  let largest = 0;
  let squares = 0;
  for (const sample of noise) {
    largest = Math.max(largest, Math.abs(sample));
    squares += sample * sample;
  }
  return largest <= coordinate && squares <= norm * norm;
}

/** If the vector is not a sum of valid requests, some values are out of range or the constraints are not met. */
export function assignValues(statement: Statement, vector: Float64Array, noise: Float64Array): Float64Array {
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

/** @throws SecaggError `invalid` if the vector is not a sum of requests within the round's limits. */
export function buildRouterWitness(statement: Statement, vector: Float64Array, noise: Float64Array): Float64Array {
  const digits = toDigits(statement, assignValues(statement, vector, noise));
  if (digits.every((digit) => (digit & 15) === digit)) return digits;
  const { layout, maxScored } = statement.terms;
  throw new SecaggError(
    'invalid',
    `the vector is not a sum of at most ${layout.max_requests_per_router} valid requests, ` +
      `of which at most ${maxScored} have a score`,
  );
}

export class RouterLimitProofs extends InputProofs {
  constructor(
    private readonly routerStatement: Statement,
    committee: ProofCommittee,
    bits: number,
    field?: Field,
  ) {
    super(routerStatement, committee, bits, field);
  }

  override acceptsNoise(noise: Float64Array): boolean {
    return isNoiseWithinBounds(this.routerStatement, noise);
  }

  protected override assignValues(vector: Float64Array, noise: Float64Array): Float64Array {
    return assignValues(this.routerStatement, vector, noise);
  }

  protected override buildWitness(vector: Float64Array, noise: Float64Array): Float64Array {
    return buildRouterWitness(this.routerStatement, vector, noise);
  }
}

/** Like `InputProofs.create`, but the result can prove either statement. */
export function createProver(terms: InputTerms, committee: ProofCommittee, bits: number): InputProofs {
  const verifier = InputProofs.create(terms, committee, bits);
  return hasSignedPairs(terms) ? verifier : new RouterLimitProofs(buildStatement(terms), committee, bits);
}

/** The magnitudes, in units, to which {@link coarsenFields} reduces the lightest field and limits the heaviest. */
const LIGHTEST_UNITS = 128;
const HEAVIEST_UNITS = 2048;
/** Rounding a scale of at least this many units changes it by at most an eighth. */
const MIN_ROUNDED_SCALE = 4;

/**
 * Reduces the resolution of all fields by the same factor, because the size of a proof grows with the size of the
 * noise in units. The weights of the fields and their bounds in natural units are preserved up to rounding.
 */
export function coarsenFields(fields: readonly FieldSpec[]): FieldSpec[] {
  const magnitudes = fields.map(fieldMagnitude);
  const wanted = Math.ceil(
    Math.max(Math.min(...magnitudes) / LIGHTEST_UNITS, Math.max(...magnitudes) / HEAVIEST_UNITS),
  );
  // Scales are integers, so rounding a very small one would change its field's weight. This affects large latency bounds.
  const smallest = Math.min(...fields.map(({ scale }) => scale));
  const divisor = smallest >= MIN_ROUNDED_SCALE * wanted ? wanted : smallest / Math.ceil(smallest / wanted);
  return fields.map((field) => {
    const scale = Math.max(1, Math.round(field.scale / divisor));
    const bound = Math.max(1, Math.round((field.bound_units / field.scale) * scale));
    const centre = Math.round((field.centre_units / field.bound_units) * bound);
    return { name: field.name, scale, bound_units: bound, centre_units: centre };
  });
}
