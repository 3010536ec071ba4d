/** Arranges recent rounds into one time series for each model and measure. */
import { isWatchKey, parseWatchKeys } from '@secagg/schema/internal';
import { readKnotPoints } from './knot-points';
import { getThreshold, type Stratum } from './score';
import { type Column, type KnotColumn, type RoundSummary } from './summary';
import { type Measure, type Totals } from './totals';

const MEASURES: readonly Measure[] = ['comparison', 'quality', 'success', 'latency'];

/** One measure in the rounds whose settings match those of the latest round. */
export interface Table {
  readonly measure: Measure;
  readonly settings: string;
  /** A value from 0 to 1 is reported as `offset + scale * value`. */
  readonly scale: number;
  readonly offset: number;
  readonly rounds: readonly RoundSummary[];
  readonly models: readonly string[];
  /** The score that raises an alarm. */
  readonly threshold: number;
  /** Builds the strata on each call, so that a large catalogue is never in memory as a whole. */
  readStrata(model: string): Stratum[];
}

interface Cell {
  readonly name: string;
  /** The position in the latest catalogue. */
  readonly index: number;
  readonly isReversed?: boolean;
}

function groupCells(keys: readonly string[]): Record<'tasks' | 'rivals', Map<string, Cell[]>> {
  const tasks = new Map<string, Cell[]>();
  const rivals = new Map<string, Cell[]>();
  const add = (groups: Map<string, Cell[]>, model: string, cell: Cell): void => {
    if (!groups.get(model)?.push(cell)) groups.set(model, [cell]);
  };
  keys.forEach((key, index) => {
    const colon = key.lastIndexOf(':');
    if (!isWatchKey(key)) return add(tasks, key.slice(0, colon), { name: key.slice(colon + 1), index });
    for (const { first, second } of parseWatchKeys([key]).pairs) {
      add(rivals, first, { name: second, index });
      add(rivals, second, { name: first, index, isReversed: true });
    }
  });
  return { tasks, rivals };
}

/** Returns the judge of a catalogue, and its position of each of the latest keys, or -1. */
function indexCatalogue(keys: readonly string[], latest: readonly string[]): { judge?: string; positions: number[] } {
  const positions = new Map(keys.map((key, index) => [key, index]));
  return { judge: parseWatchKeys(keys).judge, positions: latest.map((key) => positions.get(key) ?? -1) };
}

function readPoint(column: Column, index: number, isReversed = false): Totals | undefined {
  const count = index < 0 ? null : column.counts[index];
  if (count === null) return undefined;
  const { countVariance, sumVariance } = column;
  const centre = isReversed ? 1 - column.centre : column.centre;
  return {
    sum: (isReversed ? -1 : 1) * column.sums[index] + centre * count,
    count,
    sumVariance: (typeof sumVariance === 'number' ? sumVariance : sumVariance[index]) + centre ** 2 * countVariance,
    countVariance,
    covariance: centre * countVariance,
  };
}

function findColumn({ columns, latencyKnots }: RoundSummary, measure: Measure): Column | KnotColumn | undefined {
  if (measure === 'latency') return latencyKnots ?? columns.latency;
  return measure === 'comparison' ? (columns.comparison ?? columns.quality) : columns[measure];
}

/** @param rows rounds with equal settings, whose columns are therefore of one kind */
function readPoints(
  rows: readonly { column: Column | KnotColumn; positions: number[] }[],
  { index, isReversed }: Cell,
): Stratum['points'] {
  return 'knotCounts' in rows[0].column
    ? readKnotPoints(rows.map(({ column, positions }) => ({ column: column as KnotColumn, index: positions[index] })))
    : rows.map(({ column, positions }) => readPoint(column as Column, positions[index], isReversed));
}

const areEqual = (a: readonly string[], b: readonly string[]): boolean =>
  a === b || (a.length === b.length && a.every((key, index) => key === b[index]));

/** Builds a table for each measure of the latest usable round. The rounds must be sorted. */
export function buildTables(summaries: readonly RoundSummary[]): Table[] {
  const usable = summaries.filter(({ unused }) => !unused);
  const latest = usable.at(-1);
  if (!latest) return [];
  const catalogues: ReturnType<typeof indexCatalogue>[] = [];
  for (const [i, { keys }] of usable.entries())
    catalogues.push(
      i > 0 && areEqual(keys, usable[i - 1].keys) ? catalogues[i - 1] : indexCatalogue(keys, latest.keys),
    );
  const { tasks, rivals } = groupCells(latest.keys);

  return MEASURES.flatMap((measure): Table[] => {
    const isComparison = measure === 'comparison';
    const cells = isComparison ? rivals : tasks;
    const rows = usable.flatMap((summary, i) => {
      const column = findColumn(summary, measure);
      if (!column) return [];
      const { judge = '', positions } = catalogues[i];
      return { summary, column, positions, settings: isComparison ? `${column.settings},${judge}` : column.settings };
    });
    const last = rows.at(-1);
    if (last?.summary !== latest || cells.size === 0) return [];
    const matching = rows.filter(({ settings }) => settings === last.settings);
    const readStratum = (cell: Cell): Stratum => ({ name: cell.name, points: readPoints(matching, cell) });
    return [
      {
        measure,
        settings: last.settings,
        ...(isComparison ? { scale: 2, offset: -1 } : { scale: last.column.bound, offset: 0 }),
        rounds: matching.map(({ summary }) => summary),
        models: [...cells.keys()],
        threshold: getThreshold(measure, cells.size + latest.keys.length),
        readStrata: (model) => (cells.get(model) ?? []).map(readStratum),
      },
    ];
  });
}

/** Sorts rounds by number, and removes duplicates. */
export const sortRounds = (summaries: readonly RoundSummary[]): RoundSummary[] =>
  [...new Map(summaries.map((summary) => [summary.round, summary])).values()].sort((a, b) => a.round - b.round);
