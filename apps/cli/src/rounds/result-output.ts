/** Presents a verified result in `round result`, with the same withholding rule as the services. */
import { type PublishedSignal } from '@secagg/client';
import { type DecodedSums } from '@secagg/schema';
import {
  describeCarriedSpans,
  type DisplayedValue,
  formatPlainMean,
  formatRange,
  LIMITED_SUFFIX,
  listPublishedKeys,
} from '@secagg/schema/internal/layout/displayed-values';
import { findHistogram } from '@secagg/schema/internal/layout/histogram';
import { isPercentile, PERCENTILE_BY_NAME, QUANTITIES } from '@secagg/schema/internal/signal/quantities';
import { alignColumns } from '../base/output';
import { readCell, readSpan } from './result-cells';
import { type Layout, listResultNotes, type Table } from './result-notes';

const MAX_DECIMALS = 4;

/**
 * Formats one row for each published model–task pair. The table never shows a placeholder or a noisy value.
 * @param served the result as a node serves it
 * @param advice further notes that have a remedy, which precede the others
 */
export function formatResultTable(served: PublishedSignal, layout: Layout, advice: readonly string[] = []): string {
  const { keys, columns, cells, heading, rows } = tabulateResult(served, layout);
  const carried = keys.map((key) => describeCarried(served, key));
  const lines = carried.some(Boolean)
    ? [[...heading, 'Carried (UTC)'], ...rows.map((row, i) => [...row, carried[i]])]
    : [heading, ...rows];
  return [
    formatTitle(served),
    ...(keys.length > 0 ? alignColumns(lines) : []),
    ...advice,
    ...listResultNotes(served, layout, { columns, cells }),
  ].join('\n');
}

const formatDay = (time: string): string =>
  new Date(time).toLocaleDateString('en-GB', { day: 'numeric', month: 'short', timeZone: 'UTC' });

/** Returns the days that a row's carried values cover. The text is empty if it has none. */
function describeCarried(served: DecodedSums, key: string): string {
  const days = describeCarriedSpans(readSpan(served, key, 'requests'), readSpan(served, key, 'scores'), formatDay);
  return [days.requests, days.scores && `quality ${days.scores}`].filter(Boolean).join(', ');
}

interface ResultTable extends Table {
  readonly keys: readonly string[];
  readonly heading: readonly string[];
  /** The texts of each row, starting with its key. */
  readonly rows: readonly (readonly string[])[];
}

export function tabulateResult(served: DecodedSums, layout: Layout): ResultTable {
  const keys = listPublishedKeys(served);
  const columns = QUANTITIES.filter(
    ({ name }) => !isPercentile(name) || findHistogram(layout.fields, PERCENTILE_BY_NAME[name].measure),
  );
  const cells = keys.map((key) => columns.map((column) => readCell(served, key, column)));
  const rows = keys.map((key, i) => [key, ...cells[i].map((cell) => formatCell(cell) + markLimit(cell))]);
  return { keys, columns, cells, heading: ['model:task', ...columns.map(({ heading }) => heading)], rows };
}

function formatTitle({ signal, pooled }: PublishedSignal): string {
  const { aggregation_round: round, participant_count: routers, privacy_budget_used: epsilon } = signal;
  const privacy = epsilon === undefined ? 'no noise' : `epsilon ${epsilon.toPrecision(2)}`;
  const rounds = pooled?.rounds ?? [round];
  return rounds.length === 1
    ? `Round ${round}, verified: ${routers} routers, ${privacy}`
    : `${rounds.length} rounds from ${Math.min(...rounds)} to ${round}, verified: each with up to ${routers} routers, ${privacy}`;
}

const markLimit = (cell: DisplayedValue | undefined): string =>
  cell?.unlimited ? `${LIMITED_SUFFIX} (${formatPlainMean(cell.unlimited)})` : '';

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
