/** Bounds how many times the charged rho a request can cost (docs/design/annex.md, "A limit per pair"). */
import { type FieldSpec } from './fields';
import { getChangedRequestFactor } from './request-distance';
import { buildSignedFields, type SignedLayout } from './signed-layout';
import { countPairs } from './signed-pairs';

/**
 * In any layout, two values of a privacy unit are at most twice the sensitivity apart, and rho grows with the square.
 */
export const MAX_CHANGED_FACTOR = 4;

interface ChangedLayout {
  readonly input: SignedLayout['input'] | undefined;
  readonly fields: readonly FieldSpec[];
  readonly pairs: number;
  readonly hasQuotas: boolean;
}

/**
 * Returns the factor of a changed request. With quotas, the sensitivity covers any change within a pair, and a change
 * between two pairs is a removal and an orthogonal addition. Otherwise, signals have only the general bound, because the
 * rounding of their rates can use the whole sensitivity (docs/design/privacy-analysis.md, "Rounded rates").
 */
export function boundChangedRequest({ input, fields, pairs, hasQuotas }: ChangedLayout): number {
  if (hasQuotas) return pairs > 1 ? 2 : 1;
  return input === 'signals' ? MAX_CHANGED_FACTOR : getChangedRequestFactor(fields, pairs);
}

/** Returns the factor of a request that displaces another at one limit. Only signed pairs tighten the general bound. */
export function getLimitFactor(layout: SignedLayout | undefined): number {
  if (!layout?.pairs) return MAX_CHANGED_FACTOR;
  if (layout.pairs.quota !== undefined) return 1;
  const pairs = countPairs(layout.pairs);
  return boundChangedRequest({ input: layout.input, fields: buildSignedFields(layout), pairs, hasQuotas: false });
}
