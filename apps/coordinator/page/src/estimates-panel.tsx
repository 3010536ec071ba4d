/** Shows each model's results by task, combined over the published rounds. */
import { type PublishedSignal, type TrendMeasure, type Trends } from '@secagg/coordinator-api';
import { UNTIL_CHANGED, usePolled } from '@secagg/dashboard/api/request';
import { formatRounds } from '@secagg/dashboard/parts/format';
import { type HeatCell, HeatMap } from '@secagg/dashboard/parts/heat-map';
import {
  combineEstimates,
  listSeries,
  qualifyLatency,
  MEASURE_LABELS,
  readEstimate,
  splitPair,
} from '@secagg/dashboard/parts/measures';
import { Loaded, Panel } from '@secagg/dashboard/parts/panel';
import { Select } from '@secagg/dashboard/parts/select';
import { useState } from 'preact/hooks';

/** The most that the coordinator returns. */
const MAX_ROUNDS = 100;

interface Props {
  readonly path: string;
  /** The latest finished round. The estimates are fetched again when it changes. */
  readonly latest: number;
  /** The signal of several pooled rounds. */
  readonly published: PublishedSignal;
}

export function EstimatesPanel({ path, latest, published }: Props) {
  const [chosen, setChosen] = useState<TrendMeasure>();
  const hasQuality = Object.values(published.signal.reward_signals).some((entry) => entry.quality_score !== undefined);
  const measure = chosen ?? (hasQuality ? 'quality_score' : 'success_rate');
  // Rounds without sums, such as robust rounds, can only be combined from their estimates.
  const isPooled = published.pooled?.models !== undefined;
  const trends = usePolled<Trends>(
    isPooled ? undefined : `${path}/trends?rounds=${MAX_ROUNDS}&measure=${measure}`,
    UNTIL_CHANGED,
    latest,
  );
  const count = (isPooled ? published.pooled : trends.data)?.rounds.length;
  return (
    <Panel
      id="estimates"
      title="Models by task"
      aside={
        <>
          {count === undefined ? null : <span>{formatRounds(count)}</span>}
          <Select name="Measure" value={measure} options={MEASURE_LABELS} onChange={setChosen} />
        </>
      }
    >
      {isPooled ? (
        <HeatMap measure={measure} cells={listPooledCells(published, measure)} result={published} />
      ) : (
        <Loaded from={trends}>
          {(known) => <HeatMap measure={measure} cells={listCells(known, published)} result={published} />}
        </Loaded>
      )}
    </Panel>
  );
}

const listPooledCells = (published: PublishedSignal, measure: TrendMeasure): HeatCell[] =>
  Object.keys(published.signal.reward_signals).flatMap((key) => {
    const estimate = readEstimate(published, key, measure);
    return estimate ? [{ ...splitPair(key), estimate }] : [];
  });

const listCells = (trends: Trends, latest: PublishedSignal): HeatCell[] =>
  listSeries(trends).flatMap(({ model, task, series }) => {
    const estimate = combineEstimates(series.filter((point) => point !== null));
    if (!estimate) return [];
    const isLatency = trends.measure === 'avg_latency';
    return [{ model, task, estimate: isLatency ? qualifyLatency(estimate, latest, `${model}:${task}`) : estimate }];
  });
