/**
 * Defines the Gaussian random-effects model with which each model–task pair borrows evidence from the other pairs.
 *
 * Pair i belongs to model m(i) and task t(i). Its true value x_i, such as a success rate minus the prior mean, is the
 * sum of three independent effects. The pair's own evidence is an estimate y_i with a known precision p_i:
 *
 *     x_i = a_m(i) + b_t(i) + c_i
 *     y_i ~ N(x_i, 1 / p_i)
 *
 *     a   ~ N(0, σa² I + σ0² 11')     the model effects, which share a common part
 *     b_t ~ N(0, σb²)                 the task effects
 *     c_i ~ N(0, σc²)                 the pair effects
 *
 * The other files in this directory use the same symbols. `fit.ts` fits the model for one choice of σa, σb and σc, and
 * `posterior.ts` derives the estimates from such a fit. The three standard deviations are unknown, so `average.ts`
 * averages the estimates over several choices. Callers need only this file and `average.ts`.
 */

/**
 * σ0², the variance of the effect that all models share. It is a fixed assumption that their common level lies within
 * about σ0 = 0.2 of the prior mean.
 */
export const COMMON_VARIANCE = 0.04;

/** The maximum number of models whose evidence is used, because the cost of a fit is cubic in this number. */
export const MAX_MODELS = 60;

/** The values of σa, σb and σc to try. */
export type EffectDeviations = Readonly<Record<'model' | 'task' | 'pair', readonly number[]>>;

/** The own evidence of every pair, in the order of the grid. */
export interface PairEvidence {
  /** y_i, relative to the prior mean. */
  readonly value: Float64Array;
  /** p_i, which is 0 for a pair without evidence. */
  readonly precision: Float64Array;
}

/** The pairs of one task, which have the indices from `from` up to, but not including, `to`. */
export interface TaskRange {
  readonly from: number;
  readonly to: number;
}

/** Assigns each pair to its model and its task. */
export interface Grid {
  readonly modelCount: number;
  /** m(i), the index of each pair's model. */
  readonly modelOf: Int32Array;
  readonly tasks: readonly TaskRange[];
}

/** Everything that a fit reads, apart from the standard deviations. */
export interface Observations {
  readonly grid: Grid;
  readonly evidence: PairEvidence;
}

/**
 * Numbers the models in order of first appearance, and finds the range of each task.
 * @param pairs The pairs of each task must be adjacent.
 */
export function buildGrid(pairs: readonly { readonly model: string; readonly task: string }[]): Grid {
  const indexByModel = new Map<string, number>();
  const modelOf = new Int32Array(pairs.length);
  const tasks: { from: number; to: number }[] = [];
  pairs.forEach(({ model, task }, i) => {
    modelOf[i] = indexByModel.get(model) ?? indexByModel.size;
    indexByModel.set(model, modelOf[i]);
    const continuesTask = i > 0 && pairs[i - 1].task === task;
    if (continuesTask) tasks[tasks.length - 1].to = i + 1;
    else tasks.push({ from: i, to: i + 1 });
  });
  return { modelCount: indexByModel.size, modelOf, tasks };
}

/**
 * Bounds the size of a fit. Up to `MAX_MODELS` models with the most evidence keep an index of their own. All other
 * models share the last index, and their evidence is ignored.
 */
export function limitModels({ grid, evidence }: Observations): Observations {
  const retained = rankModelsByEvidence(grid, evidence).slice(0, MAX_MODELS);
  const sharedIndex = retained.length;
  const newIndexOf = new Int32Array(grid.modelCount).fill(sharedIndex);
  for (const [index, model] of retained.entries()) newIndexOf[model] = index;

  const modelCount = newIndexOf.reduce((highest, index) => Math.max(highest, index), 0) + 1;
  const modelOf = grid.modelOf.map((model) => newIndexOf[model]);
  // With fewer than `MAX_MODELS` retained models, those at the shared index have no evidence to remove.
  const precision = evidence.precision.map((own, i) => (modelOf[i] === MAX_MODELS ? 0 : own));
  return { grid: { modelCount, modelOf, tasks: grid.tasks }, evidence: { value: evidence.value, precision } };
}

/** Lists the models that have evidence, with the highest total precision first. */
function rankModelsByEvidence({ modelCount, modelOf }: Grid, { precision }: PairEvidence): number[] {
  const totals = new Float64Array(modelCount);
  for (let i = 0; i < precision.length; i++) totals[modelOf[i]] += precision[i];
  return [...totals.keys()].filter((model) => totals[model] > 0).sort((a, b) => totals[b] - totals[a] || a - b);
}
