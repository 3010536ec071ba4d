/** Estimates each model–task pair on its own, because a model's total changes with its mix of tasks. */
import { type RegressionReport } from '@secagg/schema/internal/regression-report';
import { type Episode, getChangedRound } from './episode';
import { estimateSeries } from './estimates';
import { type PairSeries, toPairSeries } from './history';
import { type Table } from './series';
import { addTotals, hasTraffic } from './totals';
import { BASELINE_COUNT_ERRORS } from './windows';

const MAX_LISTED_PAIRS = 250;

interface Pair {
  readonly model: string;
  readonly task: string;
  readonly requests: number;
  /** The regressions of this pair, or of its whole model. */
  readonly episodes: readonly Episode[];
}

const isRegressed = ({ episodes }: Pair): boolean => episodes.some(({ end }) => !end);

/** Lists the pairs with a regression first, and then the busiest. */
export function listPairs(
  tables: readonly Table[],
  episodes: readonly Episode[],
): Pick<RegressionReport, 'pairs' | 'omitted_pairs'> {
  const success = tables.find(({ measure }) => measure === 'success');
  const all = (success?.models.flatMap((model) => listUsedPairs(success, model, episodes)) ?? []).sort(
    (a, b) => Number(isRegressed(b)) - Number(isRegressed(a)) || b.requests - a.requests,
  );
  const byTask = tables.filter(({ measure }) => measure !== 'comparison');
  const pairs = all.slice(0, MAX_LISTED_PAIRS).map((pair) => ({
    model: pair.model,
    task: pair.task,
    measures: byTask.flatMap((table) => estimatePair(table, pair) ?? []),
  }));
  return { pairs, omitted_pairs: all.length - pairs.length };
}

function listUsedPairs(success: Table, model: string, episodes: readonly Episode[]): Pair[] {
  return success.readSpreadStrata(model).flatMap(({ name: task, points }) => {
    const totals = addTotals(points);
    if (!hasTraffic(totals, BASELINE_COUNT_ERRORS)) return [];
    const relevant = episodes.filter((episode) => episode.model === model && (episode.task ?? task) === task);
    return { model, task, requests: totals.count, episodes: relevant };
  });
}

function estimatePair(table: Table, { model, task, episodes }: Pair): PairSeries | undefined {
  const { measure } = table;
  const [{ points }] = table.readSpreadStrata(model, task);
  const changes = episodes.filter((episode) => episode.measure === measure).map(getChangedRound);
  const estimates = estimateSeries(table, points, Math.max(0, ...changes));
  return estimates && toPairSeries({ measure, ...estimates });
}
