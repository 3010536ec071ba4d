/** Shows each model's results by task, combined over the published rounds. */
import { type TrendMeasure, type Trends } from '@secagg/client';
import { useState } from 'preact/hooks';
import { usePolled } from '../api/request';
import { type HeatCell, HeatMap } from '../parts/heat-map';
import { combineEstimates, MEASURE_LABELS, toEstimate } from '../parts/measures';
import { Loaded, Panel } from '../parts/panel';
import { Select } from '../parts/select';
import { splitPair } from '../parts/signal-rows';

/** The coordinator reads every round for this request, and the result changes only when a round is published. */
const POLL_MS = 600_000;
/** The most that the coordinator returns. */
const MAX_ROUNDS = 100;

interface Props {
  readonly path: string;
  /** The latest published round. The estimates are fetched again when it changes. */
  readonly latest: number;
  readonly defaultMeasure: TrendMeasure;
}

export function EstimatesPanel({ path, latest, defaultMeasure }: Props) {
  const [chosen, setChosen] = useState<TrendMeasure>();
  const measure = chosen ?? defaultMeasure;
  const trends = usePolled<Trends>(`${path}/trends?rounds=${MAX_ROUNDS}&measure=${measure}`, POLL_MS, latest);
  const count = trends.data?.rounds.length;
  return (
    <Panel
      id="estimates"
      title="Models by task"
      aside={
        <>
          {count === undefined ? null : <span>{count === 1 ? '1 round' : `${count} rounds combined`}</span>}
          <Select name="Measure" value={measure} options={MEASURE_LABELS} onChange={setChosen} />
        </>
      }
    >
      <Loaded from={trends}>
        {(known) => <HeatMap panel="estimates" measure={measure} cells={listCells(known)} />}
      </Loaded>
    </Panel>
  );
}

const listCells = ({ measure, keys, requests }: Trends): HeatCell[] =>
  Object.entries(keys).flatMap(([key, series]) => {
    const estimate = combineEstimates(
      series.flatMap((point, i) => (point ? [toEstimate(measure, point, requests?.[key]?.[i] ?? null)] : [])),
    );
    return estimate ? [{ ...splitPair(key), estimate }] : [];
  });
