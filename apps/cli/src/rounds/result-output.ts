/** Presents a verified result in `round result`, with the same withholding rule as the services. */
import { type PublishedSignal } from '@secagg/client';
import { type PublishedResult } from '@secagg/protocol';
import { type RoundLayout, type Withheld, withholdNoisyValues } from '@secagg/schema';
import {
  COST_NOTE,
  coversExchange,
  describeClosedPairs,
  type DisplayedValue,
  explainLimits,
  findHistogram,
  formatPlainMean,
  formatRange,
  isPercentile,
  LIMITED_SUFFIX,
  LOWER_BOUND_NOTE,
  ROWS_PER_NODE,
  SPEED_NOTE,
  WEIGHT_NOTE,
} from '@secagg/schema/internal';
import { ROWS_PER_LOCAL_NODE } from '../node/node-directory';
import { alignColumns } from '../base/output';
import { readCell, RESULT_COLUMNS } from './result-columns';

type Result = Pick<PublishedResult, 'signal' | 'details' | 'withheld' | 'privacy'>;
type Layout = Pick<RoundLayout, 'fields' | 'input' | 'max_requests_per_router' | 'max_requests_per_pair'>;

const MAX_DECIMALS = 4;
/** This is one week at the default interval. */
const SUGGESTED_ROUNDS = 28;

/** Lists the values that the services withhold as noise. The released fields stay equal to those of `signal.json`. */
export function annotateNoisyValues<Shown extends Result>(
  result: Shown,
): Shown & { readonly withheld_by_services?: readonly Withheld[] } {
  const known = new Set(result.withheld);
  const added = withholdNoisyValues(result).withheld.filter((entry) => !known.has(entry));
  return added.length === 0 ? result : { ...result, withheld_by_services: added };
}

/**
 * Formats one row for each published model–task pair. The table never shows a placeholder or a noisy value.
 * @param served the result as a node serves it
 */
export function formatResultTable(served: PublishedSignal, layout: Layout): string {
  const skipped = (served.pooled?.skipped ?? []).map(({ round }) => round);
  const closed = describeClosedPairs(served);
  return [
    formatTitle(served),
    ...formatPairs(served, layout),
    ...describeWithheldPairs(served.withheld),
    ...(closed ? [closed] : []),
    ...(skipped.length > 0
      ? [`Rounds not pooled because of other settings or robust groups: ${skipped.join(', ')}.`]
      : []),
    ...suggestPooling(served),
  ].join('\n');
}

function suggestPooling({ pooled, withheld }: PublishedSignal): string[] {
  return !pooled && withheld.some(({ reason }) => reason === 'noise' || reason === 'no_samples')
    ? [`Add --rounds ${SUGGESTED_ROUNDS} to pool recent rounds, which withholds fewer values and costs no budget.`]
    : [];
}

function formatTitle({ signal, pooled }: PublishedSignal): string {
  const { aggregation_round: round, participant_count: routers, privacy_budget_used: epsilon } = signal;
  const privacy = epsilon === undefined ? 'no noise' : `epsilon ${epsilon.toPrecision(2)}`;
  const rounds = pooled?.rounds ?? [round];
  return rounds.length === 1
    ? `Round ${round}, verified: ${routers} routers, ${privacy}`
    : `${rounds.length} rounds from ${Math.min(...rounds)} to ${round}, verified: each with up to ${routers} routers, ${privacy}`;
}

function formatPairs(served: PublishedSignal, layout: Layout): string[] {
  const keys = Object.keys(served.signal.reward_signals);
  if (keys.length === 0) return [];
  const columns = RESULT_COLUMNS.filter(
    ({ quantity }) => !isPercentile(quantity) || findHistogram(layout.fields, quantity.split('_')[0]),
  );
  const cells = keys.map((key) => columns.map((column) => readCell(served, key, column)));
  const lines = alignColumns([
    ['model:task', ...columns.map(({ heading }) => heading)],
    ...keys.map((key, i) => [key, ...cells[i].map((cell) => formatCell(cell) + markLimit(cell))]),
  ]);
  lines.push('Margins and ranges are 95% intervals.', ...describeLimits(layout), WEIGHT_NOTE);
  if (served.latency_of === 'successes') lines.push('Latency covers only successful requests.');
  if (cells.flat().some((cell) => cell?.high === Infinity)) lines.push(LOWER_BOUND_NOTE);
  const limited = columns.filter((_, c) => cells.some((row) => row[c]?.unlimited));
  lines.push(...limited.map(({ quantity }) => explainLimits([quantity])));
  if (keys.some((key) => served.signal.reward_signals[key].cost_efficiency !== undefined)) lines.push(COST_NOTE);
  if (keys.some((key) => served.details[key].speed_interval)) lines.push(SPEED_NOTE);
  if (cells.flat().includes(undefined)) lines.push('- indicates a value that is withheld or not collected.');
  return lines;
}

const markLimit = (cell: DisplayedValue | undefined): string =>
  cell?.unlimited ? `${LIMITED_SUFFIX} (${formatPlainMean(cell.unlimited)})` : '';

/** A transcript does not reveal a node's own limit, so the table can only state the initial values. */
function describeLimits(layout: Layout): string[] {
  const { max_requests_per_pair: perPair, max_requests_per_router: total } = layout;
  const format = (count: number): string => count.toLocaleString('en');
  const effect = 'so counts can be lower than the traffic';
  if (!perPair) return [`Each router counts at most ${format(total)} requests per round, ${effect}.`];
  const signedLimit = `The policy allows each router at most ${format(perPair)} requests per pair and round, ${effect}.`;
  // A node's own limit does not apply to signals.
  if (layout.input === 'signals') return [signedLimit];
  // Only a policy with quotas has these fields.
  if (coversExchange(layout.fields)) return [signedLimit, "A node's own settings can lower that limit."];
  return [
    signedLimit,
    `Each node also limits its observations per round: ${format(ROWS_PER_NODE)} for a new node, or ` +
      `${format(ROWS_PER_LOCAL_NODE)} in a local fleet.`,
  ];
}

/** Formats a value with its 95% interval. */
export function formatCell(cell: DisplayedValue | undefined): string {
  if (!cell) return '-';
  const { value, error, high } = cell;
  if (error === undefined || high === Infinity) return formatRange(cell);
  if (error === 0) return String(Number(value.toFixed(MAX_DECIMALS)));
  // Digits after the error's first significant digit would be noise.
  const decimals = Math.min(MAX_DECIMALS, Math.max(0, Math.ceil(-Math.log10(error))));
  return `${value.toFixed(decimals)} ±${(2 * error).toFixed(decimals)}`;
}

function describeWithheldPairs(withheld: readonly Withheld[]): string[] {
  const counts = new Map<string, number>();
  for (const { measure, reason } of withheld) {
    const cause = reason === 'noise' || reason === 'no_samples' ? 'too few requests' : reason;
    if (measure === undefined && reason !== 'few_routers') counts.set(cause, (counts.get(cause) ?? 0) + 1);
  }
  return [...counts].map(
    ([cause, count]) => `${count} model–task ${count === 1 ? 'pair is' : 'pairs are'} withheld: ${cause}.`,
  );
}
