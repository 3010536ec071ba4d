/** Builds the rows that compare a gateway with the other members, one for each measure. */
import {
  type Cell,
  COLUMNS,
  type ColumnName,
  findLatency,
  listColumns,
  toCell,
  toOwnCell,
  toOwnRow,
  toProfileRow,
} from '@secagg/dashboard/models/rows';
import { describeClearDifference } from '@secagg/dashboard/models/wording';
import {
  type CommonValues,
  type OwnComparison,
  type OwnDifference,
  type OwnTaskComparison,
} from '@secagg/schema/internal/own-values';

export interface ComparisonRow {
  readonly column: ColumnName;
  readonly title: string;
  /** Undefined if the row covers all tasks. */
  readonly task: string | undefined;
  readonly own: Cell | undefined;
  readonly others: Cell | undefined;
  readonly difference: Cell | undefined;
  /** Present if the difference is clear. */
  readonly badge: { readonly text: string; readonly isWorse: boolean; readonly hint: string | undefined } | undefined;
}

/**
 * Shows only the decimals that the nearer end of the interval justifies.
 * @param isRange whether the other members' value is only a range, which leaves no best estimate
 */
function formatDifference(column: ColumnName, { value, low, high }: OwnDifference, isRange = false): Cell {
  const { factor = 1 } = COLUMNS[column];
  const margin = factor * Math.min(value - (low ?? -Infinity), (high ?? Infinity) - value);
  const decimals = Math.min(4, Math.max(0, -Math.floor(Math.log10(margin / 2))));
  const format = (part: number): string =>
    (factor * part)
      .toLocaleString('en', {
        minimumFractionDigits: decimals,
        maximumFractionDigits: decimals,
        signDisplay: 'exceptZero',
      })
      .replace('-', '−');
  const withText = (text: string): Cell => ({ text, sortValue: value });
  if (low === null) return withText(high === null ? 'not known yet' : `at most ${format(high)}`);
  if (high === null) return withText(`at least ${format(low)}`);
  const ends = `${format(low)} to ${format(high)}`;
  return withText(isRange ? `from ${ends}` : `${format(value)} (${ends})`);
}

function describeBadge(column: ColumnName, { value }: OwnDifference): ComparisonRow['badge'] {
  const isWorse = value > 0 === (COLUMNS[column].isLowerBetter === true);
  const hint = isWorse && findLatency([column]) ? 'longer answers can cause this' : undefined;
  return { text: describeClearDifference([column], value > 0 ? 'higher' : 'lower'), isWorse, hint };
}

/** Two values share a row only if they have the same mix. */
function buildRow(column: ColumnName, source: OwnComparison | OwnTaskComparison): ComparisonRow {
  const common: CommonValues | undefined = source.common_mix[column];
  const difference: OwnDifference | undefined = source.differences[column];
  return {
    column,
    title: COLUMNS[column].title,
    task: 'task' in source ? source.task : undefined,
    own: common && toOwnCell(column, common.own),
    others: common && toCell(column, { ...common.others, high: common.others.high ?? Infinity }),
    difference: difference && formatDifference(column, difference, common?.others.is_range),
    badge: difference?.is_clear ? describeBadge(column, difference) : undefined,
  };
}

/**
 * Lists the measures for which the gateway has a value. If it used several tasks, latency and speed have a row for each
 * task. Their row for all tasks remains only if its difference is clear, because it could contradict a task's row.
 */
export function listComparisonRows(comparison: OwnComparison): ComparisonRow[] {
  const { own, others, tasks } = comparison;
  if (!own) return [];
  const ownRow = toOwnRow(own);
  const rows = listColumns([ownRow]).flatMap((column) => {
    const common = buildRow(column, comparison);
    const requests = column === 'total_samples' && others ? toProfileRow(others).cells[column] : undefined;
    const whole = { ...common, own: common.own ?? ownRow.cells[column], others: common.others ?? requests };
    const compared = tasks.length > 1 ? tasks.filter(({ differences }) => column in differences) : [];
    const parts = compared.map((task) => buildRow(column, task));
    return parts.length === 0 || whole.badge ? [whole, ...parts] : parts;
  });
  return rows.sort((a, b) => Number(a.task !== undefined) - Number(b.task !== undefined));
}

/** Lists the tasks that lack a row for a measure which other tasks have. */
export function listUncomparedTasks({ tasks }: OwnComparison): string[] {
  const quantities = new Set(tasks.flatMap(({ differences }) => Object.keys(differences)));
  return tasks.filter(({ differences }) => Object.keys(differences).length < quantities.size).map(({ task }) => task);
}
