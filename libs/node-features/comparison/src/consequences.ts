/** States what following a recommendation would change, apart from the quality of the answers. */
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { type Evaluation } from './evaluation';
import { sumBy } from './counts';
import { formatCauses, formatCost, formatDollars, formatShare } from './format';
import { type Recommendation, type TestedModel } from './report-schema';

const DAYS_PER_MONTH = 30;
/** A model is much slower if its mean latency exceeds the baseline's by both this factor and this time. */
const MUCH_SLOWER = { factor: 1.5, ms: 500 };

/** The rate of a node's traffic. A file has none. */
export interface Pace {
  readonly dailyRequests: number;
  /** The days that the log covers, at least one. */
  readonly days: number;
}

type Saving = Pick<Recommendation, 'saving' | 'compared_share' | 'monthly_saving_usd'>;

export function estimateSaving(
  evaluation: Evaluation,
  winner: TestedModel | undefined,
  pace: Pace | undefined,
): Saving {
  const { eligibleUsd, skippedUsd, excludedUsd } = evaluation.mix;
  const ratio = winner?.cost_ratio ?? null;
  const saving = ratio === null ? null : 1 - ratio;
  const allowedUsd = eligibleUsd + skippedUsd;
  if (allowedUsd === 0) return { saving, compared_share: null, monthly_saving_usd: null };
  const comparedUsd = eligibleUsd * (winner ? getAnsweredShare(evaluation, winner.model) : 1);
  const monthlyUsd =
    pace && (DAYS_PER_MONTH * pace.dailyRequests * evaluation.traffic.usd) / evaluation.traffic.requests;
  return {
    saving,
    compared_share: comparedUsd / (allowedUsd + excludedUsd),
    monthly_saving_usd: saving === null || !monthlyUsd ? null : (saving * monthlyUsd * comparedUsd) / allowedUsd,
  };
}

/** A model saves nothing on the requests that it cannot answer, and its saving on omitted requests is unknown. */
function getAnsweredShare({ tallies, findings }: Evaluation, model: string): number {
  const { baselineUsd } = tallies.get(model)!;
  const { failedUsd = 0, omittedUsd = 0 } = findings.get(model)?.sums ?? {};
  return baselineUsd / (baselineUsd + failedUsd + omittedUsd);
}

export function describeSaving(baseline: string, saving: Saving, pace: Pace | undefined): string {
  const { compared_share: share, monthly_saving_usd: usd } = saving;
  if (share === null) return `It is unknown how much of the bill for ${baseline} these requests represent.`;
  const scope = `The saving applies to ${formatShare(share)} of the logged bill for ${baseline}`;
  if (usd === null) return `${scope}.`;
  const condition = pace?.days === 1 ? " if the log so far is one day's traffic" : '';
  return `${scope}, and is about ${formatDollars(usd)} a month${condition}.`;
}

function describeFailures({ model, failures, comparisons, errors }: TestedModel): string[] {
  const causes = errors.length > 0 ? `: ${formatCauses(errors)}` : '';
  return failures > 0 ? [`${model} failed on ${failures} of ${comparisons} requests${causes}.`] : [];
}

/** Explains why a model is not recommended, if the judge's verdicts are not the main reason. */
export function explainDismissal(tested: TestedModel): string[] {
  if (tested.lead > 0 && (tested.cost_ratio ?? 0) > 1)
    return [`${tested.model} leads, but costs ${formatCost(tested)}.`];
  return 2 * tested.failures > tested.losses ? describeFailures(tested) : [];
}

/** Returns one sentence for each reason to hesitate. */
export function listDrawbacks(tested: TestedModel): string[] {
  const { latency_ms: ms, baseline_latency_ms: baselineMs, cost_estimates: estimates, unfinished } = tested;
  const sentences = describeFailures(tested);
  if (
    ms !== null &&
    baselineMs !== null &&
    ms >= Math.max(MUCH_SLOWER.factor * baselineMs, baselineMs + MUCH_SLOWER.ms)
  )
    sentences.push(
      `It is slower: an answer takes ${formatDuration(ms, 'nearest')} instead of ${formatDuration(baselineMs, 'nearest')}.`,
    );
  if (unfinished.length > 0) {
    const total = sumBy(unfinished, ({ count }) => count);
    const reason = `${unfinished.length > 1 ? 'most often ' : ''}because ${unfinished[0].cause}`;
    sentences.push(`The lead and the cost omit ${total} of the tests, ${reason}.`);
  }
  if (estimates.length > 0) sentences.push(`The cost is an estimate, because ${estimates.join(', and ')}.`);
  return sentences;
}
