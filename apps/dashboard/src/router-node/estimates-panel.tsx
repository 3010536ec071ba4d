/** Shows what the node believes about each model and task, from all rounds and its own requests. */
import { type Prior, type PriorsPack, type TrendMeasure } from '@secagg/client';
import { useState } from 'preact/hooks';
import { usePolled } from '../api/request';
import { type Estimate } from '../parts/format';
import { type HeatCell, HeatMap } from '../parts/heat-map';
import { estimateSuccess, MEASURE_LABELS, toEstimate } from '../parts/measures';
import { Loaded, Panel } from '../parts/panel';
import { Select } from '../parts/select';

const POLL_MS = 15_000;
const SOURCES = { private: 'Fleet and own data', published: 'Fleet data only' };

/** @param latest The latest verified round. The priors are fetched again when it changes. */
export function EstimatesPanel({ latest, isStandalone }: { latest: number | undefined; isStandalone: boolean }) {
  const [chosen, setChosen] = useState<TrendMeasure>();
  const [kind, setKind] = useState<PriorsPack['kind']>('private');
  const pack = usePolled<PriorsPack>(`/v1/priors?kind=${kind}`, POLL_MS, latest);
  const measure = chosen ?? (pack.data?.priors.some(({ quality }) => quality) ? 'quality_score' : 'success_rate');
  return (
    <Panel
      id="estimates"
      title="Models by task"
      aside={
        <>
          <Select name="Measure" value={measure} options={MEASURE_LABELS} onChange={setChosen} />
          {isStandalone ? null : <Select name="Source" value={kind} options={SOURCES} onChange={setKind} />}
        </>
      }
    >
      <Loaded from={pack}>{({ priors }) => <HeatMap measure={measure} cells={listCells(priors, measure)} />}</Loaded>
    </Panel>
  );
}

/** Omits the pairs without requests. Their priors only repeat what the node knows from other tasks. */
const listCells = (priors: readonly Prior[], measure: TrendMeasure): HeatCell[] =>
  priors.flatMap((prior) => {
    const hasRequests = prior.own_requests > 0 || prior.rounds > prior.rounds_withheld;
    const estimate = hasRequests ? readEstimate(prior, measure) : undefined;
    return estimate ? [{ model: prior.model, task: prior.task, estimate }] : [];
  });

function readEstimate(prior: Prior, measure: TrendMeasure): Estimate | undefined {
  if (measure === 'success_rate') return estimateSuccess(prior.success);
  const moments = {
    quality_score: prior.quality,
    avg_latency: prior.latency_s,
    cost_efficiency: prior.cost_usd_per_token,
  }[measure];
  return moments ? toEstimate(measure, [moments.mean, moments.standard_deviation]) : undefined;
}
