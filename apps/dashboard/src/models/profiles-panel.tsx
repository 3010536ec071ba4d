/** Shows each model's cost and latency distribution, from the same pooled signal that routers can request. */
import { type PublishedSignal } from '@secagg/client';
import { COST_NOTE, formatRange, LOWER_BOUND_NOTE, type ModelProfile, readPercentile } from '@secagg/schema/internal';
import { formatEstimate, formatRounds } from '../parts/format';
import { MEASURE_LABELS, toEstimate } from '../parts/measures';
import { Panel } from '../parts/panel';
import { type Column, Table } from '../parts/table';
import { type Bars, Distribution, findRange } from './distribution';

/** This is one week at the default interval. */
export const POOLED_ROUNDS = 28;
const MAX_MODELS = 50;

const unmeasured = <small>not measured</small>;

const costColumn: Column<ModelProfile> = {
  title: MEASURE_LABELS.cost_efficiency,
  cell: ({ cost }) =>
    cost ? formatEstimate(toEstimate('cost_efficiency', [cost.value, cost.standard_error]), Infinity) : unmeasured,
};

const buildPercentileColumn = (title: string, name: 'p50' | 'p95'): Column<ModelProfile> => ({
  title,
  cell: (profile) => {
    const percentile = readPercentile(profile, name);
    return percentile ? formatRange(percentile) : unmeasured;
  },
});

function buildLatencyColumns(distributions: readonly Bars[]): Column<ModelProfile>[] {
  const range = findRange(distributions);
  return [
    buildPercentileColumn('Median (s)', 'p50'),
    buildPercentileColumn('p95 (s)', 'p95'),
    {
      title: 'Latency distribution',
      kind: 'plot',
      cell: ({ latency_distribution: bars }) => (bars ? <Distribution bars={bars.slice(...range)} /> : unmeasured),
    },
  ];
}

/** Renders nothing if the fleet has published neither a cost nor a histogram. */
export function ProfilesPanel({ pooled, latencyOf }: { pooled: PublishedSignal['pooled']; latencyOf?: string }) {
  if (!pooled?.models) return null;
  const rows = pooled.models.slice(0, MAX_MODELS).sort((a, b) => a.model.localeCompare(b.model));
  const distributions = rows.map((row) => row.latency_distribution).filter((bars) => bars !== undefined);
  const [hasCost, hasLatency] = [rows.some(({ cost }) => cost), distributions.length > 0];
  if (!hasCost && !hasLatency) return null;
  const title = hasCost && hasLatency ? 'Cost and latency' : hasCost ? 'Cost' : 'Latency';
  return (
    <Panel id="profiles" title={title} aside={`all tasks, ${formatRounds(pooled.rounds.length)}`}>
      <Table
        panel="profiles"
        isList
        rows={rows}
        keyOf={({ model }) => model}
        columns={[
          { title: 'Model', kind: 'head', cell: ({ model }) => <strong>{model}</strong> },
          ...(hasCost ? [costColumn] : []),
          ...(hasLatency ? buildLatencyColumns(distributions) : []),
        ]}
      />
      <p class="note">
        Margins and ranges are 95% intervals. {hasCost ? `${COST_NOTE} ` : ''}
        {hasLatency && latencyOf === 'successes' ? 'Latency covers only successful requests. ' : ''}
        {hasLatency ? `Percentiles are estimated from the bars. ${LOWER_BOUND_NOTE} ` : ''}
        {pooled.models.length > MAX_MODELS ? `The table shows the ${MAX_MODELS} busiest models.` : ''}
      </p>
    </Panel>
  );
}
