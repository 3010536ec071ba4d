/** States the bounds to which a round clips each request. They are not part of `signal.json`. */
import { BOUNDED_MEASURES } from '../signal/measures';
import { findMeasureBound } from './fields';
import { type RoundLayout } from './layout';

/** A larger value counts as the bound. A bound is absent if the round does not collect its measure. */
export interface ResultBounds {
  readonly latency_s?: number;
  readonly cost_usd_per_token?: number;
}

/** Adds the layout's bounds to a result. The result of a vector round is returned unchanged. */
export function addBounds<Result extends object>(
  result: Result,
  { fields }: Pick<RoundLayout, 'fields'>,
): Result & { readonly bounds?: ResultBounds } {
  const entries = BOUNDED_MEASURES.flatMap(({ name, bound }) => {
    const value = findMeasureBound(fields, name);
    return value === undefined ? [] : [[bound.declared, value] as const];
  });
  return entries.length > 0 ? { ...result, bounds: Object.fromEntries(entries) } : result;
}
