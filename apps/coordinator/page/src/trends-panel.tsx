/** Charts one metric across recent rounds, for the busiest models of one task that match the filter. */
import { type TrendMeasure, type Trends } from '@secagg/coordinator-api/coordinator/replies';
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { UNTIL_CHANGED, usePolled } from '@secagg/dashboard/api/request';
import { Chart } from '@secagg/dashboard/parts/chart.tsx';
import { formatEstimate, formatNumber, isKnown } from '@secagg/dashboard/parts/format';
import {
  getBounds,
  isRate,
  listSeries,
  qualifyMean,
  MEASURE_LABELS,
  readEstimate,
} from '@secagg/dashboard/parts/measures';
import { Empty, Loaded, Panel } from '@secagg/dashboard/parts/panel.tsx';
import { Select } from '@secagg/dashboard/parts/select.tsx';
import { formatTick, TIME_STEPS } from '@secagg/dashboard/parts/time-axis';
import { changeView, useView } from '@secagg/dashboard/view/current-view';
import { ModelSearch } from '@secagg/dashboard/view/model-search.tsx';
import { createNameFilter } from '@secagg/dashboard/view/name-filter';
import { clamp } from '@secagg/schema/internal/clamp';
import {
  CAP_NOTE,
  capsLatency,
  findEntry,
  LIMITED_NOTE,
  LOWER_BOUND_NOTE,
  RANGE_NOTE,
} from '@secagg/schema/internal/layout/displayed-values';
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { type JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';

/** Maximum number of lines, limited by the distinguishable colours in the style sheet. */
const MAX_LINES = 6;

interface Props {
  readonly path: string | undefined;
  /** The latest finished round. The trends are fetched again when it changes. */
  readonly latest: number | undefined;
  readonly signal: PublishedSignal | undefined;
}

export function TrendsPanel({ path, latest, signal }: Props) {
  const [measure, setMeasure] = useState<TrendMeasure>('success_rate');
  const [chosen, setChosen] = useState<string>();
  const getPath = (name: TrendMeasure): string | undefined =>
    path && latest !== undefined ? `${path}/trends?measure=${name}` : undefined;
  // Only the trends of success count all requests. Those of quality count scores, and those of latency count successes.
  const successes = usePolled<Trends>(getPath('success_rate'), UNTIL_CHANGED, latest);
  const others = usePolled<Trends>(measure === 'success_rate' ? undefined : getPath(measure), UNTIL_CHANGED, latest);
  const trends = measure === 'success_rate' ? successes : others;
  const view = useView();
  const traffic = useMemo(
    () => (trends.data ? countTraffic(trends.data.keys, successes.data?.requests, signal) : []),
    [trends.data, successes.data, signal],
  );
  const isSelected = createNameFilter(view.models);
  const matching = traffic.filter(({ model }) => isSelected(model));
  const tasks = listBusiestTasks(traffic);
  const task = [view.task, chosen, ...listBusiestTasks(matching), ...tasks].find((name) =>
    tasks.some((known) => known === name),
  );
  const models = matching.filter((pair) => pair.task === task).map(({ model }) => model);
  const isOfSuccesses = trends.data?.latency_of === 'successes';
  const labels = isOfSuccesses ? { ...MEASURE_LABELS, avg_latency: 'Latency of successes' } : MEASURE_LABELS;
  return (
    <Panel
      id="trends"
      title="Trends"
      aside={
        latest === undefined ? undefined : (
          <>
            <ModelSearch name="Models of the trends" models={traffic.map(({ model }) => model)} />
            <Select name="Metric" value={measure} options={labels} onChange={setMeasure} />
            {tasks.length > 1 ? (
              <Select
                name="Task"
                value={task}
                options={Object.fromEntries(tasks.map((entry) => [entry, entry]))}
                onChange={view.task === undefined ? setChosen : (name) => changeView({ task: name })}
              />
            ) : null}
          </>
        )
      }
    >
      {latest === undefined ? (
        <Empty title="No trends yet">Trends appear after the first round is published.</Empty>
      ) : (
        <Loaded from={trends}>{(known) => <Lines trends={known} task={task} models={models} signal={signal} />}</Loaded>
      )}
    </Panel>
  );
}

interface PairTraffic {
  readonly model: string;
  readonly task: string;
  readonly requests: number;
}

/** Returns the busiest pair first. The trends of robust rounds have no counts, so the latest result supplies them. */
function countTraffic(keys: Trends['keys'], requests: Trends['requests'], signal: Props['signal']): PairTraffic[] {
  const count = (key: string): number =>
    requests?.[key]?.reduce<number>((sum, part) => sum + (part ?? 0), 0) ||
    ((signal && findEntry(signal, key))?.total_samples ?? 0);
  return Object.keys(keys)
    .map((key) => ({ ...splitKey(key), requests: count(key) }))
    .sort((a, b) => b.requests - a.requests);
}

function listBusiestTasks(pairs: readonly PairTraffic[]): string[] {
  const totals = new Map<string, number>();
  for (const { task, requests } of pairs) totals.set(task, (totals.get(task) ?? 0) + requests);
  return [...totals].sort(([, a], [, b]) => b - a).map(([task]) => task);
}

interface LinesProps extends Pick<Props, 'signal'> {
  readonly trends: Trends;
  readonly task: string | undefined;
  /** The task's models that match the filter, with the busiest first. */
  readonly models: readonly string[];
}

function Lines({ trends, task, models, signal }: LinesProps): JSX.Element {
  const { measure, rounds } = trends;
  const found = listSeries(trends).filter((pair) => pair.task === task);
  const points = found.flatMap(({ series }) => series);
  const { limit, max } = getBounds(measure, points);
  const busiest = models.slice(0, MAX_LINES);
  const lines = found
    .filter(({ model }) => busiest.includes(model))
    .flatMap(({ model, series }) => {
      const key = `${model}:${task}`;
      let last = series.findLast((point) => point !== null);
      if (last && !isRate(measure)) {
        const latest = (signal && readEstimate(signal, key, measure)) ?? qualifyMean(last, signal, key, measure);
        // The legend also stands for the earlier points of the line.
        last = { ...latest, isLimited: latest.isLimited ?? last.isLimited };
      }
      const shown = series.map((at) => (at && (at.range ?? isKnown(at, limit)) ? at : null));
      const readEdge = (sign: number): (number | null)[] =>
        shown.map((at) => at && clamp(at.value + 2 * sign * at.error, 0, max));
      // A range has a band, but no line.
      const values = shown.map((at) => (at && !at.range ? at.value : null));
      return last ? [{ model, last, values, band: { lows: readEdge(-1), highs: readEdge(1) } }] : [];
    });
  if (found.length === 0) return <Empty title="No data">No round has published this metric.</Empty>;
  if (lines.length === 0) return <Empty title="No data">No model of this task matches the filter.</Empty>;
  // Assign colours by name so that a model keeps its colour when the ranking changes.
  const coloured = lines.sort((a, b) => (a.model < b.model ? -1 : 1)).map((entry, i) => ({ ...entry, colour: i + 1 }));
  const [first, lastRound] = [rounds[0], rounds[rounds.length - 1]];
  return (
    <>
      <Chart
        label={`${MEASURE_LABELS[measure]} by model for ${task}, from round ${first.round} to ${lastRound.round}`}
        positions={rounds.map(({ at }) => Date.parse(at) / 1000)}
        lines={coloured}
        max={max}
        xSteps={TIME_STEPS}
        xText={formatTick}
        yText={formatNumber}
      />
      <ul class="legend">
        {coloured.map(({ model, colour, last }) => (
          <li key={model} class={`series-${colour}`}>
            {model} <span>{formatEstimate(last, limit, max)}</span>
          </li>
        ))}
      </ul>
      {coloured.some(({ last }) => last.atLeast !== undefined) ? (
        <p class="note">{LOWER_BOUND_NOTE} The lines and bands also omit those requests.</p>
      ) : null}
      {measure === 'avg_latency' && signal && capsLatency(signal) ? (
        <p class="note">
          {CAP_NOTE} {coloured.some(({ last }) => last.isLimited) ? LIMITED_NOTE : ''}
        </p>
      ) : null}
      {found.some(({ model, series }) => busiest.includes(model) && series.some((at) => at?.range)) ? (
        <p class="note">A band without a line is a range. {RANGE_NOTE}</p>
      ) : null}
      {busiest.some((model) => trends.carried_from?.[`${model}:${task}`]) ? (
        <p class="note">A level part of a line is one value for rounds that had too little data on their own.</p>
      ) : null}
      {models.length > MAX_LINES ? (
        <p class="note">
          The chart shows the {MAX_LINES} busiest of {models.length} models. Use the filter to choose others.
        </p>
      ) : null}
    </>
  );
}
