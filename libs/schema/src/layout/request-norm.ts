/**
 * Computes the sensitivity Delta_2 for the privacy unit `request`, in units and rounded up. The arithmetic is exact,
 * because the squares exceed 2^53.
 */
import { carriesTotals, fieldMagnitude, type FieldSpec, listRowKinds } from './fields';
import { findPresence, locateGatedMeasures } from './presence';

interface Fields {
  readonly fields: readonly FieldSpec[];
}

/** Returns the smallest integer whose square is at least n, for n >= 0. */
function ceilSqrt(n: bigint): bigint {
  let root = BigInt(Math.floor(Math.sqrt(Number(n))));
  while (root * root < n) root++;
  while (root > 0n && (root - 1n) * (root - 1n) >= n) root--;
  return root;
}

const square = (units: number | bigint): bigint => BigInt(units) ** 2n;
const sumSquares = (fields: readonly FieldSpec[]): bigint =>
  fields.reduce((sum, field) => sum + square(fieldMagnitude(field)), 0n);

/** Returns the maximum L2 norm of any kind of row, which is the most that a request may change in one round. */
export const getRowNorm = ({ fields }: Fields): number =>
  Math.max(...Object.values(listRowKinds(fields)).map((row) => Number(ceilSqrt(sumSquares(row)))));

/** Returns how much further an exchanged score can move the vector than an added one, as a square. */
function getExchangeExcess(fields: readonly FieldSpec[]): bigint {
  const [sum, count] = ['quality', 'quality_samples'].map((name) => fields.find((field) => field.name === name));
  const excess = sum && count ? square(sum.bound_units) - sumSquares([sum, count]) : 0n;
  return excess > 0n ? excess : 0n;
}

/** Returns the larger scale of the counts that decide whether a pair and its quality open. */
function getDecidingScale(fields: readonly FieldSpec[]): number {
  const quality = locateGatedMeasures(fields).filter(({ name }) => name === 'quality');
  return Math.max(...[findPresence(fields), ...quality.map(({ presence }) => presence)].map((f) => fields[f].scale));
}

/**
 * Returns the norm for which a round's noise is calibrated. If routers carry totals, it covers a request's second
 * attempt together with the count that its first has revealed (docs/design/privacy-analysis.md, "Carried totals").
 */
export function requestNorm({ fields }: Fields): number {
  if (!carriesTotals(fields)) return getRowNorm({ fields });
  const rounding = 2n * ceilSqrt(BigInt(fields.length));
  const once = ceilSqrt(sumSquares(listRowKinds(fields).request) + getExchangeExcess(fields)) + rounding;
  return Number(ceilSqrt(square(once) + square(getDecidingScale(fields))));
}

/** Returns the most that an attempt costs if it stays closed, as a share of a request's rho. */
export const getFirstAttemptShare = (fields: readonly FieldSpec[]): number =>
  (getDecidingScale(fields) / requestNorm({ fields })) ** 2;
