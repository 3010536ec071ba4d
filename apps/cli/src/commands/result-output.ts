/** Presents a verified result in `round result`, with the same withholding rule as the services. */
import { type PublishedResult } from '@secagg/protocol';
import { type KeyDetails, type RewardSignal, type Withheld, withholdNoisyValues } from '@secagg/schema';
import { isPlaceholder } from '@secagg/schema/internal';
import { alignColumns } from '../output';

type Result = Pick<PublishedResult, 'signal' | 'details' | 'withheld' | 'privacy'> & {
  readonly latency_of?: 'successes';
};

/** Each column's heading, and the factor that converts a signal's value to its unit. */
const COLUMNS: Readonly<Record<keyof RewardSignal, readonly [heading: string, factor: number]>> = {
  total_samples: ['requests', 1],
  success_rate: ['success %', 100],
  quality_score: ['quality', 1],
  avg_latency: ['latency s', 1],
  cost_efficiency: ['USD/1M tokens', 1e6],
};
const MAX_DECIMALS = 4;

/** Lists the values that the services withhold as noise. The released fields stay equal to those of `signal.json`. */
export function markNoisyValues(result: Result): Result & { readonly withheld_by_services?: readonly Withheld[] } {
  const known = new Set(result.withheld);
  const added = withholdNoisyValues(result).withheld.filter((entry) => !known.has(entry));
  return added.length === 0 ? result : { ...result, withheld_by_services: added };
}

/** Formats one row for each published model–task pair. The table never shows a placeholder or a noisy value. */
export function formatResultTable(result: Result): string {
  const { signal, details, withheld } = withholdNoisyValues(result);
  const epsilon = signal.privacy_budget_used;
  const privacy = epsilon === undefined ? 'no noise' : `epsilon ${epsilon.toPrecision(2)}`;
  const lines = [`Round ${signal.aggregation_round}, verified: ${signal.participant_count} routers, ${privacy}`];
  const measures = Object.keys(COLUMNS) as (keyof RewardSignal)[];
  const rows = Object.entries(signal.reward_signals).map(([key, entry]) => [
    key,
    ...measures.map((measure) => formatCell(measure, entry, details[key])),
  ]);
  if (rows.length > 0) {
    lines.push(...alignColumns([['model:task', ...measures.map((measure) => COLUMNS[measure][0])], ...rows]));
    if (epsilon !== undefined) lines.push('± is one standard error.');
    if (result.latency_of) lines.push('Latency covers only successful requests.');
    if (rows.some((row) => row.includes('-'))) lines.push('- marks a value that is withheld or not collected.');
  }
  return [...lines, ...describeWithheldPairs(withheld)].join('\n');
}

function formatCell(measure: keyof RewardSignal, entry: RewardSignal, details: KeyDetails): string {
  const value = entry[measure];
  if (value === undefined || isPlaceholder(details, measure)) return '-';
  const [, factor] = COLUMNS[measure];
  const error = (details.standard_errors[measure] ?? 0) * factor;
  if (error === 0) return String(Number((value * factor).toFixed(MAX_DECIMALS)));
  // Digits after the error's first significant digit would be noise.
  const decimals = Math.min(MAX_DECIMALS, Math.max(0, Math.ceil(-Math.log10(error))));
  return `${(value * factor).toFixed(decimals)} ±${error.toFixed(decimals)}`;
}

function describeWithheldPairs(withheld: readonly Withheld[]): string[] {
  const counts = new Map<string, number>();
  for (const { measure, reason } of withheld) {
    const cause = reason === 'noise' || reason === 'no_samples' ? 'too few requests' : reason;
    if (measure === undefined) counts.set(cause, (counts.get(cause) ?? 0) + 1);
  }
  return [...counts].map(
    ([cause, count]) => `${count} model–task ${count === 1 ? 'pair is' : 'pairs are'} withheld: ${cause}.`,
  );
}
