/** Builds the report that nodes and the coordinator serve. It depends on no clock. */
import { clamp } from '@secagg/schema/internal/clamp';
import { isLowerBound } from '@secagg/schema/internal/layout/mean-sums';
import { type Regression, type RegressionReport } from '@secagg/schema/internal/regression-report';
import { compareKeys } from '@secagg/schema/internal/signal/key';
import { findCollapse } from './collapse';
import { measureCurrentFall } from './current-fall';
import { belongsTo, type Episode, findPosition, getChangedRound, readHealthyStrata } from './episode';
import { estimateSeries, formatRound, poolStrata, type Series } from './estimates';
import { listPairs } from './pairs';
import { findDetectableChange, toPoints } from './plan';
import { buildTables, sortRounds, type Table } from './series';
import { type RoundSummary } from './summary';
import { addTotals, INTERVAL_ERRORS, type Totals } from './totals';
import { type RegressionState, trackRegressions } from './track';
import { LOOKBACK_ROUNDS, REQUIRED_ROUNDS } from './windows';
import { MIN_SKIPPED_NUMBERS } from './round-jump';

const MAX_LISTED_MODELS = 50;

/** A table with each model's totals per round. */
type PooledTable = Table & { readonly pooled: ReadonlyMap<string, readonly Totals[]> };

function formatEpisode(episode: Episode, fall = (episode.estimate ?? episode).fall): Regression {
  const { model, task, measure, baseline, scale } = episode;
  const { start, participants } = episode.estimate ?? episode;
  const expected = clamp(fall.expected, 0, 1);
  const change = measure === 'latency' ? fall.value : -fall.value;
  // Noise must not move the mean after the change outside the measure's range.
  const value = clamp(change, -expected, 1 - expected);
  const margin = INTERVAL_ERRORS * fall.error;
  return {
    model,
    task,
    measure,
    relative_to: measure === 'comparison' && baseline.strata.length === 1 ? baseline.strata[0].name : null,
    start: formatRound(start),
    detected: formatRound(episode.detected),
    baseline: episode.offset + scale * expected,
    change: {
      value: scale * value,
      low: scale * Math.max(-1, value - margin),
      high: scale * Math.min(1, value + margin),
    },
    stale: episode.unmeasured > 0,
    ...(participants && { participants_changed: participants }),
    ...(episode.scoreLimit && { score_limit_changed: episode.scoreLimit }),
  };
}

/** Returns true if the mean of a regression's recent rounds is only a lower bound. */
function isClipped(episode: Episode, tables: readonly Table[]): boolean {
  const table = tables.find((candidate) => belongsTo(episode, candidate));
  if (table?.measure !== 'latency') return false;
  const from = findPosition(table, (episode.estimate ?? episode).start.round);
  const strata = table.readStrata(episode.model, episode.task ?? undefined);
  return isLowerBound(addTotals(strata.map(({ points }) => addTotals(points, from))).clipped);
}

function countRequests(points: readonly Totals[] = []): RegressionReport['all_models']['requests'] {
  const { count, countVariance } = addTotals(points);
  const value = Math.max(0, Math.round(count));
  const margin = Math.round(INTERVAL_ERRORS * Math.sqrt(countVariance));
  return { value, low: Math.max(0, value - margin), high: value + margin };
}

function buildSeries(table: PooledTable, model: string, episodes: readonly Episode[]): Series[] {
  const { measure } = table;
  const points = table.pooled.get(model);
  const changes = episodes
    .filter((episode) => episode.measure === measure && (episode.model === model || measure === 'comparison'))
    .map(getChangedRound);
  const estimates = points && estimateSeries(table, points, Math.max(0, ...changes));
  if (!estimates) return [];
  // A rise above the bound does not change a clipped mean.
  if (estimates.current.is_lower_bound) return [{ measure, ...estimates, detectable_change: null }];
  const detectable = findDetectableChange(table, readHealthyStrata(table, model, episodes));
  return [{ measure, ...estimates, detectable_change: detectable }];
}

/** Lists the models with a regression first, then the watched ones, and then the busiest. */
function listModels(
  tables: readonly PooledTable[],
  episodes: readonly Episode[],
): Pick<RegressionReport, 'models' | 'omitted_models'> {
  const comparisons = tables.find(({ measure }) => measure === 'comparison')?.pooled;
  const successes = tables.find(({ measure }) => measure === 'success')?.pooled;
  const regressed = new Set(episodes.filter(({ end }) => !end).map(({ model }) => model));
  const all = [...new Set(tables.flatMap(({ models }) => models))]
    .map((model) => ({
      model,
      watched: comparisons?.has(model) ?? false,
      requests: countRequests(successes?.get(model)),
    }))
    .sort(
      (a, b) =>
        Number(regressed.has(b.model)) - Number(regressed.has(a.model)) ||
        Number(b.watched) - Number(a.watched) ||
        b.requests.value - a.requests.value ||
        compareKeys(a.model, b.model),
    );
  const models = all
    .slice(0, MAX_LISTED_MODELS)
    .map((entry) => ({ ...entry, measures: tables.flatMap((table) => buildSeries(table, entry.model, episodes)) }));
  return { models, omitted_models: all.length - models.length };
}

