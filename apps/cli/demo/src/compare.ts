/** Compares each number in the aggregate with its true value. */
import { type PublishedResult } from '@secagg/protocol';
import { type FederatedRewardSignal, type Measure } from '@secagg/schema';
import { isPlaceholder } from '@secagg/schema/internal/layout/decode';
import { SIGNAL_MEASURES } from '@secagg/schema/internal/signal/measures';

const COMPARED: readonly Measure[] = ['total_samples', ...SIGNAL_MEASURES.map(({ mean }) => mean)];

/**
 * An upper bound on the relative change in a mean that a different summation order can cause, at the demo's input
 * sizes.
 */
const ROUNDING = 1e-9;

export type Comparison = ReturnType<typeof compareSignals>;

export function compareSignals(
  result: PublishedResult,
  truth: FederatedRewardSignal,
  resolution: Readonly<Record<string, number>>,
) {
  const mismatches: string[] = [];
  const errors: number[] = [];
  let largestCountError = 0;
  const keys = new Set([...Object.keys(truth.reward_signals), ...Object.keys(result.signal.reward_signals)]);
  for (const key of [...keys].sort())
    for (const measure of COMPARED) {
      const value = result.signal.reward_signals[key]?.[measure];
      const exact = truth.reward_signals[key]?.[measure];
      if (value === undefined && exact === undefined) continue;
      const allowed = measure === 'total_samples' ? 0 : (resolution[measure] ?? 0) + ROUNDING * Math.abs(exact ?? 0);
      if (value === undefined || exact === undefined || Math.abs(value - exact) > allowed)
        mismatches.push(`${key} ${measure}: ${value} instead of ${exact}`);
      const standardError = result.details[key]?.standard_errors[measure] ?? 0;
      const noisy = result.details[key]?.unclamped[measure];
      if (standardError > 0 && noisy !== undefined && !isPlaceholder(result.details[key], measure)) {
        const error = (noisy - (exact ?? 0)) / standardError;
        errors.push(error);
        if (measure === 'total_samples') largestCountError = Math.max(largestCountError, Math.abs(error));
      }
    }
  const mean = errors.reduce((sum, error) => sum + error, 0) / Math.max(1, errors.length);
  const squares = errors.reduce((sum, error) => sum + (error - mean) ** 2, 0);
  const deviation = Math.sqrt(squares / Math.max(1, errors.length - 1));
  return {
    /**
     * Differences that are errors in a round without noise: unequal counts, means that differ by more than the
     * resolution, and numbers that are missing on either side.
     */
    mismatches,
    /** The largest absolute error of a count, in standard errors. */
    largestCountError,
    /** The pooled standardised errors of all numbers, before clamping and rounding. */
    standardised: { count: errors.length, mean, deviation },
    /** The number of pairs that the noise hides. */
    withheldKeys: result.withheld.filter(({ measure, reason }) => !measure && reason !== 'few_routers').length,
  };
}

/**
 * A count that is off by more standard errors than this indicates a bug. The probability of it happening by chance is
 * below 10^-14.
 */
const MAX_STANDARD_ERRORS = 8;

/** Returns the problems that a comparison reveals. */
export function findProblems({ largestCountError, mismatches }: Comparison, noise: boolean): string[] {
  if (!noise) return mismatches;
  return largestCountError > MAX_STANDARD_ERRORS
    ? [`a count is ${largestCountError.toFixed(1)} standard errors from the truth`]
    : [];
}
