/** A table of one measure by model and task. Each cell shows its value, so colour is never the only cue. */
import { type TrendMeasure } from '@secagg/coordinator-api/coordinator/replies';
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import {
  CAP_NOTE,
  capsLatency,
  LIMITED_NOTE,
  LOWER_BOUND_NOTE,
  RANGE_NOTE,
} from '@secagg/schema/internal/layout/displayed-values';
import { QUANTITY_BY_NAME } from '@secagg/schema/internal/signal/quantities';
import { type Estimate, formatCount, formatEstimate, isKnown } from './format';
import { getBounds, isRate, listEncryptedPairs, MEASURE_LABELS } from './measures';
import { Empty } from './panel';

export interface HeatCell {
  readonly model: string;
  readonly task: string;
  readonly estimate: Estimate;
  /** Whether the gateway's own estimate has replaced one that includes the fleet. */
  readonly isOwn?: boolean;
}

/** The number of shades in the style sheet. */
const SHADES = 5;
const MAX_MODELS = 40;
const MAX_TASKS = 24;

const listNames = (names: readonly string[]): string[] => [...new Set(names)].sort((a, b) => a.localeCompare(b));

interface Props {
  readonly measure: TrendMeasure;
  /** Only the model–task pairs that have data. */
  readonly cells: readonly HeatCell[];
  /** The result that shows which of the other pairs remained encrypted. */
  readonly result: PublishedSignal | undefined;
}

export function HeatMap({ measure, cells, result }: Props) {
  if (cells.length === 0)
    return measure === 'quality_score' ? (
      <Empty title="No quality estimates yet">They appear once gateways have scored enough answers.</Empty>
    ) : (
      <Empty title="No estimates by task yet">They appear once a model has enough requests for a single task.</Empty>
    );
  const [models, tasks] = [listNames(cells.map(({ model }) => model)), listNames(cells.map(({ task }) => task))];
  const byPair = new Map(cells.map(({ model, task, estimate }) => [`${model}:${task}`, estimate]));
  const ownPairs = new Set(cells.filter(({ isOwn }) => isOwn).map(({ model, task }) => `${model}:${task}`));
  const closedPairs = new Set(result && listEncryptedPairs(result, measure));
  const describeGap = (key: string): string => (closedPairs.has(key) ? 'not decrypted' : 'no data');
  const { limit, max } = getBounds(measure, [...byPair.values()]);
  // A shade must also hold for the plain mean, and for the whole of a range.
  const isComparable = (estimate: Estimate): boolean =>
    isKnown(estimate, limit) && estimate.atLeast === undefined && !estimate.isLimited && !estimate.range;
  const known = cells.filter(({ estimate }) => isComparable(estimate));
  const shaders = new Map(tasks.slice(0, MAX_TASKS).map((task) => [task, createShader(known, task, measure)]));
  return (
    <>
      <div class="heat-map" tabIndex={0} role="group" aria-labelledby="estimates-title">
        <table>
          <thead>
            <tr>
              <th scope="col">{MEASURE_LABELS[measure]}</th>
              {[...shaders.keys()].map((task) => (
                <th key={task} scope="col">
                  {task}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {models.slice(0, MAX_MODELS).map((model) => (
              <tr key={model}>
                <th scope="row">{model}</th>
                {[...shaders].map(([task, getShade]) => {
                  const estimate = byPair.get(`${model}:${task}`);
                  return (
                    <td key={task} class={estimate && isComparable(estimate) ? getShade(estimate) : 'unknown'}>
                      {estimate ? formatEstimate(estimate, limit, max) : describeGap(`${model}:${task}`)}
                      {ownPairs.has(`${model}:${task}`) ? ' (yours)' : ''}
                    </td>
                  );
                })}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <p class="note">
        Within each task, a stronger colour is better. Margins are 95% intervals.
        {ownPairs.size > 0 ? ' "Yours" indicates a value from only your requests, which contradict the fleet\'s.' : ''}
        {QUANTITY_BY_NAME[measure].note ? ` ${QUANTITY_BY_NAME[measure].note}` : ''}
        {cells.some(({ estimate }) => estimate.atLeast !== undefined) ? ` ${LOWER_BOUND_NOTE}` : ''}
        {measure === 'avg_latency' && result && capsLatency(result) ? ` ${CAP_NOTE}` : ''}
        {cells.some(({ estimate }) => estimate.isLimited) ? ` ${LIMITED_NOTE}` : ''}
        {cells.some(({ estimate }) => estimate.range) ? ` ${RANGE_NOTE}` : ''}
        {models.length > MAX_MODELS || tasks.length > MAX_TASKS
          ? ` The table shows at most ${MAX_MODELS} of ${formatCount(models.length)} models ` +
            `and ${MAX_TASKS} of ${formatCount(tasks.length)} tasks.`
          : ''}
      </p>
    </>
  );
}

/** Shades the cells of one task. Differences that are small compared with the errors get similar shades. */
function createShader(cells: readonly HeatCell[], task: string, measure: TrendMeasure): (cell: Estimate) => string {
  const column = cells.filter((cell) => cell.task === task).map(({ estimate }) => estimate);
  const values = column.map(({ value }) => value);
  const [lowest, highest] = [Math.min(...values), Math.max(...values)];
  const meanError = column.reduce((sum, { error }) => sum + error, 0) / column.length;
  const range = Math.max(highest - lowest, 8 * meanError, Number.MIN_VALUE);
  const direction = isRate(measure) ? 1 : -1;
  return ({ value }) => {
    const position = 0.5 + (direction * (value - (lowest + highest) / 2)) / range;
    return `shade-${Math.round((SHADES - 1) * position)}`;
  };
}
