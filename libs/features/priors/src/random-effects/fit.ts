/**
 * Fits the random-effects model for given standard deviations. `model.ts` defines the symbols.
 *
 * A direct solution would invert a matrix with one row per pair. Instead, the effects are integrated out one kind at a
 * time. The pair and task effects have closed forms, which leaves a linear system with one row per model.
 */
import { factorise, solveFactorised } from './cholesky';
import { COMMON_VARIANCE, type EffectDeviations, type Observations, type TaskRange } from './model';

/** Given the model effects, a task's effect is b_t ~ N((S_t - Σ w_i a_m(i)) / P_t, 1 / P_t). Sums cover its pairs. */
interface TaskTotals {
  /** P_t = 1 / σb² + Σ w_i */
  readonly precision: number;
  /** S_t = Σ w_i y_i */
  readonly weightedSum: number;
}

/** The log-likelihood of the model effects alone, which is `constant + r'a - a'Ma / 2`. It does not depend on σa. */
interface ModelLikelihood {
  /** σc² */
  readonly pairVariance: number;
  /** w_i, the precision of y_i as an estimate of a_m(i) + b_t(i). */
  readonly weights: Float64Array;
  readonly taskTotals: readonly TaskTotals[];
  /** M, stored by rows. */
  readonly matrix: Float64Array;
  /** r */
  readonly rightSide: Float64Array;
  readonly constant: number;
}

/** The fit for one choice of σa, σb and σc. The posterior of the model effects is a ~ N(â, Q⁻¹). */
export interface Fit {
  readonly likelihood: ModelLikelihood;
  /** σa² */
  readonly modelVariance: number;
  /** â */
  readonly modelEffects: Float64Array;
  /** The Cholesky factor of Q. */
  readonly precisionFactor: Float64Array;
  /** The prior weight of this choice of standard deviations. It is not normalised. */
  readonly priorWeight: number;
  /** The logarithm of the marginal likelihood times `priorWeight`. */
  readonly logPosteriorWeight: number;
}

/** Fits the model once for every combination of the standard deviations. */
export function fitAll(observations: Observations, deviations: EffectDeviations): Fit[] {
  const fits: Fit[] = [];
  for (const task of deviations.task) {
    for (const pair of deviations.pair) {
      const likelihood = integratePairsAndTasks(observations, task * task, pair * pair);
      for (const model of deviations.model) fits.push(fitModelEffects(likelihood, model * model));
    }
  }
  return fits;
}

/**
 * Integrates out the pair effects, which adds σc² to the variance of each y_i, and then the task effects:
 *
 *     w_i         = p_i / (1 + p_i σc²)
 *     -2 constant = Σ_i (log(1 + p_i σc²) + w_i y_i²) + Σ_t (log(P_t σb²) - S_t² / P_t)
 */
function integratePairsAndTasks(
  observations: Observations,
  taskVariance: number,
  pairVariance: number,
): ModelLikelihood {
  const { modelCount, tasks } = observations.grid;
  const { value, precision } = observations.evidence;
  const weights = new Float64Array(precision.length);
  for (let i = 0; i < weights.length; i++) weights[i] = precision[i] / (1 + precision[i] * pairVariance);

  const system = {
    weights,
    matrix: new Float64Array(modelCount * modelCount),
    rightSide: new Float64Array(modelCount),
  };
  const taskTotals: TaskTotals[] = [];
  let deviance = 0;
  for (const task of tasks) {
    const pairs = listPairsWithEvidence(task, weights);
    const totals = { precision: 1 / taskVariance, weightedSum: 0 };
    for (const i of pairs) {
      const weightedValue = weights[i] * value[i];
      totals.precision += weights[i];
      totals.weightedSum += weightedValue;
      deviance += Math.log1p(precision[i] * pairVariance) + weightedValue * value[i];
    }
    deviance +=
      Math.log(totals.precision * taskVariance) - (totals.weightedSum * totals.weightedSum) / totals.precision;
    addTaskToSystem(system, observations, pairs, totals);
    taskTotals.push(totals);
  }
  return { ...system, pairVariance, taskTotals, constant: -0.5 * deviance };
}

function listPairsWithEvidence({ from, to }: TaskRange, weights: Float64Array): number[] {
  const pairs: number[] = [];
  for (let i = from; i < to; i++) if (weights[i] !== 0) pairs.push(i);
  return pairs;
}

/**
 * Adds one task's terms to M and r. For all pairs i and j of the task:
 *
 *     M[m(i), m(i)] += w_i
 *     M[m(i), m(j)] -= w_i w_j / P_t
 *     r[m(i)]       += w_i (y_i - S_t / P_t)
 */
function addTaskToSystem(
  { weights, matrix, rightSide }: Pick<ModelLikelihood, 'weights' | 'matrix' | 'rightSide'>,
  { grid, evidence }: Observations,
  pairs: readonly number[],
  totals: TaskTotals,
): void {
  const { modelCount, modelOf } = grid;
  const taskMean = totals.weightedSum / totals.precision;
  for (const i of pairs) {
    const row = modelOf[i] * modelCount;
    const shareOfTask = weights[i] / totals.precision;
    matrix[row + modelOf[i]] += weights[i];
    for (const j of pairs) matrix[row + modelOf[j]] -= shareOfTask * weights[j];
    rightSide[modelOf[i]] += weights[i] * (evidence.value[i] - taskMean);
  }
}

/**
 * Combines the likelihood with the prior of the n model effects, whose covariance is K = σa² I + σ0² 11'. With
 * τ = 1 / σa², the Sherman–Morrison formula and the matrix determinant lemma give:
 *
 *     K⁻¹      = τ I - τ² σ0² / (1 + n τ σ0²) 11'
 *     log|K⁻¹| = n log τ - log(1 + n τ σ0²)
 *
 * The posterior and the marginal likelihood L are then:
 *
 *     Q     = M + K⁻¹
 *     â     = Q⁻¹ r
 *     log L = constant + (r'â - log|Q| + log|K⁻¹|) / 2
 */
function fitModelEffects(likelihood: ModelLikelihood, modelVariance: number): Fit {
  const { matrix, rightSide } = likelihood;
  const n = rightSide.length;
  const tau = 1 / modelVariance;
  const denominator = 1 + n * tau * COMMON_VARIANCE;
  const commonTerm = (tau * tau * COMMON_VARIANCE) / denominator;
  const logPriorDeterminant = n * Math.log(tau) - Math.log(denominator);

  // This array contains Q until `factorise` overwrites it.
  const precisionFactor = matrix.slice();
  for (let entry = 0; entry < precisionFactor.length; entry++) precisionFactor[entry] -= commonTerm;
  for (let m = 0; m < n; m++) precisionFactor[m * n + m] += tau;
  const logPosteriorDeterminant = factorise(precisionFactor, n);

  const modelEffects = rightSide.slice();
  solveFactorised(precisionFactor, modelEffects, n);

  let quadraticForm = 0;
  for (let m = 0; m < n; m++) quadraticForm += modelEffects[m] * rightSide[m];
  const logLikelihood = likelihood.constant + 0.5 * (quadraticForm - logPosteriorDeterminant + logPriorDeterminant);

  // The prior favours a large σc², because trusting other pairs too much is costlier than trusting them too little.
  const priorWeight = likelihood.pairVariance;
  const logPosteriorWeight = logLikelihood + Math.log(priorWeight);
  return { likelihood, modelVariance, modelEffects, precisionFactor, priorWeight, logPosteriorWeight };
}
