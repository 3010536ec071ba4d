/**
 * Solves the Gaussian random-effects model used by `catalogue.ts`. A model–task pair's true value is the sum of a model
 * effect, a task effect and a pair effect. The task and pair effects are integrated out in closed form, which leaves
 * one models × models matrix for each combination of standard deviations.
 */
import { factorise, invertFactorised, solveFactorised } from './cholesky';

/** Each pair's own estimate, relative to the prior mean, and its precision. The precision is 0 without evidence. */
export interface Evidence {
  readonly value: Float64Array;
  readonly precision: Float64Array;
}

/** The pairs, sorted by task. Each task covers the index range [from, to). */
export interface Grid {
  readonly models: number;
  readonly modelOf: Int32Array;
  readonly tasks: readonly { readonly from: number; readonly to: number }[];
}

/** @param pairs sorted by task */
export function buildGrid(pairs: readonly { readonly model: string; readonly task: string }[]): Grid {
  const models = new Map<string, number>();
  const modelOf = new Int32Array(pairs.length);
  const tasks: { from: number; to: number }[] = [];
  pairs.forEach(({ model, task }, i) => {
    modelOf[i] = models.get(model) ?? models.size;
    models.set(model, modelOf[i]);
    if (i > 0 && pairs[i - 1].task === task) tasks[tasks.length - 1].to = i + 1;
    else tasks.push({ from: i, to: i + 1 });
  });
  return { models: models.size, modelOf, tasks };
}

/** Candidate standard deviations of the effects. Results are averaged over all combinations, weighted by likelihood. */
export type Spreads = Readonly<Record<'model' | 'task' | 'key', readonly number[]>>;
const SUCCESS_SPREADS: Spreads = { model: [0.05, 0.12, 0.25], task: [0.03, 0.12, 0.25], key: [0.1, 0.2, 0.3] };
/** Variance of the effect shared by all models. */
const COMMON_VARIANCE = 0.04;
/** Combinations with less than this share of the total weight are ignored. */
const MIN_SHARE = 0.01;
/**
 * The maximum number of models in the fit, whose cost is cubic in this number. The models with the most evidence are
 * used.
 */
export const MAX_MODELS = 60;

/**
 * The evidence, summarised for one choice of task variance and pair variance. It does not depend on the model variance.
 */
interface Reduced {
  readonly keyVariance: number;
  /** Each pair's precision, including the variance of its pair effect. */
  readonly precision: Float64Array;
  /** For each task, the precision of its effect and the precision-weighted sum of its pairs' estimates. */
  readonly terms: readonly { readonly precision: number; readonly sum: number }[];
  /** The precision matrix and right-hand side of the linear system for the model effects. */
  readonly matrix: Float64Array;
  readonly right: Float64Array;
  readonly logLikelihood: number;
}

/**
 * Returns each pair's mean and variance as predicted from all other pairs. Also returns, for each task, the correlation
 * between the errors of its models, which is at most 1.
 */
export function solve(whole: Grid, modelEvidence: Evidence, spreads = SUCCESS_SPREADS) {
  const { grid, evidence } = renumberModels(whole, modelEvidence);
  const combinations = fitCombinations(grid, evidence, spreads);
  const highest = Math.max(...combinations.map(({ logLikelihood }) => logLikelihood));
  const weights = combinations.map(({ logLikelihood }) => Math.exp(logLikelihood - highest));
  const minWeight = MIN_SHARE * weights.reduce((sum, weight) => sum + weight, 0);
  const total = weights.reduce((sum, weight) => sum + (weight < minWeight ? 0 : weight), 0);
  const keys = grid.modelOf.length;
  const found = { others: new Mixture(keys), all: new Mixture(keys), sums: new Mixture(grid.tasks.length) };
  combinations.forEach((combination, i) => {
    if (weights[i] >= minWeight) addTo(found, weights[i] / total, combination, grid, evidence);
  });
  const variance = found.all.variance;
  const ofSums = found.sums.variance;
  const correlation = grid.tasks.map(({ from, to }, task) => {
    // The variance of a sum exceeds the sum of the variances by the total covariance.
    const sumOfVariances = variance.subarray(from, to).reduce((sum, item) => sum + item, 0);
    return to - from < 2 ? 0 : (ofSums[task] - sumOfVariances) / (sumOfVariances * (to - from - 1));
  });
  return { mean: found.others.mean, variance: found.others.variance, correlation };
}

