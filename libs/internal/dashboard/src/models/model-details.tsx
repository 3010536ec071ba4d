/** Shows one model's history, latency distribution and tasks. */
import { type PublishedSignal } from '@secagg/coordinator-api';
import { type RegressionReport } from '@secagg/schema/internal';
import { type JSX } from 'preact';
import { Chart } from '../parts/chart';
import { formatDate } from '../parts/format';
import { splitPair } from '../parts/measures';
import { Table } from '../parts/table';
import { formatTick, TIME_STEPS } from '../parts/time-axis';
import { Distribution, findRange } from './distribution';
import { type OwnValuesView } from './own-values';
import { findPrimary, listColumns, listTaskRows, type Order, sortRows } from './rows';
import { buildValueColumns } from './value-column';
import { type Series } from './wording';

const CHARTS: Readonly<Record<Series['measure'], { title: string; factor: number; min?: number; max?: number }>> = {
  success: { title: 'Success (%)', factor: 100, max: 1 },
  quality: { title: 'Quality', factor: 1, max: 1 },
  latency: { title: 'Mean latency (s), at least', factor: 1 },
  comparison: { title: 'Net win rate (%)', factor: 100, min: -1, max: 1 },
};

interface Props {
  readonly model: string;
  readonly report: RegressionReport;
  readonly result: PublishedSignal | undefined;
  readonly order: Order;
  readonly ownValues: OwnValuesView | undefined;
}

export function ModelDetails({ model, report, result, order, ownValues }: Props): JSX.Element {
  const measures = report.models.find((entry) => entry.model === model)?.measures ?? [];
  const histories = measures.filter(({ trend }) => trend.length > 1);
  const findStart = ({ measure }: Series): string | undefined =>
    report.regressions.find((entry) => entry.model === model && entry.measure === measure)?.start.time;
  const profiles = result?.pooled?.models ?? [];
  const bars = profiles.find((entry) => entry.model === model)?.latency_distribution;
  const range = findRange(profiles.map((entry) => entry.latency_distribution ?? []));
  return (
    <div class="model-details">
      {ownValues && result?.pooled?.models ? (
        <ownValues.Comparison
          model={model}
          rounds={result.pooled.rounds.length + result.pooled.skipped.length}
          latestRound={result.signal.aggregation_round}
        />
      ) : null}
      <div class="model-charts">
        {histories.map((series) => (
          <History key={series.measure} series={series} worseSince={findStart(series)} />
        ))}
        {bars ? (
          <figure>
            <figcaption>Latency distribution</figcaption>
            <Distribution bars={bars.slice(...range)} />
          </figure>
        ) : null}
      </div>
      <p class="note">
        {histories.length > 0
          ? 'The history covers all recent rounds, and combines them if traffic is low. Bands are 95% intervals.'
          : 'There is no history for this model yet.'}
      </p>
      {result ? <Tasks model={model} result={result} order={order} /> : null}
    </div>
  );
}

function History({ series: { measure, trend }, worseSince }: { series: Series; worseSince?: string }): JSX.Element {
  const { title, factor, min, max } = CHARTS[measure];
  const band = { lows: trend.map(({ low }) => low), highs: trend.map(({ high }) => high) };
  return (
    <figure>
      <figcaption>
        {title}
        {worseSince ? <span class="worse">, worse since {formatDate(worseSince, 'short')}</span> : null}
      </figcaption>
      <Chart
        label={`${title} from round ${trend[0].from.round} to ${trend[trend.length - 1].to.round}`}
        positions={trend.map(({ from, to }) => (Date.parse(from.time) + Date.parse(to.time)) / 2 / 1000)}
        lines={[{ values: trend.map(({ value }) => value), band, colour: worseSince ? 2 : 1 }]}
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

function Tasks({ model, result, order }: { model: string; result: PublishedSignal; order: Order }): JSX.Element {
  const rows = sortRows(listTaskRows(result, model), order);
  const columns = listColumns(rows);
  // This table is narrower than that of the models, so a phone omits its requests.
  const chosen = order.by === 'total_samples' ? 'success_rate' : findPrimary(columns, order);
  const withheld = result.withheld
    .filter(({ key, measure }) => measure === undefined && splitPair(key).model === model)
    .map(({ key }) => splitPair(key).task);
  return (
    <>
      <h3 id="tasks-title">
        Tasks of {model}
        {result.pooled?.models ? '' : ` in round ${result.signal.aggregation_round}`}
      </h3>
      {rows.length > 0 ? (
        <Table
          panel="tasks"
          rows={rows}
          keyOf={({ name }) => name}
          columns={[{ title: 'Task', kind: 'head', cell: ({ name }) => name }, ...buildValueColumns(columns, chosen)]}
        />
      ) : null}
      {withheld.length > 0 ? <p class="note">These tasks are withheld: {withheld.join(', ')}.</p> : null}
    </>
  );
}
