/** Shows each model's current means and their trends. */
import { type RegressionReport } from '@secagg/schema/internal';
import { LIMIT_NOTE } from '../parts/format';
import { type Column, Table } from '../parts/table';
import { Sparkline } from './sparkline';
import { formatCurrent, formatRequests, MEASURE_TITLES, type Series } from './wording';

/** The row that combines all models has no `model`. */
type Row = RegressionReport['all_models'] & { readonly model?: string };

export function ModelsTable({ report: { models, all_models, regressions } }: { report: RegressionReport }) {
  const hasData = ({ measures }: Row): boolean => measures.length > 0;
  const sparse = models.filter((row) => !hasData(row)).map(({ model }) => model);
  const rows: Row[] = [...models.filter(hasData), ...(sparse.length > 0 ? [all_models] : [])];
  const columns = Object.entries(MEASURE_TITLES).flatMap(([measure, title]): Column<Row>[] => {
    const findSeries = ({ measures }: Row): Series | undefined => measures.find((entry) => entry.measure === measure);
    const cell: Column<Row>['cell'] = (row) => {
      const series = findSeries(row);
      const regression = regressions.find((entry) => entry.model === row.model && entry.measure === measure);
      return series ? <Mean series={series} worseSince={regression?.start.round} /> : <small>not measured</small>;
    };
    return rows.some(findSeries) ? [{ title, cell }] : [];
  });
  return (
    <>
      <Table
        panel="models"
        isList
        rows={rows}
        keyOf={({ model }) => model ?? ''}
        columns={[{ title: 'Model', kind: 'head', cell: (row) => <Name {...row} /> }, ...columns]}
      />
      <p class="note">
        Each value combines all tasks, and more rounds if traffic is low. Ranges and bands are 95% intervals. Latency is
        a mean, which can omit rare slow requests. {LIMIT_NOTE}
        {models.some(({ watched }) => watched)
          ? ' The net win rate is wins minus losses per comparison with the other watched models.'
          : ''}
        {sparse.length > 0 ? ` These models have too few requests for the noise so far: ${sparse.join(', ')}.` : ''}
      </p>
    </>
  );
}

const Name = ({ model = 'All models', requests }: Row) => (
  <>
    <strong>{model}</strong>
    <small>{formatRequests(requests)}</small>
  </>
);

function Mean({ series, worseSince }: { series: Series; worseSince: number | undefined }) {
  const { value, detail } = formatCurrent(series);
  return (
    <div class={worseSince === undefined ? 'mean' : 'mean worse'}>
      <div>
        {worseSince === undefined ? value : <strong>{value}, worse</strong>}
        <small>{detail}</small>
      </div>
      <Sparkline trend={series.trend} markedRound={worseSince} />
    </div>
  );
}
