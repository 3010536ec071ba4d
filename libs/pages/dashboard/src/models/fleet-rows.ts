/** Builds the rows of the fleet's table: one for each model–task pair, or else one for a model's total. */
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { type PairSeries, toPairSeries } from '@secagg/regressions/history';
import {
  type DisplayedValue,
  listPublishedKeys,
  readDisplayedValue,
  readProfileValue,
} from '@secagg/schema/internal/layout/displayed-values';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { type ModelProfile } from '@secagg/schema/internal/layout/model-profiles';
import { type OwnSuccess } from '@secagg/schema/internal/own-values';
import { type Regression, type RegressionReport } from '@secagg/schema/internal/regression-report';
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { formatCount } from '../parts/format';
import { addMarks } from './leaders';
import { describeDates, findOlderValue, listTotalErrors } from './older-values';
import {
  buildRow,
  type Cell,
  COLUMNS,
  type ColumnName,
  formatOwnValue,
  isQuantity,
  listColumns,
  type Row,
  toCell,
  toReportCell,
} from './rows';
import { getRowKey, needsGroups, type TaskRow } from './task-groups';

export interface FleetRow extends TaskRow {
  /** The regressions of the row's pair, or of its whole model. */
  readonly regressions: readonly Regression[];
  /** The comparisons of the row's model over time, and the pair's measures if its rounds cannot be pooled. */
  readonly series: readonly PairSeries[];
  /** A text such as "7 of 28 rounds", if the pair lacks some rounds of the period, or has `dates`. */
  readonly coverage: string | undefined;
  /** The days that the row covers, if its values are carried, or older than the period. */
  readonly dates?: string | undefined;
}

type Findings = Pick<RegressionReport, 'models' | 'pairs' | 'regressions'>;

const NO_FINDINGS: Findings = { models: [], regressions: [] };

interface Sources {
  readonly report: Findings;
  readonly result?: PublishedSignal | undefined;
  readonly own?: OwnSuccess | undefined;
}

/** A stored result can contain the keys of comparisons. Importing `isWatchKey` would add zod to the pages. */
const WATCH_KEY = /:secagg\.(watch|judge)$/;

const hasValues = ({ cells }: Row): boolean => Object.values(cells).some((cell) => cell?.sortValue !== undefined);

export function listFleetRows(loaded: Omit<Sources, 'report'> & { report: Findings | undefined }): FleetRow[] {
  const sources: Sources = { ...loaded, report: loaded.report ?? NO_FINDINGS };
  const pairs = listPairRows(sources);
  // A total that consists of one pair replaces that pair's empty row.
  const byKey = new Map([...pairs, ...listTotalRows(sources, pairs)].map((row) => [getRowKey(row), row]));
  const measured = addMarks([...byKey.values()], listTotalErrors(sources.result));
  const rows = [...measured, ...listUnmeasuredRows(sources.report, measured)];
  const isGrouped = needsGroups(rows);
  return rows.map((row) => completeRow(row, sources, isGrouped));
}

const findPairSeries = ({ pairs }: Findings, model: string, task: string | undefined): PairSeries[] =>
  pairs?.find((pair) => pair.model === model && pair.task === task)?.measures ?? [];

const readSeries = (series: readonly PairSeries[], column: ColumnName): Cell | undefined =>
  isQuantity(column) ? toReportCell(series.find(({ measure }) => measure === COLUMNS[column].measure)) : undefined;

/** Only a cell with an interval is marked or plotted. */
function toComparedCell(column: ColumnName, interval: DisplayedValue | undefined): Cell | undefined {
  const cell = toCell(column, interval);
  return cell && { ...cell, interval };
}

const toTotalRow = (profile: ModelProfile): Row =>
  buildRow(profile.model, (column) =>
    isQuantity(column) ? toComparedCell(column, readProfileValue(profile, column)) : undefined,
  );

function readResult(result: PublishedSignal | undefined, key: string, column: ColumnName): Cell | undefined {
  if (!result || !isQuantity(column)) return undefined;
  const older = findOlderValue(result, key, column);
  if (older) return toComparedCell(column, readProfileValue(older, column));
  const round = result.pooled?.pairs?.[key]?.single_rounds?.[column];
  if (round !== undefined) return { text: '–', detail: ` round ${round} has a value` };
  const interval = readDisplayedValue(result, key, column);
  // Without pooling, the cells of a row can cover different rounds, so they are neither marked nor plotted.
  return result.pooled?.pairs ? toComparedCell(column, interval) : toCell(column, interval);
}

