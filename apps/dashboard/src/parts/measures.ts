/** Converts published measures to the estimates that tables, charts and heat maps show. */
import { type Prior, type PublishedSignal, type TrendMeasure, type Trends } from '@secagg/client';
import { type Estimate, isKnown, RATE_LIMIT } from './format';

export type Quantity = TrendMeasure | 'total_samples';

export const MEASURE_LABELS: Readonly<Record<TrendMeasure, string>> = {
  quality_score: 'Quality',
  success_rate: 'Success',
  avg_latency: 'Latency (s)',
  cost_efficiency: 'USD per 1M tokens',
};

/** Returns whether a measure lies between 0 and 1. For these measures, a higher value is better. */
export const isRate = (measure: Quantity): boolean => measure === 'success_rate' || measure === 'quality_score';

/** Splits at the last colon, because model names may contain colons but task names may not. */
export function splitPair(key: string): { model: string; task: string } {
  const at = key.lastIndexOf(':');
  return { model: key.slice(0, at), task: key.slice(at + 1) };
}

/**
 * Returns the largest possible value, and the widest margin that is displayed. For an unbounded quantity, that margin
 * is the largest value that is at least twice its own standard error.
 */
export function getBounds(measure: Quantity, estimates: readonly (Estimate | null | undefined)[]) {
  if (isRate(measure)) return { max: 1, limit: RATE_LIMIT };
  const known = estimates.map((item) => (item && isKnown(item, item.value) ? item.value : 0));
  return { max: Infinity, limit: Math.max(0, ...known) };
}

/**
 * Returns the standard error of a success rate, combining noise and sampling error. The sampling error is computed
 * after adding two successes and two failures (Agresti and Coull, 1998), because it would otherwise be 0 for a rate of
 * 0 or 1.
 */
export function rateError(rate: number, noiseError: number, requests: number): number {
  const count = Math.max(1, requests);
  const adjusted = (rate * count + 2) / (count + 4);
  return Math.sqrt(noiseError ** 2 + (adjusted * (1 - adjusted)) / count);
}

/** Avoids the Beta distribution's own standard deviation, which is almost 0 until the first failure. */
export function estimateSuccess({ alpha, beta }: Prior['success']): Estimate {
  const value = alpha / (alpha + beta);
  return { value, error: rateError(value, 0, alpha + beta) };
}

/** Lists each model–task pair with its estimate in every round, or null if the round has none. */
export const listSeries = ({ measure, keys, requests }: Trends) =>
  Object.entries(keys).map(([key, points]) => ({
    ...splitPair(key),
    series: points.map((point, i) => point && toEstimate(measure, point, requests?.[key]?.[i])),
  }));

/** Converts a value and its error to the displayed unit. With `requests`, a success rate includes sampling error. */
export function toEstimate(
  measure: Quantity,
  [value, error]: readonly [number, number],
  requests: number | null = null,
): Estimate {
  if (measure === 'success_rate')
    return { value, error: requests === null ? error : rateError(value, error, requests) };
  return measure === 'cost_efficiency' ? { value: 1e6 * value, error: 1e6 * error } : { value, error };
}

/**
 * Reads a published pair's estimate, which is never a placeholder. The pages show margins, so they can also use a value
 * that the signal withholds as mostly noise. Only the error of a success rate includes sampling error.
 */
export function readEstimate(
  { signal, details, noisy, robust }: PublishedSignal,
  key: string,
  measure: Quantity,
): Estimate | undefined {
  const entry = signal.reward_signals[key];
  const { unclamped, standard_errors: errors, latency_withheld: isUnmeasured } = noisy?.[key] ?? details[key];
  if (measure === 'avg_latency' && isUnmeasured) return undefined;
  const isPlaceholder = measure === 'avg_latency' && details[key].latency_withheld;
  const value = (isPlaceholder ? undefined : entry[measure]) ?? unclamped[measure];
  if (value === undefined) return undefined;
  // With robust aggregation, the variation between groups already includes both noise and sampling error.
  return toEstimate(measure, [Math.max(0, value), errors[measure] ?? 0], robust ? null : entry.total_samples);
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
