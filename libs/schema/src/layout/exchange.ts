/**
 * Makes the norm of a request cover the exchange of two requests within one model–task pair
 * (docs/design/privacy-analysis.md, "Quotas"). That norm is the L2 sensitivity of the discrete Gaussian mechanism
 * (Canonne, Kamath and Steinke, "The Discrete Gaussian for Differential Privacy", NeurIPS 2020, theorem 14).
 *
 * Counts cancel in an exchange, so their weights can rise until an added request is equally far. The more precise
 * counts repay most of the additional noise.
 */
import { fieldMagnitude, type FieldSpec, findScoreLimit, isMeasureCount, listRowKinds } from './fields';
import { getKnots } from './histogram';

/** Above sqrt(3), losing a signal's latency with its count would be further than crossing the latency's range. */
const OPTIONAL_COUNT_FACTOR = 1.6;
/** Rounding a signal changes a difference by less than 1.5 units in each of at most nine fields. */
const ROUNDING_UNITS = 5;

const square = (units: number): number => units * units;
const sumSquares = (fields: readonly FieldSpec[]): number =>
  fields.reduce((sum, field) => sum + square(fieldMagnitude(field)), 0);

const countsAllRequests = ({ name }: FieldSpec): boolean => name === 'samples' || name === 'presence';
const countsOptionalValues = ({ name }: FieldSpec): boolean => name.endsWith('_samples');
const rescale = (count: FieldSpec, scale: number): FieldSpec => ({ ...count, scale, bound_units: scale });

/** Returns the part of an exchange's squared distance that belongs to a field. A value's part includes its count. */
function getSquaredDistance(field: FieldSpec, fields: readonly FieldSpec[]): number {
  if (countsAllRequests(field) || countsOptionalValues(field)) return 0;
  const range = square(field.bound_units);
  // The furthest requests have different outcomes, because `successes` outweighs the histograms that a failure lacks.
  if (getKnots(field.name)) return field.successes_only ? range : 2 * range;
  // A value either crosses its range, or disappears together with its count.
  const counts = fields.filter(({ name }) => name === `${field.name}_samples`);
  return Math.max(range, sumSquares([field, ...counts]));
}

function getSquaredExchange(fields: readonly FieldSpec[]): number {
  const exact = fields.reduce((sum, field) => sum + getSquaredDistance(field, fields), 0);
  return square(Math.ceil(Math.sqrt(exact)) + ROUNDING_UNITS);
}

/** Returns the lowest scale of `samples` and `presence` at which an added request is as far as an exchange. */
function getRequestScale(fields: readonly FieldSpec[]): number {
  const spare = getSquaredExchange(fields) - sumSquares(fields.filter((field) => !countsAllRequests(field)));
  return Math.ceil(Math.sqrt(spare / fields.filter(countsAllRequests).length));
}

/** @param fields the fields of signed pairs, with one field for each histogram */
export function raiseCounts(fields: readonly FieldSpec[]): FieldSpec[] {
  const raised = fields.map((field) =>
    countsOptionalValues(field) ? rescale(field, Math.round(OPTIONAL_COUNT_FACTOR * field.scale)) : field,
  );
  const scale = getRequestScale(raised);
  return raised.map((field) => (countsAllRequests(field) ? rescale(field, scale) : field));
}

/**
 * Under a limit on scores, an added request can also exchange a score (docs/design/privacy-analysis.md, "The limit on
 * scores"). The count of scores therefore rises until an added score is as far as an exchanged one.
 * @param fields the result of {@link raiseCounts}, with the measure `quality`
 */
export function addScoreLimit(fields: readonly FieldSpec[], maxScores: number): FieldSpec[] {
  const sum = fields.find(({ name }) => name === 'quality') as FieldSpec;
  const scale = Math.ceil(Math.sqrt(square(sum.bound_units) - square(fieldMagnitude(sum))));
  return fields.map((field) =>
    field.name === 'quality_samples' ? { ...rescale(field, scale), max_scores: maxScores } : field,
  );
}

/**
 * Recognises the fields of {@link raiseCounts} in a round, which does not state whether its policy has a quota. The
 * scale must match exactly, because an unsigned layout can give `samples` any higher weight.
 */
export function coversExchange(fields: readonly FieldSpec[]): boolean {
  // A limit on scores requires a quota.
  if (findScoreLimit(fields) !== undefined) return true;
  return fields[0].scale === getRequestScale(listRowKinds(fields).request.filter((field) => !isMeasureCount(field)));
}