/** Rounds without sums cannot be pooled, so their values come from the report, or else from the latest result. */
function listPairRows({ report, result }: Sources): TaskRow[] {
  const pooled = result?.pooled?.pairs;
  const regressed = report.regressions.flatMap(({ model, task }) => (task === null ? [] : `${model}:${task}`));
  const reported = pooled ? [] : (report.pairs ?? []).map(({ model, task }) => `${model}:${task}`);
  const keys = pooled ? Object.keys({ ...pooled, ...result.pooled?.older }) : result && listPublishedKeys(result);
  const published = (keys ?? []).filter((key) => !WATCH_KEY.test(key));
  return [...new Set([...reported, ...published, ...regressed])].flatMap((key) => {
    const { model, task } = splitKey(key);
    const series = pooled ? [] : findPairSeries(report, model, task);
    const row = buildRow(model, (column) => readSeries(series, column) ?? readResult(result, key, column));
    return listColumns([row]).length > 0 || regressed.includes(key) ? { ...row, task } : [];
  });
}

/** Lists the models whose tasks have enough requests only together. */
function listTotalRows({ report, result }: Sources, pairs: readonly TaskRow[]): TaskRow[] {
  const published = new Set(pairs.filter(hasValues).map(({ name }) => name));
  const totals =
    result?.pooled?.models?.map(toTotalRow) ??
    report.models.map(({ model, measures }) => buildRow(model, (column) => readSeries(measures, column)));
  return totals
    .filter((row) => !published.has(row.name) && hasValues(row))
    .map((row) => {
      const tasks = result ? listWithheldTasks(result, row.name) : [];
      return { ...row, task: tasks.length === 1 ? tasks[0] : undefined };
    });
}

/** Lists the tasks of a model that are withheld entirely. */
const listWithheldTasks = ({ withheld }: PublishedSignal, model: string): string[] =>
  withheld
    .filter(({ key, measure }) => measure === undefined && splitKey(key).model === model)
    .map(({ key }) => splitKey(key).task);

/**
 * Lists the withheld tasks that a reader would miss. Every signed catalogue has the task `general`, so it counts only if
 * there is evidence that the fleet uses it. Without a minimum per pair, even an unused pair is decrypted.
 */
export function listMissingTasks(result: PublishedSignal, model: string): string[] {
  const decrypted = result.pair_minimum ? result.withheld.filter(({ reason }) => reason !== 'few_routers') : [];
  const keys = [...listPublishedKeys(result), ...decrypted.map(({ key }) => key)];
  const usesGeneral = keys.some((key) => splitKey(key).task === GENERAL_TASK);
  return listWithheldTasks(result, model).filter((task) => usesGeneral || task !== GENERAL_TASK);
}

/** Lists the models that have only comparisons or a regression. They add no heading to a table that has none. */
function listUnmeasuredRows({ models, regressions }: Findings, measured: readonly TaskRow[]): TaskRow[] {
  const compared = models.filter(({ measures }) => measures.some(({ measure }) => measure === 'comparison'));
  const names = new Set([...compared, ...regressions].map(({ model }) => model));
  for (const { name } of measured) names.delete(name);
  const task = needsGroups(measured) ? undefined : (measured.at(0)?.task ?? GENERAL_TASK);
  return [...names].map((name) => ({ name, task, cells: {} }));
}

function completeRow(row: TaskRow, { report, result, own }: Sources, isGrouped: boolean): FleetRow {
  const { name, task } = row;
  const measures = report.models.find(({ model }) => model === name)?.measures ?? [];
  const comparisons = measures.filter(({ measure }) => measure === 'comparison').map(toPairSeries);
  const winRate = toReportCell(comparisons.at(0));
  const pooledRounds = result?.pooled?.rounds.length ?? 0;
  const rounds = result?.pooled?.pairs?.[getRowKey(row)]?.rounds ?? pooledRounds;
  const dates = describeDates(result, getRowKey(row));
  const { quality_score: quality } = row.cells;
  const partial = rounds < pooledRounds ? `${rounds} of ${pooledRounds} rounds` : undefined;
  return {
    ...row,
    cells: {
      ...row.cells,
      quality_score: quality && dates.scores ? { ...quality, dates: dates.scores } : quality,
      comparison: winRate && isGrouped ? { ...winRate, detail: `${winRate.detail}, all tasks` } : winRate,
      own_success: readOwnSuccess(row, own),
    },
    regressions: report.regressions.filter((entry) => entry.model === name && (entry.task ?? task) === task),
    series: [...comparisons, ...(result?.pooled?.pairs ? [] : findPairSeries(report, name, task))],
    coverage: dates.requests ?? partial,
    dates: dates.requests,
  };
}

/**
 * The cell includes the number of requests, because an own value has no interval. It does not highlight a difference
 * from the fleet's rate, because testing every row would produce false alarms. A row for all tasks has no such cell,
 * because the gateway's mix of tasks differs from the fleet's.
 */
function readOwnSuccess({ name, task }: TaskRow, own: OwnSuccess | undefined): Cell | undefined {
  const entry = own?.pairs.find((pair) => pair.model === name && pair.task === task);
  if (!entry) return undefined;
  const text = formatOwnValue('success_rate', 100 * entry.success_rate);
  return { text, detail: ` of ${formatCount(entry.requests)}`, sortValue: entry.success_rate };
}
