/**
 * Estimates how many tokens each model writes for each task, from the router's own requests. A pair with few requests
 * borrows from the others: its length is the task's typical length times the model's verbosity.
 */
import { type Summary } from './evidence';

export interface PairOutput extends Pick<Summary, 'count' | 'sum'> {
  readonly model: string;
  readonly task: string;
}

/** The weight of the prediction from other pairs, in requests. */
const PREDICTION_WEIGHT = 3;
/** Pulls a model's verbosity towards 1, with the weight of this many well-measured tasks. */
const VERBOSITY_SHRINKAGE = 0.2;
const ITERATIONS = 5;

/** Returns the expected number of output tokens for each pair, or undefined if no request reported any. */
export function estimateOutputLengths(pairs: readonly PairOutput[]): number[] | undefined {
  const measured = pairs
    .filter(({ count }) => count > 1e-9)
    .map((pair) => ({
      ...pair,
      log: Math.log(Math.max(1, pair.sum / pair.count)),
      weight: pair.count / (pair.count + PREDICTION_WEIGHT),
    }));
  if (measured.length === 0) return undefined;

  const fit = (
    by: 'model' | 'task',
    other: 'model' | 'task',
    known: ReadonlyMap<string, number>,
    shrinkage: number,
  ) => {
    const totals = new Map<string, { sum: number; weight: number }>();
    for (const pair of measured) {
      const total = totals.get(pair[by]) ?? { sum: 0, weight: shrinkage };
      total.sum += pair.weight * (pair.log - (known.get(pair[other]) ?? 0));
      total.weight += pair.weight;
      totals.set(pair[by], total);
    }
    return new Map([...totals].map(([name, { sum, weight }]) => [name, sum / weight]));
  };
  let [byTask, byModel] = [new Map<string, number>(), new Map<string, number>()];
  for (let i = 0; i < ITERATIONS; i++) {
    byTask = fit('task', 'model', byModel, 0);
    byModel = fit('model', 'task', byTask, VERBOSITY_SHRINKAGE);
  }
  const anyTask = [...byTask.values()].reduce((sum, log) => sum + log, 0) / byTask.size;
  return pairs.map(({ model, task, count, sum }) => {
    const predicted = Math.exp((byTask.get(task) ?? anyTask) + (byModel.get(model) ?? 0));
    return (Math.max(0, sum) + PREDICTION_WEIGHT * predicted) / (Math.max(0, count) + PREDICTION_WEIGHT);
  });
}
