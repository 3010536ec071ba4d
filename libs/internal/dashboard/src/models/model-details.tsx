/** Shows a model–task pair's history and latency distribution, and a node's comparison for the model. */
import { type PairHistory, type PublishedSignal } from '@secagg/coordinator-api';
import { type JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import { type Polled, UNTIL_CHANGED, usePolled } from '../api/request';
import { Chart } from '../parts/chart';
import { formatDate } from '../parts/format';
import { formatTick, TIME_STEPS } from '../parts/time-axis';
import { Distribution, findRange } from './distribution';
import { type FleetRow, listMissingTasks } from './fleet-rows';
import { describeReach, type HistoryChart, listCharts } from './history-charts';
import { type OwnValuesView } from './own-values';
import { COLUMNS } from './rows';
import { getRowKey } from './task-groups';

const CHART_HEIGHT = 150;

interface Props {
  readonly row: FleetRow;
  /** Whether the table has headings for its tasks. */
  readonly isGrouped: boolean;
  /** The service's signal route, or undefined if it has no result yet. */
  readonly signalPath: string | undefined;
  /** The history is fetched again when this text changes. */
  readonly version: string;
  readonly result: PublishedSignal | undefined;
  readonly ownValues: OwnValuesView | undefined;
}

export function ModelDetails({ row, isGrouped, signalPath, version, result, ownValues }: Props): JSX.Element {
  const query = new URLSearchParams({ pair: getRowKey(row) });
  const path = signalPath && row.task !== undefined ? `${signalPath}/history?${query}` : undefined;
  const history = usePolled<PairHistory>(path, UNTIL_CHANGED, version);
  const charts = useMemo(() => listCharts(history.data, row.series), [history.data, row.series]);
  const findStart = ({ column }: HistoryChart): string | undefined =>
    row.regressions.find(({ measure }) => measure === COLUMNS[column].measure)?.start.time;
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
      <div class="model-charts">
        {charts.map((chart) => (
          <History key={chart.column} chart={chart} worseSince={findStart(chart)} />
        ))}
        {bars ? (
          <figure>
            <figcaption>Latency distribution</figcaption>
            <Distribution bars={bars.slice(...range)} />
          </figure>
        ) : null}
      </div>
      <p class="note">
        {isGrouped ? describeScope(row, charts) : ''}
        {path ? describeHistory(history, charts) : ''}
        {withheld.length > 0 ? ` These tasks of ${row.name} are withheld: ${withheld.join(', ')}.` : ''}
      </p>
      {isGrouped && comparison ? <h3 class="whole-model">All tasks of {row.name}</h3> : null}
      {comparison}
    </div>
  );
}

function describeScope({ task }: FleetRow, charts: readonly HistoryChart[]): string {
  if (task === undefined) return 'Only the net win rate has a history for all tasks together.';
  const exception = charts.some(({ column }) => column === 'comparison') ? ', except for the net win rate' : '';
  return charts.length > 0 ? `The charts show only the task ${task}${exception}. ` : '';
}

function describeHistory({ data, problem }: Polled<PairHistory>, charts: readonly HistoryChart[]): string {
  const failure = problem && `Could not load the history: ${problem.detail}. Retrying automatically.`;
  return [data && describeReach(data, charts), failure].filter(Boolean).join(' ') || 'Loading the history …';
}

const formatValue = (value: number): string => value.toLocaleString('en', { maximumSignificantDigits: 4 });

function History({ chart, worseSince }: { chart: HistoryChart; worseSince: string | undefined }): JSX.Element {
  const { title, summary, positions, lines, factor, axis } = chart;
  return (
    <figure>
      <figcaption>
        {title}
        {worseSince ? <span class="worse">, worse since {formatDate(worseSince, 'short')}</span> : null}
      </figcaption>
      <Chart
        label={`History of ${title}`}
        height={CHART_HEIGHT}
        positions={positions}
        lines={lines.map((line) => ({ ...line, colour: worseSince ? 2 : 1 }))}
        {...axis}
        xSteps={TIME_STEPS}
        xText={formatTick}
        yText={(value) => formatValue(factor * value)}
      />
      <small>{summary}</small>
    </figure>
  );
}