/**
 * Returns the logarithm of the marginal likelihood: the prior expectation of `exp(-precision * (value - x)^2 / 2)`,
 * multiplied over the pairs, where `x` is a pair's true value. It is 0 without evidence.
 * @param grid at most `MAX_MODELS` models
 */
export function computeLogEvidence(grid: Grid, evidence: Evidence, spreads: Spreads): number {
  const combinations = fitCombinations(grid, evidence, spreads);
  const highest = Math.max(...combinations.map(({ logLikelihood }) => logLikelihood));
  let likelihood = 0;
  let priorWeight = 0;
  for (const { logLikelihood, reduced } of combinations) {
    likelihood += Math.exp(logLikelihood - highest);
    priorWeight += reduced.keyVariance;
  }
  return highest + Math.log(likelihood / priorWeight);
}

const fitCombinations = (grid: Grid, evidence: Evidence, spreads: Spreads): ReturnType<typeof combine>[] =>
  spreads.task.flatMap((task) =>
    spreads.key.flatMap((key) => {
      const reduced = reduce(grid, evidence, task * task, key * key);
      return spreads.model.map((model) => combine(reduced, grid.models, model * model));
    }),
  );

/** Renumbers the models by amount of evidence. Those without evidence or beyond the limit share the last index. */
function renumberModels(grid: Grid, { value, precision }: Evidence): { grid: Grid; evidence: Evidence } {
  const modelEvidence = new Float64Array(grid.models);
  precision.forEach((item, key) => (modelEvidence[grid.modelOf[key]] += item));
  const informed = [...modelEvidence.keys()]
    .filter((model) => modelEvidence[model] > 0)
    .sort((a, b) => modelEvidence[b] - modelEvidence[a] || a - b);
  const numbers = new Int32Array(grid.models).fill(Math.min(informed.length, MAX_MODELS));
  informed.slice(0, MAX_MODELS).forEach((model, number) => (numbers[model] = number));
  const modelOf = grid.modelOf.map((model) => numbers[model]);
  const models = numbers.reduce((highest, number) => Math.max(highest, number), 0) + 1;
  const retainedPrecision = precision.map((item, key) => (modelOf[key] === MAX_MODELS ? 0 : item));
  return { grid: { ...grid, models, modelOf }, evidence: { value, precision: retainedPrecision } };
}

function reduce(
  { models, modelOf, tasks }: Grid,
  { value, precision: given }: Evidence,
  taskVariance: number,
  keyVariance: number,
): Reduced {
  const precision = new Float64Array(given.length);
  for (let key = 0; key < given.length; key++) precision[key] = given[key] / (1 + given[key] * keyVariance);
  const matrix = new Float64Array(models * models);
  const right = new Float64Array(models);
  let log = 0;
  const terms = tasks.map(({ from, to }) => {
    let all = 1 / taskVariance;
    let sum = 0;
    const informative: number[] = [];
    for (let key = from; key < to; key++) {
      if (precision[key] === 0) continue;
      informative.push(key);
      const pull = precision[key] * value[key];
      all += precision[key];
      sum += pull;
      log += Math.log1p(given[key] * keyVariance) + pull * value[key];
    }
    log += Math.log(all * taskVariance) - (sum * sum) / all;
    for (const key of informative) {
      const own = precision[key];
      const row = modelOf[key] * models;
      matrix[row + modelOf[key]] += own;
      right[modelOf[key]] += own * (value[key] - sum / all);
      const share = own / all;
      for (const other of informative) matrix[row + modelOf[other]] -= share * precision[other];
    }
    return { precision: all, sum };
  });
  return { keyVariance, precision, terms, matrix, right, logLikelihood: -0.5 * log };
}

function combine(reduced: Reduced, models: number, modelVariance: number) {
  // Add the inverse of the prior covariance, modelVariance * I + COMMON_VARIANCE * 11'.
  const own = 1 / modelVariance;
  const common = (own * own * COMMON_VARIANCE) / (1 + models * own * COMMON_VARIANCE);
  const factor = reduced.matrix.slice();
  for (let i = 0; i < factor.length; i++) factor[i] -= common;
  for (let i = 0; i < models; i++) factor[i * models + i] += own;
  const logDeterminant = factorise(factor, models);
  const means = reduced.right.slice();
  solveFactorised(factor, means, models);
  let explained = 0;
  for (let i = 0; i < models; i++) explained += means[i] * reduced.right[i];
  const before = models * Math.log(own) - Math.log(1 + models * own * COMMON_VARIANCE);
  // Weight by the pair variance, because trusting other pairs too much is costlier than trusting them too little.
  const logLikelihood =
    reduced.logLikelihood + 0.5 * (explained - logDeterminant + before) + Math.log(reduced.keyVariance);
  return { reduced, modelVariance, logLikelihood, means, factor };
}

