/** States the bounds to which a round clips each request. They are not part of `signal.json`. */
import { BOUNDED_MEASURES } from '../signal/measures';
import { findMeasureBound, omitsFailedLatencies } from './fields';
import { type RoundLayout } from './layout';

/** A larger value counts as the bound. A bound is absent if the round does not collect its measure. */
export interface ResultBounds {
  readonly latency_s?: number;
  readonly cost_usd_per_token?: number;
}

/** Adds the layout's bounds and its definition of latency to a result. A vector round's result is unchanged. */
export function addBounds<Result extends object>(
  result: Result,
  { fields }: Pick<RoundLayout, 'fields'>,
): Result & { readonly bounds?: ResultBounds; readonly latency_of?: 'successes' } {
  const entries = BOUNDED_MEASURES.flatMap(({ name, bound }) => {
    const value = findMeasureBound(fields, name);
    return value === undefined ? [] : [[bound.declared, value] as const];
  });
  if (entries.length === 0) return result;
  const definition = omitsFailedLatencies(fields) && { latency_of: 'successes' as const };
  return { ...result, bounds: Object.fromEntries(entries), ...definition };
}
