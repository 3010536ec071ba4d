/** Writes verified results as CSV, with one row for each round and model–task pair. */
import { type PublishedSignal } from '@secagg/client';
import { splitSignalKey } from '@secagg/schema';
import { type DisplayedValue, listPublishedKeys } from '@secagg/schema/internal/layout/displayed-values';
import { type CarriedValue } from '@secagg/schema/internal/layout/spans';
import { QUANTITIES, type Quantity, QUANTITY_BY_NAME } from '@secagg/schema/internal/signal/quantities';
import { readCell, readSpan } from './result-cells';

/** One model–task pair in one round. */
interface Row {
  readonly result: PublishedSignal;
  readonly key: string;
  /** Present if the whole pair is withheld. */
  readonly withheldReason: string | undefined;
}

/** Adjacent columns whose cells are computed together. */
interface ColumnGroup {
  /** The position of the first column, counted from 1. */
  readonly position: number;
  readonly headings: readonly string[];
  readonly format: (row: Row) => readonly (string | number)[];
}

const { avg_latency: MEAN_LATENCY, cost_efficiency: MEAN_COST } = QUANTITY_BY_NAME;

/** Scripts read columns by position, so append new columns, and never move or remove one. The quantities fill the gaps. */
const COLUMNS: readonly ColumnGroup[] = [
  defineColumn(1, 'round', ({ result }) => result.signal.aggregation_round),
  defineColumn(2, 'time', ({ result }) => result.signal.timestamp),
  defineColumn(3, 'routers', ({ result }) => result.signal.participant_count),
  defineColumn(4, 'model', ({ key }) => quoteName(splitSignalKey(key).model)),
  defineColumn(5, 'task', ({ key }) => quoteName(splitSignalKey(key).task)),
  defineColumn(27, 'latency_of', ({ result }) => result.latency_of ?? 'all'),
  defineColumn(28, 'withheld', ({ withheldReason }) => withheldReason ?? ''),
  defineColumn(32, 'latency_limit_s', (row) => formatLimit(row, MEAN_LATENCY, 'latency_limit_s')),
  defineColumn(33, 'latency_plain_mean_s', (row) => formatPlainMean(row, MEAN_LATENCY)),
  defineColumn(34, 'limit_usd_per_1m_tokens', (row) => formatLimit(row, MEAN_COST, 'cost_limit_usd_per_token')),
  defineColumn(35, 'plain_mean_usd_per_1m_tokens', (row) => formatPlainMean(row, MEAN_COST)),
  defineSpan(36, 'requests'),
  defineSpan(39, 'scores'),
  ...QUANTITIES.map(defineEstimate),
];

/** States which rounds a pooled result contains. These columns move those from position 36 to the right. */
const POOLED_COLUMNS: ColumnGroup = {
  position: 35.5,
  headings: ['pooled_rounds', 'first_round', 'first_time'],
  format({ result: { signal, pooled } }) {
    const rounds = pooled?.rounds ?? [signal.aggregation_round];
    return [rounds.length, rounds[rounds.length - 1], pooled?.timestamps?.at(-1) ?? signal.timestamp];
  },
};

function defineColumn(position: number, heading: string, format: (row: Row) => string | number): ColumnGroup {
  return { position, headings: [heading], format: (row) => [format(row)] };
}

function defineSpan(position: number, value: CarriedValue): ColumnGroup {
  return {
    position,
    headings: [`${value}_from`, `${value}_to`, `${value}_rounds`],
    format({ result, key }) {
      const span = readSpan(result, key, value);
      return span ? [span.from, span.to, span.rounds] : ['', '', ''];
    },
  };
}

/** An estimate has three columns: its value, and the two ends of its interval. */
function defineEstimate(quantity: Quantity): ColumnGroup {
  const { position, heading } = quantity.csv;
  return {
    position,
    headings: [heading, `${heading}_low`, `${heading}_high`],
    format: ({ result, key }) => formatCells(readCell(result, key, quantity)),
  };
}

function formatLimit(
  { result, key, withheldReason }: Row,
  { factor }: Quantity,
  field: 'latency_limit_s' | 'cost_limit_usd_per_token',
): string {
  const limit = withheldReason === undefined ? result.details[key][field] : undefined;
  return limit === undefined ? '' : formatNumber(factor * limit);
}

/** The cell is empty unless the cap lowers a latency, or a cost is only a range. */
function formatPlainMean({ result, key }: Row, quantity: Quantity): string {
  const cell = readCell(result, key, quantity);
  const mean = cell?.is_range ? cell.value : cell?.unlimited;
  return mean === undefined ? '' : formatNumber(mean);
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

export function quoteName(name: string): string {
  const prefix = CONVERTIBLE_NAMES.some((pattern) => pattern.test(name)) ? "'" : '';
  return `"${prefix}${name.replace(SEPARATOR_BEFORE_FORMULA, "$&'").replaceAll('"', '""')}"`;
}

export const formatNumber = (value: number): string => String(Number(value.toFixed(MAX_DECIMALS)));

export function formatCells(cell: DisplayedValue | undefined): string[] {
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

function formatCsv(results: readonly PublishedSignal[], groups: readonly ColumnGroup[]): string {
  const columns = groups.toSorted((a, b) => a.position - b.position);
  const rows = results.flatMap(listRows).map((row) => columns.flatMap(({ format }) => format(row)));
  return joinCsvLines([columns.flatMap(({ headings }) => headings), ...rows].map((cells) => cells.join(',')));
}

/** @param results the served result of each round, in the order of the rows */
export const formatResultCsv = (results: readonly PublishedSignal[]): string => formatCsv(results, COLUMNS);

/** Writes pooled rounds as one round. */
export const formatPooledCsv = (result: PublishedSignal): string => formatCsv([result], [...COLUMNS, POOLED_COLUMNS]);

export function joinCsvLines(lines: readonly string[]): string {
  const text = lines.join('\n');
  // Excel needs a byte order mark to recognise UTF-8.
  return /\P{ASCII}/u.test(text) ? `\ufeff${text}` : text;
}
