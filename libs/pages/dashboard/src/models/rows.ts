/** Defines the columns of the tables of models, and formats and sorts their cells. */
import { type PairSeries } from '@secagg/regressions/history';
import {
  type DisplayedValue,
  formatPlainMean,
  formatRange,
  LIMITED_NOTE,
  LIMITED_SUFFIX,
  CAP_NOTE,
  RANGE_NOTE,
  readProfileValue,
} from '@secagg/schema/internal/layout/displayed-values';
import { type ModelProfile } from '@secagg/schema/internal/layout/model-profiles';
import { toRecord } from '@secagg/schema/internal/signal/measures';
import { type DisplayedQuantity, QUANTITIES, QUANTITY_BY_NAME } from '@secagg/schema/internal/signal/quantities';
import { formatCount, formatEstimate, formatNumber } from '../parts/format';
import { formatCurrent, type Series } from './wording';

export type ColumnName = DisplayedQuantity | 'comparison' | 'own_success';

export const isQuantity = (column: ColumnName): column is DisplayedQuantity => Object.hasOwn(QUANTITY_BY_NAME, column);

interface Definition {
  readonly title: string;
  /** Converts a signal's value to the column's unit. */
  readonly factor?: number;
  readonly max?: number;
  readonly isLowerBetter?: boolean;
  /** The column's name in the regression report. */
  readonly measure?: Series['measure'];
  /** Explains the column in the fleet's table. */
  readonly note?: string;
}

const REPORTED_MEASURES: Readonly<Partial<Record<DisplayedQuantity, Series['measure']>>> = {
  success_rate: 'success',
  quality_score: 'quality',
  avg_latency: 'latency',
};

const { total_samples, success_rate, ...otherQuantities } = toRecord(
  QUANTITIES,
  ({ name, title, factor, isRate, isLowerBetter, note }): [DisplayedQuantity, Definition] => [
    name,
    { title, factor, max: isRate ? factor : undefined, isLowerBetter, measure: REPORTED_MEASURES[name], note },
  ],
);

export const COLUMNS: Readonly<Record<ColumnName, Definition>> = {
  total_samples,
  success_rate,
  own_success: {
    title: 'Your success (%)',
    note: "Your success covers your part of these requests, without noise. Your busy hours can differ from the fleet's.",
  },
  ...otherQuantities,
  comparison: {
    title: 'Net win rate',
    measure: 'comparison',
    note: 'The net win rate is wins minus losses per comparison with the other watched models, in its own period.',
  },
};
const NAMES = Object.keys(COLUMNS) as ColumnName[];

/** A mean latency is capped if it comes from a histogram, which also provides a median. */
export const getTitle = (column: ColumnName, columns: readonly ColumnName[]): string =>
  column === 'avg_latency' && columns.includes('latency_p50') ? 'Capped mean (s)' : COLUMNS[column].title;

export interface Cell {
  readonly text: string;
  readonly detail?: string;
  /** Accompanies a mean latency that the cap lowers. */
  readonly plainMean?: string;
  /** The days that the value covers, if they differ from those of its row. */
  readonly dates?: string;
  /** Whether the text has only the two ends of a cost. */
  readonly isRange?: boolean;
  /** Absent if the cell only explains why it has no value. */
  readonly sortValue?: number;
  /** The value and its interval, in the units of a signal. Only pooled values have it. */
  readonly interval?: DisplayedValue;
  /** A text such as "highest", if the value leads in its task. */
  readonly mark?: string;
  /** Replaces the mark of a value that may lead, but is behind an unmarked one. */
  readonly note?: string;
  /** Why the cell shows a dash. */
  readonly gap?: Remark;
  /** A confirmed change within the rounds that the value combines. */
  readonly change?: Remark | undefined;
}

/** A few words below a value, and the explanation that they open. */
export interface Remark {
  readonly label: string;
  readonly note: string;
}

export interface Row {
  readonly name: string;
  readonly cells: Partial<Record<ColumnName, Cell>>;
}

export const hasMark = ({ cells }: Row): boolean => Object.values(cells).some((cell) => cell?.mark);

export interface Order {
  readonly by: ColumnName | 'name';
  readonly isAscending: boolean;
}

export function toCell(column: ColumnName, shown: DisplayedValue | undefined): Cell | undefined {
  if (!shown || shown.isWithheld) return undefined;
  const { value, error, low, high } = shown;
  const { factor = 1, max } = COLUMNS[column];
  const text = formatRange({ ...shown, value: factor * value, low: factor * low, high: factor * high });
  if (shown.is_range) return { text, sortValue: value, isRange: true };
  if (high === Infinity || error === undefined)
    return markLimit(column, { text, sortValue: high === Infinity ? low : value }, shown.unlimited);
  return { text: formatEstimate({ value: factor * value, error: factor * error }, Infinity, max), sortValue: value };
}

