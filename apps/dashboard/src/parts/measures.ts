/** The measures that charts and heat maps can show. */
import { type TrendMeasure } from '@secagg/client';
import { type Estimate } from './format';
import { rateError } from './signal-rows';

export const MEASURE_LABELS: Readonly<Record<TrendMeasure, string>> = {
  quality_score: 'Quality',
  success_rate: 'Success',
  avg_latency: 'Latency (s)',
  cost_efficiency: 'USD per 1M tokens',
};

/** Returns whether a measure lies between 0 and 1. For these measures, a higher value is better. */
export const isRate = (measure: TrendMeasure): boolean => measure === 'success_rate' || measure === 'quality_score';

/** Converts a published value and its error to match the fleet results table. */
export function toEstimate(
  measure: TrendMeasure,
  [value, error]: readonly [number, number],
  requests: number | null,
): Estimate {
  if (measure === 'success_rate')
    return { value, error: requests === null ? error : rateError(value, error, requests) };
  return measure === 'cost_efficiency' ? { value: 1e6 * value, error: 1e6 * error } : { value, error };
}

/**
 * Combines the estimates of several rounds, weighting each by the inverse of its variance. If the rounds disagree more
 * than their errors explain, the error grows by the Birge ratio (Birge, Physical Review 40, 1932). That also covers
 * sampling error, which most published errors omit.
 */
export function combineEstimates(estimates: readonly Estimate[]): Estimate | undefined {
  if (estimates.length <= 1) return estimates.at(0);
  // Rounds without noise have an error of 0, and get equal weights.
  const weights = estimates.map(({ error }) => 1 / Math.max(error, 1e-9) ** 2);
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  const value = estimates.reduce((sum, estimate, i) => sum + (weights[i] / total) * estimate.value, 0);
  const scatter = estimates.reduce((sum, estimate, i) => sum + weights[i] * (estimate.value - value) ** 2, 0);
  const error = Math.sqrt(Math.max(1, scatter / (estimates.length - 1)) / total);
  return { value, error: error < 1e-9 ? 0 : error };
}
