/** Arranges recent rounds into one time series for each model and measure. */
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { isWatchKey, parseWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { listStarts, spreadCarried } from './carried-points';
import { type ColumnSource, parseColumnSource } from './column-settings';
import { readKnotPoints } from './knot-points';
import { getThreshold } from './score';
import { type Column, type KnotColumn, type RoundSummary } from './summary';
import { type Measure, type Points, type Stratum, type Totals } from './totals';

const MEASURES: readonly Measure[] = ['comparison', 'quality', 'success', 'latency'];

/** One measure in the rounds whose settings match those of the latest round. */
export interface Table {
  readonly measure: Measure;
  /** The settings of the columns, followed by the judge for comparisons. It is only compared for equality. */
  readonly settings: string;
  readonly source: ColumnSource;
  /** A value from 0 to 1 is reported as `offset + scale * value`. */
  readonly scale: number;
  readonly offset: number;
  readonly rounds: readonly RoundSummary[];
  readonly models: readonly string[];
  /** The score that raises an alarm. */
  readonly threshold: number;
  /**
   * Builds the rule's strata, which omit carried values. Each call builds them again, so that a large catalogue is never
   * in memory as a whole.
   * @param name Selects one task or rival.
   */
  readStrata(model: string, name?: string): Stratum[];
  /** Like {@link readStrata}, for the displayed estimates. Each carried value is spread over its span. */
  readSpreadStrata(model: string, name?: string): Stratum[];
}

/** The place of one stratum in the latest catalogue. */
interface Cell {
  /** The task or the rival. */
  readonly name: string;
  readonly index: number;
  /** True for the second model of a watched pair, because a comparison's value is the result of the first model. */
  readonly isReversed?: boolean;
}

/** A round, with the means to find the latest catalogue's keys in it. */
interface IndexedRound {
  readonly summary: RoundSummary;
  readonly judge: string | undefined;
  /** The index in this round of each key of the latest catalogue, or -1. */
  readonly indices: readonly number[];
}

/** One measure of one round. */
interface Row extends IndexedRound {
  readonly column: Column | KnotColumn;
  readonly settings: string;
}

/** Returns the cells of each model: its tasks, and its rivals in comparisons. */
function groupCells(keys: readonly string[]): Record<'tasks' | 'rivals', Map<string, Cell[]>> {
  const tasks = new Map<string, Cell[]>();
  const rivals = new Map<string, Cell[]>();
  for (const [index, key] of keys.entries()) {
    if (isWatchKey(key)) {
      for (const { first, second } of parseWatchKeys([key]).pairs) {
        addCell(rivals, first, { name: second, index });
        addCell(rivals, second, { name: first, index, isReversed: true });
      }
    } else {
      const { model, task } = splitKey(key);
      addCell(tasks, model, { name: task, index });
    }
  }
  return { tasks, rivals };
}

function addCell(cellsByModel: Map<string, Cell[]>, model: string, cell: Cell): void {
  const cells = cellsByModel.get(model);
  if (cells) cells.push(cell);
  else cellsByModel.set(model, [cell]);
}

/** Consecutive rounds usually have the same catalogue, which is then indexed only once. */
function indexRounds(summaries: readonly RoundSummary[], latestKeys: readonly string[]): IndexedRound[] {
  const rounds: IndexedRound[] = [];
  for (const summary of summaries) {
    const previous = rounds.at(-1);
    if (previous && areEqual(summary.keys, previous.summary.keys)) {
      rounds.push({ ...previous, summary });
    } else {
      const indexOfKey = new Map(summary.keys.map((key, index) => [key, index]));
      const indices = latestKeys.map((key) => indexOfKey.get(key) ?? -1);
      rounds.push({ summary, judge: parseWatchKeys(summary.keys).judge, indices });
    }
  }
  return rounds;
}

/**
 * Converts a column's centred sum, whose noise is independent of the count's, to totals:
 *
 *     sum         = centred sum + centre × count
 *     sumVariance = variance of the centred sum + centre² × countVariance
 *     covariance  = centre × countVariance
 *
 * @param isReversed Replaces each value x with 1 - x.
 */
function readPoint(column: Column, index: number, isReversed = false): Totals | undefined {
  const count = index < 0 ? null : column.counts[index];
  if (count === null) return undefined;
  const { countVariance, sumVariance, clipped } = column;
  const centre = isReversed ? 1 - column.centre : column.centre;
  const centredSum = isReversed ? -column.sums[index] : column.sums[index];
  const centredVariance = typeof sumVariance === 'number' ? sumVariance : sumVariance[index];
  return {
    sum: centredSum + centre * count,
    count,
    sumVariance: centredVariance + centre ** 2 * countVariance,
    countVariance,
    covariance: centre * countVariance,
    ...(clipped && { clipped: { count: clipped.counts[index], variance: clipped.variance } }),
  };
}

function findColumn({ columns, latencyKnots }: RoundSummary, measure: Measure): Column | KnotColumn | undefined {
  if (measure === 'latency') return latencyKnots ?? columns.latency;
  return measure === 'comparison' ? (columns.comparison ?? columns.quality) : columns[measure];
}

/** @param rows Rounds with equal settings, whose columns are therefore of one kind. */
function readPoints(rows: readonly Row[], { index, isReversed }: Cell): Points {
  if ('knotCounts' in rows[0].column)
    return readKnotPoints(
      rows.map(({ column, indices }) => ({ column: column as KnotColumn, index: indices.at(index) ?? -1 })),
    );
  return rows.map(({ column, indices }) => readPoint(column as Column, indices.at(index) ?? -1, isReversed));
}

const areEqual = (a: readonly string[], b: readonly string[]): boolean =>
  a === b || (a.length === b.length && a.every((key, index) => key === b[index]));

/** Builds a table for each measure of the latest usable round. The rounds must be sorted. */
export function buildTables(summaries: readonly RoundSummary[]): Table[] {
  const usable = summaries.filter(({ unused }) => !unused);
  const latest = usable.at(-1);
  if (!latest) return [];
  const rounds = indexRounds(usable, latest.keys);
  const { tasks, rivals } = groupCells(latest.keys);
  return MEASURES.flatMap((measure) => buildTable(measure, rounds, measure === 'comparison' ? rivals : tasks) ?? []);
}

/** Returns undefined if the latest round lacks the measure, or no model has any cells. */
function buildTable(
  measure: Measure,
  rounds: readonly IndexedRound[],
  cellsByModel: ReadonlyMap<string, readonly Cell[]>,
): Table | undefined {
  const allRows = rounds.map((round) => readRow(round, measure));
  const latest = allRows.at(-1);
  if (!latest || cellsByModel.size === 0) return undefined;
  const rows = allRows.filter((row): row is Row => row?.settings === latest.settings);
  // A comparison's value from 0 to 1 is reported as a net win rate from -1 to 1.
  const range = measure === 'comparison' ? { scale: 2, offset: -1 } : { scale: latest.column.bound, offset: 0 };
  const summaries = rows.map(({ summary }) => summary);
  const readCell = (cell: Cell, isSpread: boolean): Points => {
    const starts = listStarts(summaries, latest.summary.keys[cell.index], measure);
    if (isSpread) return spreadCarried(readPoints(rows, cell), starts, summaries);
    // A row without indices lacks every pair, so a carried histogram does not select knots either.
    return readPoints(
      rows.map((row, i) => (starts[i] === undefined ? row : { ...row, indices: [] })),
      cell,
    );
  };
  const createReader =
    (isSpread: boolean) =>
    (model: string, name?: string): Stratum[] =>
      (cellsByModel.get(model) ?? [])
        .filter((cell) => name === undefined || cell.name === name)
        .map((cell) => ({ name: cell.name, points: readCell(cell, isSpread) }));
  return {
    measure,
    settings: latest.settings,
    source: parseColumnSource(latest.column.settings),
    ...range,
    rounds: summaries,
    models: [...cellsByModel.keys()],
    threshold: getThreshold(measure, cellsByModel.size + latest.summary.keys.length),
    readStrata: createReader(false),
    readSpreadStrata: createReader(true),
  };
}

function readRow(round: IndexedRound, measure: Measure): Row | undefined {
  const column = findColumn(round.summary, measure);
  if (!column) return undefined;
  const settings = measure === 'comparison' ? `${column.settings},${round.judge ?? ''}` : column.settings;
  return { ...round, column, settings };
}

/** Sorts rounds by number, and removes duplicates. */
export const sortRounds = (summaries: readonly RoundSummary[]): RoundSummary[] =>
  [...new Map(summaries.map((summary) => [summary.round, summary])).values()].sort((a, b) => a.round - b.round);
