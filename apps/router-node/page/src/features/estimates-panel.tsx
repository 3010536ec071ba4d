/** Shows what the node believes about each model and task, from all rounds and its own requests. */
import { type PriorsPack, type PublishedSignal } from '@secagg/client';
import { type TrendMeasure } from '@secagg/coordinator-api/coordinator/replies';
import { type Prior } from '@secagg/priors';
import { usePolled } from '@secagg/dashboard/api/request';
import { type Estimate } from '@secagg/dashboard/parts/format';
import { type HeatCell, HeatMap } from '@secagg/dashboard/parts/heat-map.tsx';
import { qualifyMean, MEASURE_LABELS, toEstimate } from '@secagg/dashboard/parts/measures';
import { Loaded, Panel } from '@secagg/dashboard/parts/panel.tsx';
import { Select } from '@secagg/dashboard/parts/select.tsx';
import { useRef, useState } from 'preact/hooks';
import { estimateSuccess } from './prior-success';

const POLL_MS = 15_000;
const SOURCES = { private: 'Fleet and own data', published: 'Fleet data only' };

interface Props {
  /** The latest verified result. The priors are fetched again when its round changes. */
  readonly latest: PublishedSignal | undefined;
  readonly isStandalone: boolean;
}

export function EstimatesPanel({ latest, isStandalone }: Props) {
  const [chosen, setChosen] = useState<TrendMeasure>();
  const [kind, setKind] = useState<PriorsPack['kind']>('private');
  const pack = usePolled<PriorsPack>(`/v1/priors?kind=${kind}`, POLL_MS, latest?.signal.aggregation_round);
  const measure = chosen ?? (pack.data?.priors.some(({ quality }) => quality) ? 'quality_score' : 'success_rate');
  // With one task, the map would repeat the table of models, which only a standalone node lacks.
  const tasks = new Set(pack.data?.priors.filter(hasRequests).map(({ task }) => task));
  const isNeeded = useRef(isStandalone);
  if (kind === 'private' && pack.data) isNeeded.current = isStandalone || tasks.size > 1;
  if (!isNeeded.current) return null;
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
      <Loaded from={pack}>
        {({ priors }) => <HeatMap measure={measure} cells={listCells(priors, measure, latest)} result={latest} />}
      </Loaded>
    </Panel>
  );
}

/** The prior of a pair without requests only repeats what the node knows from other tasks. */
const hasRequests = (prior: Prior): boolean => prior.own_requests > 0 || prior.rounds > prior.rounds_withheld;

const PRIOR_MEASURES = {
  success_rate: 'success',
  quality_score: 'quality',
  avg_latency: 'latency',
  cost_efficiency: 'cost',
};

const listCells = (priors: readonly Prior[], measure: TrendMeasure, latest: Props['latest']): HeatCell[] =>
  priors.filter(hasRequests).flatMap((prior) => {
    const estimate = readEstimate(prior, measure);
    if (!estimate) return [];
    const { model, task } = prior;
    const isOwn = prior.own_measures?.includes(PRIOR_MEASURES[measure]) === true;
    const isFromFleet = !isOwn && prior.rounds > prior.rounds_withheld;
    const shown = isFromFleet ? qualifyMean(estimate, latest, `${model}:${task}`, measure) : estimate;
    return [{ model, task, estimate: shown, isOwn }];
  });

function readEstimate(prior: Prior, measure: TrendMeasure): Estimate | undefined {
  if (measure === 'success_rate') return estimateSuccess(prior.success);
  const moments = {
    quality_score: prior.quality,
    avg_latency: prior.latency_s,
    cost_efficiency: prior.cost_usd_per_token,
  }[measure];
  if (!moments) return undefined;
  const estimate = toEstimate(measure, [moments.mean, moments.standard_deviation]);
  const lowerBound = 'lower_bound' in moments ? moments.lower_bound : undefined;
  return lowerBound === undefined ? estimate : { ...estimate, atLeast: toEstimate(measure, [lowerBound, 0]).value };
}
