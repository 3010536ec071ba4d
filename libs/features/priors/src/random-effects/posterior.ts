/**
 * Derives the posterior means and variances from one fit. `model.ts` and `fit.ts` define the symbols.
 *
 * Everything follows from the posterior of u_i = a_m(i) + b_t(i), the part of a pair's value that it shares with other
 * pairs. A sum in a formula covers the pairs of one task, and C = Q⁻¹ is the posterior covariance of the model effects.
 */
import { invertFactorised } from './cholesky';
import { type Fit } from './fit';
import { type Grid, type Observations, type TaskRange } from './model';

/** Rounding can make a difference of precisions zero or negative. */
const MIN_PRECISION = 1e-9;

/** The means and variances of a list of quantities. */
export interface MomentArrays {
  readonly mean: number[];
  readonly variance: number[];
}

export interface Posterior {
  /** x_i, given the evidence of all other pairs. */
  readonly leaveOneOut: MomentArrays;
  /** x_i, given all evidence. */
  readonly pairs: MomentArrays;
  /** Σ x_i for each task, given all evidence. */
  readonly taskSums: MomentArrays;
}

interface FittedModel extends Observations {
  readonly fit: Fit;
  /** C, stored by rows. */
  readonly covariance: Float64Array;
  /** λ_i = 1 / (1 + p_i σc²), the weight of u_i in the estimate of x_i. The remaining weight is that of y_i. */
  readonly shrinkage: readonly number[];
}

/** Every fit needs several short arrays, and a plain array is much cheaper to allocate than a typed array. */
export const createZeros = (length: number): number[] => new Array<number>(length).fill(0);

const createMomentArrays = (length: number): MomentArrays => ({
  mean: createZeros(length),
  variance: createZeros(length),
});

export function computePosterior({ grid, evidence }: Observations, fit: Fit): Posterior {
  const { pairVariance } = fit.likelihood;
  const covariance = invertFactorised(fit.precisionFactor, grid.modelCount);
  const shrinkage = createZeros(evidence.precision.length);
  for (let i = 0; i < shrinkage.length; i++) shrinkage[i] = 1 / (1 + evidence.precision[i] * pairVariance);
  const fitted: FittedModel = { grid, evidence, fit, covariance, shrinkage };
  const shared = estimateSharedParts(fitted);
  const pairs = estimatePairs(fitted, shared);
  return { leaveOneOut: predictLeavingOneOut(fitted, shared), pairs, taskSums: estimateTaskSums(fitted, pairs) };
}

/**
 * Returns the posterior of each u_i. With g_i = Cov(a_m(i), Σ w_j a_m(j)):
 *
 *     E[u_i]   = â_m(i) + (S_t - Σ w_j â_m(j)) / P_t
 *     Var[u_i] = (1 + Σ w_j g_j / P_t - 2 g_i) / P_t + C[m(i), m(i)]
 */
function estimateSharedParts({ grid, fit, covariance }: FittedModel): MomentArrays {
  const { modelCount, modelOf, tasks } = grid;
  const { weights, taskTotals } = fit.likelihood;
  const g = computeCovariancesWithSum(grid, covariance, weights);
  const shared = createMomentArrays(modelOf.length);
  tasks.forEach(({ from, to }, task) => {
    const { precision, weightedSum } = taskTotals[task];
    let residualSum = weightedSum;
    let residualVariance = 0;
    for (let j = from; j < to; j++) {
      residualSum -= weights[j] * fit.modelEffects[modelOf[j]];
      residualVariance += g[j] * weights[j];
    }
    for (let i = from; i < to; i++) {
      const model = modelOf[i];
      const modelVariance = covariance[model * modelCount + model];
      shared.mean[i] = fit.modelEffects[model] + residualSum / precision;
      shared.variance[i] = (1 + residualVariance / precision - 2 * g[i]) / precision + modelVariance;
    }
  });
  return shared;
}

/**
 * Predicts each x_i without y_i. Dividing the posterior of u_i by the likelihood of y_i removes the pair's own evidence
 * without another fit. The other pairs reveal nothing about c_i, so its whole variance is added:
 *
 *     precision = 1 / Var[u_i] - w_i
 *     mean      = (E[u_i] / Var[u_i] - w_i y_i) / precision
 *     variance  = 1 / precision + σc²
 */
function predictLeavingOneOut({ evidence, fit }: FittedModel, shared: MomentArrays): MomentArrays {
  const { weights, pairVariance } = fit.likelihood;
  const predicted = createMomentArrays(weights.length);
  for (let i = 0; i < weights.length; i++) {
    const precision = Math.max(1 / shared.variance[i] - weights[i], MIN_PRECISION);
    predicted.mean[i] = (shared.mean[i] / shared.variance[i] - weights[i] * evidence.value[i]) / precision;
    predicted.variance[i] = 1 / precision + pairVariance;
  }
  return predicted;
}