function markLimit(column: ColumnName, cell: Cell, plainMean: number | undefined): Cell {
  if (plainMean === undefined) return cell;
  const { factor = 1 } = COLUMNS[column];
  return { ...cell, text: cell.text + LIMITED_SUFFIX, plainMean: formatPlainMean(factor * plainMean) };
}

/**
 * Explains the capped latencies and the ranges among these cells. The text is empty if there are none.
 * @param isCapped whether a mean latency from a histogram is shown
 */
export const explainLimits = (cells: readonly (Cell | undefined)[], isCapped: boolean): string =>
  [
    isCapped && CAP_NOTE,
    cells.some((cell) => cell?.plainMean) && LIMITED_NOTE,
    cells.some((cell) => cell?.isRange) && RANGE_NOTE,
  ]
    .filter(Boolean)
    .join(' ');

/** Writes a cell on one line, with the plain mean after a capped one. */
export const describeCell = (cell: Cell | undefined): string =>
  [cell?.text, cell?.plainMean, cell?.dates].filter(Boolean).join(', ');

export function toReportCell(series: PairSeries | undefined): Cell | undefined {
  if (!series) return undefined;
  const { value: text, detail } = formatCurrent(series);
  return { text, detail, sortValue: series.measure === 'latency' ? series.current.low : series.current.value };
}

export const buildRow = (name: string, read: (column: ColumnName) => Cell | undefined): Row => ({
  name,
  cells: Object.fromEntries(NAMES.map((column) => [column, read(column)])),
});

export const toProfileRow = (profile: ModelProfile): Row =>
  buildRow(profile.model, (column) =>
    isQuantity(column) ? toCell(column, readProfileValue(profile, column)) : undefined,
  );

/** A gateway's own values contain no noise, so they are shown as measured, without an interval. */
export function toOwnCell(
  column: ColumnName,
  shown: (Pick<DisplayedValue, 'value' | 'unlimited'> & { readonly is_lower_bound?: boolean }) | undefined,
): Cell | undefined {
  if (!shown) return undefined;
  const value = (COLUMNS[column].factor ?? 1) * shown.value;
  if (shown.is_lower_bound) return { text: formatRange({ value, low: value, high: Infinity }), sortValue: shown.value };
  const text = column === 'total_samples' ? formatCount(value) : formatOwnValue(column, value);
  return markLimit(column, { text, sortValue: shown.value }, shown.unlimited);
}

export const toOwnRow = (profile: ModelProfile): Row =>
  buildRow(profile.model, (column) =>
    isQuantity(column) ? toOwnCell(column, readProfileValue(profile, column)) : undefined,
  );

/** Never rounds a rate with failures to 100%. */
export const formatOwnValue = (column: ColumnName, value: number): string =>
  column === 'success_rate' && value > 99.9 && value < 100 - 1e-6 ? '99.9' : formatNumber(value);

/** Lists the columns in which at least one row has a value. */
export const listColumns = (rows: readonly Row[]): ColumnName[] =>
  NAMES.filter((column) => rows.some(({ cells }) => cells[column]));

const LATENCIES: readonly ColumnName[] = ['latency_p50', 'avg_latency'];

export const findLatency = (columns: readonly ColumnName[]): ColumnName | undefined =>
  LATENCIES.find((column) => columns.includes(column));

/** Lists the columns that a phone shows: the chosen one, success, and the member's own success or else a latency. */
export function listPhoneColumns(columns: readonly ColumnName[], chosen: ColumnName): ColumnName[] {
  const third = columns.includes('own_success') ? 'own_success' : findLatency(columns);
  return [chosen, 'success_rate', ...(third ? [third] : [])];
}

/** Returns the column by which the rows are sorted, or else the first column. */
export const findPrimary = (columns: readonly ColumnName[], { by }: Order): ColumnName =>
  columns.find((column) => column === by) ?? columns[0];

/** Rows without a value come last in both directions. */
export function sortRows<Sorted extends Row>(rows: readonly Sorted[], { by, isAscending }: Order): Sorted[] {
  const sign = isAscending ? 1 : -1;
  return [...rows].sort((a, b) => {
    if (by === 'name') return sign * a.name.localeCompare(b.name, 'en', { numeric: true });
    const first = a.cells[by]?.sortValue;
    const second = b.cells[by]?.sortValue;
    if (first === undefined || second === undefined) return Number(first === undefined) - Number(second === undefined);
    return sign * (first - second);
  });
}
