/** Measures how far the published results are from the true values. */
import { sum } from '@secagg/sandbox/statistics';
import { type KeyDetails, type RewardSignal } from '@secagg/schema';
import { type AccuracyRound } from './fleet';
import { mapRules, type RoutingJudge, type Rule, type Signals } from './routing';
import { quantile } from '@secagg/testbed/measure';

export const MEANS = ['success_rate', 'avg_latency', 'cost_efficiency'] as const;
type Mean = (typeof MEANS)[number];

type Result = Pick<AccuracyRound, 'counts'> & {
  readonly result: {
    readonly signal: { readonly reward_signals: Signals };
    readonly details: Readonly<Record<string, KeyDetails>>;
  };
};

/** Both statistics are null if there are no values. */
export interface Spread {
  readonly median: number | null;
  readonly p90: number | null;
}

export const spread = (values: readonly number[]): Spread =>
  values.length === 0 ? { median: null, p90: null } : { median: quantile(values, 0.5), p90: quantile(values, 0.9) };

/** Returns the fraction of values that satisfy a predicate, or null if there are no values. */
export const share = <T>(values: readonly T[], holds: (value: T) => boolean): number | null =>
  values.length === 0 ? null : values.filter(holds).length / values.length;

/** @param truth the exact signal for the same requests, covering every model–task pair in the results */
export function computeFigures(truth: Signals, judge: RoutingJudge, results: readonly Result[]) {
  const standardised = results.flatMap(({ result }) =>
    Object.entries(result.details).flatMap(([key, details]) => standardisedErrors(truth[key], details)),
  );
  const errors = (mean: Mean): number[] =>
    results.flatMap(({ result }) =>
      Object.entries(result.signal.reward_signals).flatMap(([key, entry]) => {
        const reported = entry[mean];
        const exact = truth[key][mean];
        return reported === undefined || exact === undefined ? [] : [Math.abs(reported - exact)];
      }),
    );
  const published = results.map(({ result }) => Object.keys(result.signal.reward_signals).length);
  return {
    /** Absolute errors of the published success rate, latency (seconds) and cost (USD per token). */
    errors: {
      success_rate: spread(errors('success_rate')),
      avg_latency: spread(errors('avg_latency')),
      cost_efficiency: spread(errors('cost_efficiency')),
    },
    /** Relative errors of the request counts of all model–task pairs, including withheld pairs. */
    count_error: spread(
      results.flatMap(({ counts }) =>
        [...counts].map(([key, count]) => Math.abs(count / truth[key].total_samples - 1)),
      ),
    ),
    /** Fraction of model–task pairs that were withheld. */
    withheld: 1 - sum(published) / (results.length * Object.keys(truth).length),
    /** Fraction of published values that lie within one or two standard errors of the truth, before clamping. */
    coverage: {
      within_1: share(standardised, (error) => Math.abs(error) <= 1),
      within_2: share(standardised, (error) => Math.abs(error) <= 2),
      numbers: standardised.length,
    },
    /** Fraction of tasks that each rule decides, and decides correctly. */
    routing: mapRules((rule) => scoreChoices(rule, judge, results)),
  };
}

function standardisedErrors(exact: RewardSignal, { unclamped, standard_errors: standardErrors }: KeyDetails): number[] {
  return (['total_samples', ...MEANS] as const).flatMap((measure) => {
    const value = unclamped[measure];
    const standardError = standardErrors[measure];
    const expected = exact[measure];
    return value === undefined || standardError === undefined || expected === undefined
      ? []
      : [(value - expected) / standardError];
  });
}

function scoreChoices(rule: Rule, judge: RoutingJudge, results: readonly Result[]): { right: number; decided: number } {
  const choices = results.map(({ result }) => judge.judge(rule, result.signal.reward_signals));
  const tasks = sum(choices.map((entry) => entry.tasks));
  return {
    right: sum(choices.map((entry) => entry.right)) / tasks,
    decided: sum(choices.map((entry) => entry.decided)) / tasks,
  };
}
