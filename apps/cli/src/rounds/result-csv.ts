/** Writes verified results as CSV, with one row for each round and model–task pair. */
import { type PublishedSignal } from '@secagg/client';
import { splitSignalKey } from '@secagg/schema';
import { type DisplayedQuantity, type DisplayedValue, listPublishedKeys } from '@secagg/schema/internal';
import { getResultColumn, readCell } from './result-columns';

/** One model–task pair in one round. */
interface Row {
  readonly result: PublishedSignal;
  readonly key: string;
  /** Present if the whole pair is withheld. */
  readonly withheldReason: string | undefined;
}

/** Adjacent columns whose cells are computed together. */
interface ColumnGroup {
  readonly headings: readonly string[];
  readonly format: (row: Row) => readonly (string | number)[];
}

/** Scripts read columns by position, so append new columns, and never move or remove one. */
const COLUMNS: readonly ColumnGroup[] = [
  defineColumn('round', ({ result }) => result.signal.aggregation_round),
  defineColumn('time', ({ result }) => result.signal.timestamp),
  defineColumn('routers', ({ result }) => result.signal.participant_count),
  defineColumn('model', ({ key }) => quoteName(splitSignalKey(key).model)),
  defineColumn('task', ({ key }) => quoteName(splitSignalKey(key).task)),
  defineEstimate('counted_requests', 'total_samples'),
  defineEstimate('success_percent', 'success_rate'),
  defineEstimate('quality', 'quality_score'),
  defineEstimate('latency_p50_s', 'latency_p50'),
  defineEstimate('latency_p95_s', 'latency_p95'),
  defineEstimate('latency_mean_s', 'avg_latency'),
  defineEstimate('mean_usd_per_1m_tokens', 'cost_efficiency'),
  defineColumn('latency_of', ({ result }) => result.latency_of ?? 'all'),
  defineColumn('withheld', ({ withheldReason }) => withheldReason ?? ''),
  defineEstimate('speed_p50_tokens_per_s', 'speed_p50'),
  defineLimit('latency_limit_s', 'avg_latency', 'latency_limit_s'),
  definePlainMean('latency_plain_mean_s', 'avg_latency'),
  defineLimit('limit_usd_per_1m_tokens', 'cost_efficiency', 'cost_limit_usd_per_token'),
  definePlainMean('plain_mean_usd_per_1m_tokens', 'cost_efficiency'),
];

function defineColumn(heading: string, format: (row: Row) => string | number): ColumnGroup {
  return { headings: [heading], format: (row) => [format(row)] };
}

/** An estimate has three columns: its value, and the two ends of its interval. */
function defineEstimate(heading: string, quantity: DisplayedQuantity): ColumnGroup {
  const column = getResultColumn(quantity);
  return {
    headings: [heading, `${heading}_low`, `${heading}_high`],
    format: ({ result, key }) => formatCells(readCell(result, key, column)),
  };
}

function defineLimit(
  heading: string,
  quantity: DisplayedQuantity,
  field: 'latency_limit_s' | 'cost_limit_usd_per_token',
): ColumnGroup {
  return defineColumn(heading, ({ result, key, withheldReason }) => {
    const limit = withheldReason === undefined ? result.details[key][field] : undefined;
    return limit === undefined ? '' : formatNumber(getResultColumn(quantity).factor * limit);
  });
}

/** The cell is empty unless the cap lowers a latency, or a cost is only a range. */
function definePlainMean(heading: string, quantity: DisplayedQuantity): ColumnGroup {
  return defineColumn(heading, ({ result, key }) => {
    const cell = readCell(result, key, getResultColumn(quantity));
    const mean = cell?.is_range ? cell.value : cell?.unlimited;
    return mean === undefined ? '' : formatNumber(mean);
  });
}

const MAX_DECIMALS = 6;

/** A spreadsheet can read these names as a formula, a number, a truth value or a date, even in quotes. */
const CONVERTIBLE_NAMES = [
  /^\P{L}/u,
  /^(true|false)$/i,
  /^(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[-\d ,./]+$/i,
];

/** A spreadsheet that splits on another separator ignores the quotes, and can start a formula inside a name. */
const SEPARATOR_BEFORE_FORMULA = /[;\t\r\n](?=[\s"]*[-+=@])/g;

function quoteName(name: string): string {
  const prefix = CONVERTIBLE_NAMES.some((pattern) => pattern.test(name)) ? "'" : '';
  return `"${prefix}${name.replace(SEPARATOR_BEFORE_FORMULA, "$&'").replaceAll('"', '""')}"`;
}

const formatNumber = (value: number): string => String(Number(value.toFixed(MAX_DECIMALS)));

function formatCells(cell: DisplayedValue | undefined): string[] {
  if (!cell) return ['', '', ''];
  const [value, low, high] = [cell.value, cell.low, cell.high].map(formatNumber);
  if (cell.high === Infinity) return ['', low, ''];
  return [cell.is_range ? '' : value, low, high];
}

function listRows(result: PublishedSignal): Row[] {
  const reasons = new Map(result.withheld.filter(({ measure }) => !measure).map(({ key, reason }) => [key, reason]));
  const keys = [...listPublishedKeys(result), ...reasons.keys()].sort();
  return keys.map((key) => ({ result, key, withheldReason: reasons.get(key) }));
}

const formatRow = (row: Row): string => COLUMNS.flatMap(({ format }) => format(row)).join(',');

/** @param results the served result of each round, in the order of the rows */
export function formatResultCsv(results: readonly PublishedSignal[]): string {
  const header = COLUMNS.flatMap(({ headings }) => headings).join(',');
  const text = [header, ...results.flatMap(listRows).map(formatRow)].join('\n');
  // Excel needs a byte order mark to recognise UTF-8.
  return /\P{ASCII}/u.test(text) ? `\ufeff${text}` : text;
}
