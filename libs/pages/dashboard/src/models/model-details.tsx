/** Shows a model–task pair's history and latency distribution, and a node's comparison for the model. */
import { type PairHistory } from '@secagg/coordinator-api/history/schema';
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { describeModelLimits, listLimitedMeasures } from '@secagg/regressions/describe-limits';
import { type RegressionReport } from '@secagg/schema/internal/regression-report';
import { type JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import { type Polled, UNTIL_CHANGED, usePolled } from '../api/request';
import { listAlarms } from '../history/caption';
import { describeMarks, describeReach, findTimeRange } from '../history/charts';
import { HistoryFigure } from '../history/history-figure';
import { listSeries, type MeasureSeries } from '../history/series';
import { listDashReasons } from './dashes';
import { Distribution, findRange } from './distribution';
import { type FleetRow, listMissingTasks } from './fleet-rows';
import { type OwnValuesView } from './own-values';
import { getRowKey } from './task-groups';

export interface DetailsProps {
  readonly row: Pick<FleetRow, 'name' | 'task' | 'series'> & Partial<Pick<FleetRow, 'cells'>>;
  /** Whether the table has headings for its tasks. */
  readonly isGrouped: boolean;
  /** The service's signal route, or undefined if it has no result yet. */
  readonly signalPath: string | undefined;
  /** The history is fetched again when this text changes. */
  readonly version: string;
  readonly report: RegressionReport | undefined;
  readonly result?: PublishedSignal | undefined;
  readonly ownValues?: OwnValuesView | undefined;
}

export function ModelDetails({
  row,
  isGrouped,
  signalPath,
  version,
  report,
  result,
  ownValues,
}: DetailsProps): JSX.Element {
  const query = new URLSearchParams({ pair: getRowKey(row) });
  const path = signalPath && row.task !== undefined ? `${signalPath}/history?${query}` : undefined;
  const history = usePolled<PairHistory>(path, UNTIL_CHANGED, version);
  const charts = useMemo(() => listSeries(history.data, row.series), [history.data, row.series]);
  const members = history.data?.members;
  const context = useMemo(
    () => ({
      alarms: report && listAlarms(report, row.name, row.task),
      members,
      isGrouped,
      limitedMeasures: report && listLimitedMeasures(report, row.name),
    }),
    [report, row.name, row.task, members, isGrouped],
  );
  const marks = members && charts.length > 0 && describeMarks(members);
  const limits = report && describeModelLimits(report, row.name);
  const profiles = result?.pooled?.pairs ?? {};
  const bars = profiles[getRowKey(row)]?.latency_distribution;
  const range = findRange(Object.values(profiles).map((entry) => entry.latency_distribution ?? []));
  const withheld = result ? listMissingTasks(result, row.name) : [];
  const comparison =
    ownValues && result?.pooled?.models ? (
      <ownValues.Comparison
        model={row.name}
        rounds={result.pooled.rounds.length + result.pooled.skipped.length}
        latestRound={result.signal.aggregation_round}
      />
    ) : null;
  return (
    <div class="model-details">
      {listDashReasons(row.cells ?? {}).map((reason) => (
        <p key={reason} class="note">
          {reason}
        </p>
      ))}
      <div class="model-charts">
        {charts.map((series) => (
          <HistoryFigure key={series.column} series={series} context={context} range={findTimeRange(charts)} />
        ))}
        {bars ? (
          <figure>
            <figcaption>Latency distribution</figcaption>
            <Distribution bars={bars.slice(...range)} />
          </figure>
        ) : null}
      </div>
      {marks ? <p class="note">{marks}</p> : null}
      <p class="note">
        {isGrouped ? describeScope(row, charts) : ''}
        {path ? describeHistory(history, charts) : ''}
        {withheld.length > 0 ? ` These tasks of ${row.name} are withheld: ${withheld.join(', ')}.` : ''}
      </p>
      {limits ? <p class="note">{limits}</p> : null}
      {isGrouped && comparison ? <h3 class="whole-model">All tasks of {row.name}</h3> : null}
      {comparison}
    </div>
  );
}

function describeScope({ task }: DetailsProps['row'], charts: readonly MeasureSeries[]): string {
  if (task === undefined) return 'Only the net win rate has a history for all tasks together.';
  const exception = charts.some(({ column }) => column === 'comparison') ? ', except for the net win rate' : '';
  return charts.length > 0 ? `The charts show only the task ${task}${exception}. ` : '';
}

function describeHistory({ data, problem }: Polled<PairHistory>, charts: readonly MeasureSeries[]): string {
  const failure = problem && `Could not load the history: ${problem.detail}. Retrying automatically.`;
  return [data && describeReach(data, charts), failure].filter(Boolean).join(' ') || 'Loading the history …';
}
