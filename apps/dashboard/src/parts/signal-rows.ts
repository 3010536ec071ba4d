/** Converts a published signal to table rows, grouped by task and sorted by descending success rate. */
import { type PublishedSignal, type TrendMeasure } from '@secagg/client';
import { type Estimate, isKnown, RATE_LIMIT } from './format';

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

type Means = { readonly [Measure in TrendMeasure]?: number | undefined };

export interface SignalRow {
  readonly model: string;
  readonly task: string;
  /** The error includes sampling error. The errors of the other fields include only noise. */
  readonly success: Estimate;
  readonly means: Means;
  readonly errors: Means | undefined;
  readonly requests: Estimate;
}

/**
 * Returns the error limit for an unbounded metric: the largest value that is at least twice its own standard error.
 * Estimates with a wider margin are not displayed.
 */
export const getErrorLimit = (estimates: readonly (Estimate | undefined)[]): number =>
  Math.max(0, ...estimates.map((item) => (item && isKnown(item, item.value) ? item.value : 0)));

/** Splits at the last colon, because model names may contain colons but task names may not. */
export function splitPair(key: string): { model: string; task: string } {
  const at = key.lastIndexOf(':');
  return { model: key.slice(0, at), task: key.slice(at + 1) };
}

/** Sort key that places rows with an unknown success rate last. */
const getSortKey = ({ success }: SignalRow): number => (isKnown(success, RATE_LIMIT) ? success.value : -Infinity);

/** Returns whether a result contains a quality estimate for any model–task pair. */
export const hasQuality = (published: PublishedSignal | undefined): boolean =>
  Object.values(published?.signal.reward_signals ?? {}).some((entry) => entry.quality_score !== undefined);

export function toSignalRows({ signal, details, robust }: PublishedSignal): SignalRow[] {
  const rows = Object.entries(signal.reward_signals).map(([key, entry]): SignalRow => {
    const { model, task } = splitPair(key);
    const errors = details[key]?.standard_errors;
    return {
      model,
      task,
      success: {
        value: entry.success_rate,
        // With robust aggregation, the variation between groups already includes both noise and sampling error.
        error: robust
          ? (errors?.success_rate ?? 0)
          : rateError(entry.success_rate, errors?.success_rate ?? 0, entry.total_samples),
      },
      means: entry,
      errors,
      requests: { value: entry.total_samples, error: errors?.total_samples ?? 0 },
    };
  });
  return rows.sort((a, b) => (a.task === b.task ? getSortKey(b) - getSortKey(a) : a.task < b.task ? -1 : 1));
}