/** Accumulates the means and variances of a weighted mixture. */
class Mixture {
  readonly mean: Float64Array;
  private readonly square: Float64Array;

  constructor(length: number) {
    [this.mean, this.square] = [new Float64Array(length), new Float64Array(length)];
  }

  add(at: number, share: number, mean: number, variance: number): void {
    this.mean[at] += share * mean;
    this.square[at] += share * (variance + mean * mean);
  }

  get variance(): Float64Array {
    return this.square.map((square, at) => square - this.mean[at] ** 2);
  }
}

/**
 * Computes the estimates for one combination of the effects' standard deviations, and adds them to the weighted
 * averages over all combinations.
 * @param found The averages to update: `others` estimates each pair from the other pairs, `all` estimates each pair
 * from all evidence, and `sums` estimates the sum over each task's pairs.
 */
function addTo(
  found: { readonly others: Mixture; readonly all: Mixture; readonly sums: Mixture },
  share: number,
  { reduced, modelVariance, means, factor }: ReturnType<typeof combine>,
  { models, modelOf, tasks }: Grid,
  { value, precision: given }: Evidence,
): void {
  const { precision, keyVariance, terms } = reduced;
  const covariance = invertFactorised(factor, models);
  // For each pair, the weight that the model and task effects retain after the pair's own evidence is included.
  const left = new Float64Array(given.length);
  for (let key = 0; key < given.length; key++) left[key] = 1 / (1 + given[key] * keyVariance);
  const ownLeft = new Float64Array(left.length);
  const shared = new Float64Array(left.length);
  const modelPrecision = new Float64Array(models);
  const modelLeft = new Float64Array(models);
  const lastTask = new Int32Array(models).fill(-1);
  tasks.forEach(({ from, to }, task) => {
    const { precision: all, sum: said } = terms[task];
    let allLeft = 0;
    let term = said;
    let squares = 0;
    for (let key = from; key < to; key++) {
      allLeft += left[key];
      term -= precision[key] * means[modelOf[key]];
    }
    for (let key = from; key < to; key++) ownLeft[key] = left[key] - (allLeft * precision[key]) / all;
    let ofSum = (allLeft * allLeft) / all;
    // Any number of keys can share the last model index. Summing by index first keeps the cost linear in the keys.
    const present: number[] = [];
    for (let key = from; key < to; key++) {
      const model = modelOf[key];
      if (lastTask[model] !== task) {
        lastTask[model] = task;
        modelPrecision[model] = modelLeft[model] = 0;
        present.push(model);
      }
      modelPrecision[model] += precision[key];
      modelLeft[model] += ownLeft[key];
    }
    for (let key = from; key < to; key++) {
      const row = modelOf[key] * models;
      let sum = 0;
      let sumLeft = 0;
      for (let i = 0; i < present.length; i++) {
        const other = present[i];
        sum += covariance[row + other] * modelPrecision[other];
        sumLeft += covariance[row + other] * modelLeft[other];
      }
      shared[key] = sum;
      squares += sum * precision[key];
      ofSum += sumLeft * ownLeft[key] + keyVariance * left[key];
    }
    let total = 0;
    let uninformed = 0;
    for (let key = from; key < to; key++) {
      const model = modelOf[key];
      const expected = means[model] + term / all;
      const variance = (1 + squares / all - 2 * shared[key]) / all + covariance[model * models + model];
      // Remove the pair's own evidence to get the leave-one-out prediction.
      const others = Math.max(1 / variance - precision[key], 1e-9);
      const predicted = (expected / variance - precision[key] * value[key]) / others;
      found.others.add(key, share, predicted, 1 / others + keyVariance);
      const full = left[key] * expected + (1 - left[key]) * value[key];
      found.all.add(key, share, full, left[key] * left[key] * variance + keyVariance * left[key]);
      total += full;
      // Models without evidence share one index but have independent effects, so count them for the correction below.
      if (given[key] === 0 && model === models - 1) uninformed += 1;
    }
    found.sums.add(task, share, total, ofSum - uninformed * (uninformed - 1) * modelVariance);
  });
}
