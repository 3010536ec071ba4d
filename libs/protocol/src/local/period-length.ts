/** The option `periodMs` of the aggregator classes, and the limits that follow from it. */
import { SecaggError } from '@secagg/schema';
import { DEFAULT_ROUND_PLAN } from '@secagg/schema/internal/layout/round-defaults';
import { MAX_PERIOD_MS } from '../policy/terms/periods';
import { type SecureAggregationOptions } from './secure-aggregation-options';

/**
 * Returns the length of a period, or 0 if the keys have none.
 * @throws SecaggError `invalid` if `periodMs` is out of range.
 */
export function choosePeriodMs({ periodMs = DEFAULT_ROUND_PLAN.periodMs }: SecureAggregationOptions): number {
  if (Number.isInteger(periodMs) && periodMs >= 0 && periodMs <= MAX_PERIOD_MS) return periodMs;
  const problem = `periodMs must be an integer from 0 to ${MAX_PERIOD_MS}, got ${typeof periodMs} ${String(periodMs)}`;
  throw new SecaggError('invalid', problem, { path: 'periodMs' });
}

/** Returns how far a signal may be from its round in time. Beyond this distance, another round could be nearer. */
export const getMaxDistanceMs = (periodMs: number): number => (periodMs === 0 ? Infinity : periodMs / 2);
