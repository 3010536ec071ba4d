/** Builds the rows that compare a gateway with the other members, one for each measure. */
import {
  type Cell,
  COLUMNS,
  type ColumnName,
  listColumns,
  toCell,
  toOwnCell,
  toOwnRow,
  toProfileRow,
} from '@secagg/dashboard/models/rows';
import { type CommonValues, type OwnComparison, type OwnDifference } from '@secagg/schema/internal';

export interface ComparisonRow {
  readonly title: string;
  readonly own: Cell | undefined;
  readonly others: Cell | undefined;
  readonly difference: Cell | undefined;
  /** Present if the difference is clear. */
  readonly badge: { readonly text: string; readonly isWorse: boolean } | undefined;
}

/** Shows only the decimals that the nearer end of the interval justifies. */
function formatDifference(column: ColumnName, { value, low, high }: OwnDifference): Cell {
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
  return withText(high === null ? `at least ${format(low)}` : `${format(value)} (${format(low)} to ${format(high)})`);
}

function describeBadge(column: ColumnName, { value }: OwnDifference): ComparisonRow['badge'] {
  const isWorse = value > 0 === (COLUMNS[column].isLowerBetter === true);
  return { text: `yours is clearly ${value > 0 ? 'higher' : 'lower'}`, isWorse };
}

/** Lists the measures for which the gateway has a value. Two values share a row only if they have the same mix. */
export function listComparisonRows({
  own,
  others,
  common_mix: commonMix,
  differences,
}: OwnComparison): ComparisonRow[] {
  if (!own) return [];
  const ownRow = toOwnRow(own);
  return listColumns([ownRow]).map((column) => {
    const common: CommonValues | undefined = commonMix[column];
    const requests = column === 'total_samples' && others ? toProfileRow(others).cells[column] : undefined;
    const difference: OwnDifference | undefined = differences[column];
    return {
      title: COLUMNS[column].title,
      own: common ? toOwnCell(column, common.own) : ownRow.cells[column],
      others: common ? toCell(column, { ...common.others, high: common.others.high ?? Infinity }) : requests,
      difference: difference && formatDifference(column, difference),
      badge: difference?.is_clear ? describeBadge(column, difference) : undefined,
    };
  });
}
