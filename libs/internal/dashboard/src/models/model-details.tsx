/** Shows a model–task pair's history and latency distribution, and a node's comparison for the model. */
import { type PublishedSignal } from '@secagg/coordinator-api';
import { type PairSeries } from '@secagg/regressions';
import { type JSX } from 'preact';
import { Chart } from '../parts/chart';
import { formatDate } from '../parts/format';
import { formatTick, TIME_STEPS } from '../parts/time-axis';
import { Distribution, findRange } from './distribution';
import { type FleetRow, listMissingTasks } from './fleet-rows';
import { type OwnValuesView } from './own-values';
import { getRowKey } from './task-groups';

const CHARTS: Readonly<Record<PairSeries['measure'], { title: string; factor: number; min?: number; max?: number }>> = {
  success: { title: 'Success (%)', factor: 100, max: 1 },
  quality: { title: 'Quality', factor: 1, max: 1 },
  latency: { title: 'Mean latency (s), at least', factor: 1 },
  comparison: { title: 'Net win rate (%)', factor: 100, min: -1, max: 1 },
};

interface Props {
  readonly row: FleetRow;
  /** Whether the table has headings for its tasks. */
  readonly isGrouped: boolean;
  /** Whether the regression report, which contains the history, has loaded. */
  readonly hasReport: boolean;
  readonly result: PublishedSignal | undefined;
  readonly ownValues: OwnValuesView | undefined;
}

export function ModelDetails({ row, isGrouped, hasReport, result, ownValues }: Props): JSX.Element {
  const findStart = (measure: PairSeries['measure']): string | undefined =>
    row.regressions.find((entry) => entry.measure === measure)?.start.time;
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
      {isGrouped ? null : comparison}
      <div class="model-charts">
        {row.series.map(({ measure, history }) =>
          history ? (
            <History key={measure} measure={measure} history={history} worseSince={findStart(measure)} />
          ) : null,
        )}
        {bars ? (
          <figure>
            <figcaption>Latency distribution</figcaption>
            <Distribution bars={bars.slice(...range)} />
          </figure>
        ) : null}
      </div>
      <p class="note">
        {describeHistory(row, isGrouped, hasReport)}
        {withheld.length > 0 ? ` These tasks of ${row.name} are withheld: ${withheld.join(', ')}.` : ''}
      </p>
      {isGrouped && comparison ? (
        <>
          <h3 class="whole-model">All tasks of {row.name}</h3>
          {comparison}
        </>
      ) : null}
    </div>
  );
}

function describeHistory({ task, series }: FleetRow, isGrouped: boolean, hasReport: boolean): string {
  if (task === undefined) return 'Success, quality and latency have a history only for single tasks.';
  if (!hasReport) return 'The history appears when the regression report has loaded.';
  const charts = series.filter(({ history }) => history);
  if (charts.length === 0) return `There is no history for this model${isGrouped ? ' and task' : ''} yet.`;
  const exception = charts.some(({ measure }) => measure === 'comparison') ? ', except for the net win rate' : '';
  const scope = isGrouped ? `The charts show only the task ${task}${exception}. ` : '';
  return `${scope}The history covers all recent rounds, and combines them if traffic is low. Bands are 95% intervals.`;
}

interface HistoryProps {
  readonly measure: PairSeries['measure'];
  readonly history: NonNullable<PairSeries['history']>;
  readonly worseSince: string | undefined;
}

function History({ measure, history, worseSince }: HistoryProps): JSX.Element {
  const { title, factor, min, max } = CHARTS[measure];
  const { values, lows, highs } = history;
  return (
    <figure>
      <figcaption>
        {title}
        {worseSince ? <span class="worse">, worse since {formatDate(worseSince, 'short')}</span> : null}
      </figcaption>
      <Chart
        label={`${title} from round ${history.from_round} to ${history.to_round}`}
        positions={history.times_s}
        lines={[{ values, band: { lows, highs }, colour: worseSince ? 2 : 1 }]}
        from={measure === 'latency' ? 0 : undefined}
        min={min}
        max={max}
        xSteps={TIME_STEPS}
        xText={formatTick}
        yText={(value) => String(Number((factor * value).toPrecision(4)))}
      />
    </figure>
  );
}
