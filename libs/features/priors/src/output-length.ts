/**
 * Estimates how many tokens each model writes for each task, from the router's own requests.
 *
 * Routing sends long prompts to expensive models, and long prompts have long answers. The plain mean of such a model's
 * answers would overstate its cost, so it would never receive the short prompts that correct the estimate. Lengths are
 * therefore estimated for each size class of prompt, and averaged with the task's mix of sizes.
 */
import { type Summary } from './evidence';
import { sum } from './helpers';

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

/** The additive model `log length = byKind[kind] + byModel[model]`. A model's effect is its verbosity. */
interface LengthModel {
  readonly byKind: ReadonlyMap<string, number>;
  readonly byModel: ReadonlyMap<string, number>;
  /** The mean effect of all kinds, which stands in for a task without requests. */
  readonly averageKind: number;
}

/** Returns the expected number of output tokens for each pair, or undefined if no request reported any. */
export function estimateOutputLengths(pairs: readonly PairOutput[]): number[] | undefined {
  const cells: Cell[] = [];
  const sizeMixByTask = new Map<string, Map<string, number>>();
  for (const { model, task, bySize } of pairs) {
    for (const [size, answers] of bySize) {
      if (!(answers.count > 1e-9)) continue;
      const logLength = Math.log(Math.max(1, answers.sum / answers.count));
      const weight = answers.count / (answers.count + PREDICTION_WEIGHT);
      cells.push({ model, kind: getKind(task, size), logLength, weight });
      const sizeMix = sizeMixByTask.get(task) ?? new Map<string, number>();
      sizeMix.set(size, (sizeMix.get(size) ?? 0) + answers.count);
      sizeMixByTask.set(task, sizeMix);
    }
  }
  if (cells.length === 0) return undefined;
  const lengthModel = fitLengthModel(cells);
  return pairs.map((pair) => averageOverSizes(pair, sizeMixByTask.get(pair.task), lengthModel));
}

/** Fits the two kinds of effect alternately, each by weighted least squares. */
function fitLengthModel(cells: readonly Cell[]): LengthModel {
  let byKind = new Map<string, number>();
  let byModel = new Map<string, number>();
  for (let i = 0; i < ITERATIONS; i++) {
    byKind = fitEffects(cells, 'kind', byModel, 0);
    byModel = fitEffects(cells, 'model', byKind, VERBOSITY_SHRINKAGE);
  }
  return { byKind, byModel, averageKind: sum([...byKind.values()]) / byKind.size };
}

/**
 * Averages a pair's lengths over the size classes. A class with few answers borrows from the other cells:
 *
 *     length = (observed tokens + PREDICTION_WEIGHT × predicted length) / (observed answers + PREDICTION_WEIGHT)
 *
 * @param sizeMix The task's requests in each size class, over all models.
 */
function averageOverSizes(
  { model, task, bySize }: PairOutput,
  sizeMix: ReadonlyMap<string, number> | undefined,
  { byKind, byModel, averageKind }: LengthModel,
): number {
  const verbosity = byModel.get(model) ?? 0;
  if (!sizeMix) return Math.exp(averageKind + verbosity);
  let totalTokens = 0;
  let totalRequests = 0;
  for (const [size, requests] of sizeMix) {
    const predicted = Math.exp((byKind.get(getKind(task, size)) as number) + verbosity);
    const observed = bySize.get(size);
    const tokens = Math.max(0, observed?.sum ?? 0) + PREDICTION_WEIGHT * predicted;
    const answers = Math.max(0, observed?.count ?? 0) + PREDICTION_WEIGHT;
    totalTokens += (requests * tokens) / answers;
    totalRequests += requests;
  }
  return totalTokens / totalRequests;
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
  return new Map([...totals].map(([name, total]) => [name, total.sum / total.weight]));
}
