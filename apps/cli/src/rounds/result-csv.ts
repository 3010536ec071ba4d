/** Writes verified results as CSV, with one row for each round and model–task pair. */
import { type PublishedSignal } from '@secagg/client';
import { splitSignalKey } from '@secagg/schema';
import { type DisplayedValue } from '@secagg/schema/internal';
import { readCell, RESULT_COLUMNS, type ResultColumn } from './result-columns';

/** Scripts read columns by position, so those that were added after the first release follow `withheld`. */
const LATER_COLUMNS = RESULT_COLUMNS.filter(({ quantity }) => quantity === 'speed_p50');
const FIRST_COLUMNS = RESULT_COLUMNS.filter((column) => !LATER_COLUMNS.includes(column));

const listHeadings = ({ csvName }: ResultColumn): string[] => [csvName, `${csvName}_low`, `${csvName}_high`];
const HEADINGS = [
  'round',
  'time',
  'routers',
  'model',
  'task',
  ...FIRST_COLUMNS.flatMap(listHeadings),
  'latency_of',
  'withheld',
  ...LATER_COLUMNS.flatMap(listHeadings),
  'latency_limit_s',
];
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
  const { value, low, high } = cell;
  return high === Infinity ? ['', formatNumber(low), ''] : [value, low, high].map(formatNumber);
}

function formatRows(result: PublishedSignal): string[] {
  const { aggregation_round: round, timestamp, participant_count: routers, reward_signals: entries } = result.signal;
  const reasons = new Map(result.withheld.filter(({ measure }) => !measure).map(({ key, reason }) => [key, reason]));
  return [...Object.keys(entries), ...reasons.keys()].sort().map((key) => {
    const { model, task } = splitSignalKey(key);
    const [values, laterValues] = [FIRST_COLUMNS, LATER_COLUMNS].map((columns) =>
      columns.flatMap((column) => formatCells(readCell(result, key, column))),
    );
    const notes = [result.latency_of ?? 'all', reasons.get(key) ?? ''];
    const limit = reasons.has(key) ? undefined : result.details[key].latency_limit_s;
    const later = [...laterValues, limit === undefined ? '' : formatNumber(limit)];
    return [round, timestamp, routers, quoteName(model), quoteName(task), ...values, ...notes, ...later].join(',');
  });
}

/** @param results the served result of each round, in the order of the rows */
export function formatResultCsv(results: readonly PublishedSignal[]): string {
  const text = [HEADINGS.join(','), ...results.flatMap(formatRows)].join('\n');
  // Excel needs a byte order mark to recognise UTF-8.
  return /\P{ASCII}/u.test(text) ? `\ufeff${text}` : text;
}