/**
 * Returns the posterior of each x_i:
 *
 *     E[x_i]   = λ_i E[u_i] + (1 - λ_i) y_i
 *     Var[x_i] = λ_i² Var[u_i] + σc² λ_i
 */
function estimatePairs({ evidence, fit, shrinkage }: FittedModel, shared: MomentArrays): MomentArrays {
  const { pairVariance } = fit.likelihood;
  const pairs = createMomentArrays(shrinkage.length);
  for (let i = 0; i < shrinkage.length; i++) {
    const lambda = shrinkage[i];
    pairs.mean[i] = lambda * shared.mean[i] + (1 - lambda) * evidence.value[i];
    pairs.variance[i] = lambda * lambda * shared.variance[i] + pairVariance * lambda;
  }
  return pairs;
}

/**
 * Returns the posterior of each task's Σ x_i. With Λ = Σ λ_i, the effect a_m(i) enters that sum directly and through
 * b_t, with the total coefficient h_i = λ_i - Λ w_i / P_t:
 *
 *     Var[Σ x_i] = Λ² / P_t + Σ (h_i Cov(a_m(i), Σ h_j a_m(j)) + σc² λ_i) - k (k - 1) σa²
 *
 * The last term is a correction for the k models that share an index (see `limitModels`). The fit gives them a single
 * effect, although their effects are independent.
 */
function estimateTaskSums(fitted: FittedModel, pairs: MomentArrays): MomentArrays {
  const { grid, fit, covariance, shrinkage } = fitted;
  const { weights, taskTotals, pairVariance } = fit.likelihood;
  const totalShrinkages = grid.tasks.map((range) => sumOverTask(shrinkage, range));
  const h = createZeros(shrinkage.length);
  grid.tasks.forEach(({ from, to }, task) => {
    const { precision } = taskTotals[task];
    for (let i = from; i < to; i++) h[i] = shrinkage[i] - (totalShrinkages[task] * weights[i]) / precision;
  });
  const covariances = computeCovariancesWithSum(grid, covariance, h);

  const sums = createMomentArrays(grid.tasks.length);
  grid.tasks.forEach((range, task) => {
    let variance = (totalShrinkages[task] * totalShrinkages[task]) / taskTotals[task].precision;
    for (let i = range.from; i < range.to; i++) variance += covariances[i] * h[i] + pairVariance * shrinkage[i];
    const k = countModelsAtSharedIndex(fitted, range);
    sums.mean[task] = sumOverTask(pairs.mean, range);
    sums.variance[task] = variance - k * (k - 1) * fit.modelVariance;
  });
  return sums;
}

export function sumOverTask(values: readonly number[], { from, to }: TaskRange): number {
  let sum = 0;
  for (let i = from; i < to; i++) sum += values[i];
  return sum;
}

/** If no models share the last index, the result is at most 1, for which the correction is 0. */
function countModelsAtSharedIndex({ grid, evidence }: Observations, { from, to }: TaskRange): number {
  let count = 0;
  for (let i = from; i < to; i++) {
    if (evidence.precision[i] === 0 && grid.modelOf[i] === grid.modelCount - 1) count += 1;
  }
  return count;
}

/**
 * Returns, for each pair i, Cov(a_m(i), Σ coefficients_j a_m(j)) = Σ C[m(i), m(j)] coefficients_j.
 *
 * Any number of a task's pairs can share the last model index. The coefficients are therefore summed by index first,
 * which keeps the cost linear in the number of pairs.
 */
function computeCovariancesWithSum(grid: Grid, covariance: Float64Array, coefficients: ArrayLike<number>): number[] {
  const { modelCount, modelOf, tasks } = grid;
  const covariances = createZeros(coefficients.length);
  const coefficientOfModel = createZeros(modelCount);
  const latestTaskOfModel = new Array<number>(modelCount).fill(-1);
  tasks.forEach(({ from, to }, task) => {
    const modelsOfTask: number[] = [];
    for (let j = from; j < to; j++) {
      const model = modelOf[j];
      if (latestTaskOfModel[model] !== task) {
        latestTaskOfModel[model] = task;
        coefficientOfModel[model] = 0;
        modelsOfTask.push(model);
      }
      coefficientOfModel[model] += coefficients[j];
    }
    for (let i = from; i < to; i++) {
      const row = modelOf[i] * modelCount;
      let sum = 0;
      for (const model of modelsOfTask) sum += covariance[row + model] * coefficientOfModel[model];
      covariances[i] = sum;
    }
  });
  return covariances;
}
