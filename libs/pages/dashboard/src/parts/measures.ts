/** Converts published measures to the estimates that tables, charts and heat maps show. */
import { type TrendMeasure, type Trends } from '@secagg/coordinator-api/coordinator/replies';
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { type DisplayedValue, rateError, readDisplayedValue } from '@secagg/schema/internal/layout/displayed-values';
import { QUANTITY_BY_NAME } from '@secagg/schema/internal/signal/quantities';
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { type Estimate, isKnown, RATE_LIMIT } from './format';

type Quantity = TrendMeasure | 'total_samples';

export const MEASURE_LABELS: Readonly<Record<TrendMeasure, string>> = {
  quality_score: 'Quality',
  success_rate: 'Success (%)',
  avg_latency: 'Mean latency (s)',
  cost_efficiency: 'USD per 1M tokens',
};

/** Returns whether a measure has a maximum. For these measures, a higher value is better. */
export const isRate = (measure: Quantity): boolean => QUANTITY_BY_NAME[measure].isRate;

/**
 * Returns the largest possible value, and the widest margin that is displayed. For an unbounded quantity, that margin
 * is the largest value that is at least twice its own standard error.
 */
export function getBounds(measure: Quantity, estimates: readonly (Estimate | null | undefined)[]) {
  const { factor } = QUANTITY_BY_NAME[measure];
  if (isRate(measure)) return { max: factor, limit: factor * RATE_LIMIT };
  const known = estimates.map((item) => (item && isKnown(item, item.value) ? item.value : 0));
  return { max: Infinity, limit: Math.max(0, ...known) };
}

export const SUCCESS_BOUNDS = getBounds('success_rate', []);

/**
 * Lists each model–task pair with its estimate in every round, or null if the round has none. A carried
 * estimate stands for every round of its span.
 */
export const listSeries = ({ measure, rounds, keys, requests, limited, ranges, carried_from: carriedFrom }: Trends) =>
  Object.entries(keys).map(([key, points]) => {
    const limitFlag = limited?.includes(key) && { isLimited: true };
    const series = points.map((point, i): Estimate | null => {
      const range = ranges?.[key]?.[i];
      if (range) return toRange(...range);
      return point && { ...toEstimate(measure, point, requests?.[key]?.[i]), ...limitFlag };
    });
    for (const [last, first] of (carriedFrom?.[key] ?? []).entries())
      for (let i = last - 1; first !== null && i >= 0 && rounds[i].round >= first; i--) series[i] = series[last];
    return { ...splitKey(key), series };
  });

/** Converts the ends of a cost to an estimate whose margins reach exactly those ends. */
function toRange(low: number, high: number): Estimate {
  const { value, error } = toEstimate('cost_efficiency', [(low + high) / 2, (high - low) / 4]);
  return { value, error, range: { low: Math.max(0, value - 2 * error), high: value + 2 * error } };
}

/** Converts a value and its error to the displayed unit. With `requests`, a rate includes sampling error. */
export function toEstimate(
  measure: Quantity,
  [value, error]: readonly [number, number],
  requests: number | null = null,
): Estimate {
  const total = isRate(measure) && requests !== null ? rateError(value, error, requests) : error;
  const { factor } = QUANTITY_BY_NAME[measure];
  return { value: factor * value, error: factor * total };
}

const getLimitFlag = (shown: DisplayedValue | undefined): Pick<Estimate, 'isLimited'> =>
  shown?.unlimited === undefined ? {} : { isLimited: true };

/**
 * Reads a published pair's estimate, which is never a placeholder. The pages show margins, so they can also use a value
 * that the signal withholds as mostly noise. Only the errors of success and quality include sampling error.
 */
export function readEstimate(published: PublishedSignal, key: string, measure: Quantity): Estimate | undefined {
  const shown = readDisplayedValue(published, key, measure);
  if (!shown) return undefined;
  if (shown.is_range) return toRange(shown.low, shown.high);
  const error = shown.error ?? published.details[key].standard_errors[measure] ?? 0;
  const plain = shown.unlimited !== undefined && { plainMean: toEstimate(measure, [shown.unlimited, 0]).value };
  const estimate = { ...toEstimate(measure, [shown.value, error]), ...getLimitFlag(shown), ...plain };
  return shown.high === Infinity ? { ...estimate, atLeast: toEstimate(measure, [shown.low, 0]).value } : estimate;
}

/**
 * Qualifies a mean that was derived from single rounds, such as a prior, by the pair's value in the latest round. It
 * sets `isLimited` if the cap lowers that value. It reduces a cost to the ends of its interval if that value is a range,
 * and a mean to its lower bound if that value has no upper one. A latency without such a value has none either.
 */
export function qualifyMean(
  mean: Estimate,
  latest: PublishedSignal | undefined,
  key: string,
  measure: TrendMeasure,
): Estimate {
  const shown = latest && readDisplayedValue(latest, key, measure);
  if (shown?.is_range)
    return { ...mean, range: { low: Math.max(0, mean.value - 2 * mean.error), high: mean.value + 2 * mean.error } };
  const flagged = { ...mean, ...getLimitFlag(shown) };
  if (shown ? shown.high < Infinity : measure !== 'avg_latency') return flagged;
  return { ...flagged, atLeast: mean.atLeast ?? Math.max(0, mean.value - 2 * mean.error) };
}

/** Lists the pairs that remained encrypted, either as a whole or in this measure. */
export const listEncryptedPairs = ({ withheld }: Pick<PublishedSignal, 'withheld'>, measure: TrendMeasure): string[] =>
  withheld
    .filter(
      (entry) => entry.reason === 'few_routers' || (entry.reason === 'few_suppliers' && entry.measure === measure),
    )
    .map(({ key }) => key);
