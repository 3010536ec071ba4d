/** States the bounds to which a round clips each request. They are not part of `signal.json`. */
import { BOUNDED_MEASURES } from '../signal/measures';
import { findMeasureBound, omitsFailedLatencies } from './fields';
import { type RoundLayout } from './layout';
import { type PairMinimum } from './signed-pairs';

/** A larger value counts as the bound. A bound is absent if the round does not collect its measure. */
export interface ResultBounds {
  readonly latency_s?: number;
  readonly cost_usd_per_token?: number;
}

interface LayoutTerms {
  readonly bounds?: ResultBounds;
  readonly latency_of?: 'successes';
  readonly pair_minimum?: PairMinimum;
}

/**
 * Adds the layout's bounds, its definition of latency and its minimum per pair to a result. A vector round's result is
 * unchanged.
 */
export function addBounds<Result extends object>(
  result: Result,
  { fields, pair_minimum: minimum }: Pick<RoundLayout, 'fields' | 'pair_minimum'>,
): Result & LayoutTerms {
  const stated = minimum ? { ...result, pair_minimum: minimum } : result;
  const entries = BOUNDED_MEASURES.flatMap(({ name, bound }) => {
    const value = findMeasureBound(fields, name);
    return value === undefined ? [] : [[bound.declared, value] as const];
  });
  if (entries.length === 0) return stated;
  const definition = omitsFailedLatencies(fields) && { latency_of: 'successes' as const };
  return { ...stated, bounds: Object.fromEntries(entries), ...definition };
}
