/**
 * Estimates how many tokens each model writes for each task, from the router's own requests.
 *
 * Routing sends long prompts to expensive models, and long prompts have long answers. The plain mean of such a model's
 * answers would overstate its cost, so it would never receive the short prompts that correct the estimate. Lengths are
 * therefore estimated for each size class of prompt, and averaged with the task's mix of sizes.
 */
import { type Summary } from './evidence';

export interface PairOutput {
  readonly model: string;
  readonly task: string;
  /** The answers' total length in tokens, by the size class of the prompt. */
  readonly bySize: ReadonlyMap<string, Pick<Summary, 'count' | 'sum'>>;
}

/** The answers of one model to one kind of prompt. A kind is a task and a size class. */
interface Cell {
  readonly model: string;
  readonly kind: string;
  readonly logLength: number;
  readonly weight: number;
}

/** The weight of the prediction from other cells, in requests. */
const PREDICTION_WEIGHT = 3;
/** Pulls a model's verbosity towards 1, with the weight of this many well-measured cells. */
const VERBOSITY_SHRINKAGE = 0.2;
const ITERATIONS = 5;

const getKind = (task: string, size: string): string => `${size}:${task}`;

/** Returns the expected number of output tokens for each pair, or undefined if no request reported any. */
export function estimateOutputLengths(pairs: readonly PairOutput[]): number[] | undefined {
  const cells: Cell[] = [];
  const requestsByTask = new Map<string, Map<string, number>>();
  for (const { model, task, bySize } of pairs)
    for (const [size, { count, sum }] of bySize) {
      if (!(count > 1e-9)) continue;
      const logLength = Math.log(Math.max(1, sum / count));
      const weight = count / (count + PREDICTION_WEIGHT);
      cells.push({ model, kind: getKind(task, size), logLength, weight });
      const requests = requestsByTask.get(task) ?? new Map<string, number>();
      requestsByTask.set(task, requests.set(size, (requests.get(size) ?? 0) + count));
    }
  if (cells.length === 0) return undefined;

  // A cell with few requests borrows from the others: its length is the kind's typical length times the model's verbosity.
  let byKind = new Map<string, number>();
  let byModel = new Map<string, number>();
  for (let i = 0; i < ITERATIONS; i++) {
    byKind = fitEffects(cells, 'kind', byModel, 0);
    byModel = fitEffects(cells, 'model', byKind, VERBOSITY_SHRINKAGE);
  }
  const anyKind = [...byKind.values()].reduce((sum, log) => sum + log, 0) / byKind.size;
  return pairs.map(({ model, task, bySize }) => {
    const verbosity = byModel.get(model) ?? 0;
    let tokens = 0;
    let total = 0;
    for (const [size, requests] of requestsByTask.get(task) ?? []) {
      const predicted = Math.exp((byKind.get(getKind(task, size)) as number) + verbosity);
      const { count = 0, sum = 0 } = bySize.get(size) ?? {};
      tokens +=
        (requests * (Math.max(0, sum) + PREDICTION_WEIGHT * predicted)) / (Math.max(0, count) + PREDICTION_WEIGHT);
      total += requests;
    }
    return total > 0 ? tokens / total : Math.exp(anyKind + verbosity);
  });
}

/** Fits the logarithmic effects of the models or of the kinds, given the effects of the other. */
function fitEffects(
  cells: readonly Cell[],
  by: 'model' | 'kind',
  known: ReadonlyMap<string, number>,
  shrinkage: number,
): Map<string, number> {
  const other = by === 'model' ? 'kind' : 'model';
  const totals = new Map<string, { sum: number; weight: number }>();
  for (const cell of cells) {
    const total = totals.get(cell[by]) ?? { sum: 0, weight: shrinkage };
    total.sum += cell.weight * (cell.logLength - (known.get(cell[other]) ?? 0));
    total.weight += cell.weight;
    totals.set(cell[by], total);
  }
  return new Map([...totals].map(([name, { sum, weight }]) => [name, sum / weight]));
}