function combineModels(tables: readonly PooledTable[]): RegressionReport['all_models'] {
  const combined: RegressionReport['all_models'] = { requests: countRequests(), measures: [] };
  for (const table of tables.filter(({ measure }) => measure !== 'comparison')) {
    const totals = poolStrata([...table.pooled].map(([name, points]) => ({ name, points })));
    const estimates = estimateSeries(table, totals, 0);
    if (estimates) combined.measures.push({ measure: table.measure, ...estimates, detectable_change: null });
    if (table.measure === 'success') combined.requests = countRequests(totals);
  }
  return combined;
}

/** Prefers comparisons, which see wrong answers, and otherwise selects the more sensitive measure. */
function findDetectableLoss(models: RegressionReport['models']): RegressionReport['detectable_loss'] {
  const findMedian = (measure: Series['measure']) => {
    const losses = models
      .flatMap(({ measures }) => measures.find((series) => series.measure === measure)?.detectable_change ?? [])
      .map((change) => Number(toPoints(measure, change).toPrecision(2)))
      .sort((a, b) => a - b);
    return { measure, points: losses.at(Math.floor(losses.length / 2)) ?? 100 };
  };
  const signals = [findMedian('quality'), findMedian('success')].sort((a, b) => a.points - b.points);
  return [findMedian('comparison'), ...signals].find(({ points }) => points < 100) ?? null;
}

function listUnused(summary: RoundSummary, tables: readonly Table[]): RegressionReport['unused_rounds'] {
  const entry = { ...formatRound(summary), reason: summary.unused ?? ('different_settings' as const) };
  const without = tables.filter(({ rounds }) => !rounds.includes(summary));
  return without.length === tables.length ? [entry] : without.map(({ measure }) => ({ ...entry, measure }));
}

/** Ignores the numbers that a restored coordinator skipped, which were never rounds. */
const countMissingRounds = (rounds: readonly RoundSummary[]): number =>
  rounds
    .slice(1)
    .map(({ round }, i) => round - rounds[i].round - 1)
    .reduce((sum, gap) => (gap < MIN_SKIPPED_NUMBERS ? sum + gap : sum), 0);

/** Reports the regressions in `state`, and each model's estimates from the latest 44 rounds. */
export function buildRegressionReport(
  summaries: readonly RoundSummary[],
  { episodes }: RegressionState = trackRegressions(summaries),
): RegressionReport {
  const rounds = sortRounds(summaries).slice(-LOOKBACK_ROUNDS);
  const tables = buildTables(rounds).map((table) => ({
    ...table,
    pooled: new Map(table.models.map((model) => [model, poolStrata(table.readSpreadStrata(model))])),
  }));
  const latest = tables.at(0)?.rounds.at(-1);
  const used = Math.max(0, ...tables.map((table) => table.rounds.length));
  const listed = listModels(tables, episodes);
  return {
    latest: latest ? { ...formatRound(latest), participants: latest.participants } : null,
    baseline: { complete: used >= REQUIRED_ROUNDS, rounds: used, required_rounds: REQUIRED_ROUNDS },
    regressions: episodes
      .filter(({ end }) => !end)
      .map((episode) => {
        const fall = measureCurrentFall(episode, episodes, tables);
        const regression = fall ? formatEpisode(episode, fall) : { ...formatEpisode(episode), stale: true };
        return isClipped(episode, tables) ? { ...regression, clipped: true } : regression;
      }),
    ended: episodes.flatMap(({ end, ...episode }) =>
      end && end.reason !== 'new_level' ? { ...formatEpisode(episode), end: formatRound(end), reason: end.reason } : [],
    ),
    new_levels: episodes.flatMap(({ end, ...episode }) =>
      end?.reason === 'new_level' ? { ...formatEpisode(episode), end: formatRound(end) } : [],
    ),
    collapsed_traffic: tables
      .filter(({ measure }) => measure === 'success')
      .flatMap((table) => table.models.flatMap((model) => findCollapse(model, table) ?? [])),
    detectable_loss: findDetectableLoss(listed.models),
    ...listed,
    ...listPairs(tables, episodes),
    all_models: combineModels(tables),
    unused_rounds: rounds.flatMap((summary) => listUnused(summary, tables)),
    missing_rounds: countMissingRounds(rounds),
  };
}
