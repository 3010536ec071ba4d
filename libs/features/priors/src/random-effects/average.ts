/**
 * Averages the random-effects model over its unknown standard deviations (Bayesian model averaging). Each combination
 * of σa, σb and σc counts in proportion to its prior weight times its marginal likelihood. `model.ts` defines the
 * model.
 */
import { sum } from '../helpers';
import { type Fit, fitAll } from './fit';
import { type EffectDeviations, type Grid, limitModels, type PairEvidence, type TaskRange } from './model';
import { computePosterior, createZeros, type MomentArrays, sumOverTask } from './posterior';

/**
 * A fit with less than this share of the total weight is skipped, which saves inverting its matrix. There must be fewer
 * than 100 combinations of standard deviations, because otherwise every fit could be skipped.
 */
const MIN_WEIGHT_SHARE = 0.01;

/** The mean and variance of each pair's true value, given the evidence of all other pairs. */
export interface Predictions extends MomentArrays {
  /**
   * For each task, how strongly the errors of its pairs are correlated, given all evidence. It is at most 1, and can be
   * negative.
   */
  readonly correlation: readonly number[];
}

/**
 * Predicts each pair from all other pairs, so that the caller can use the prediction as the prior for the pair's own
 * evidence. Each fit's prediction excludes that evidence. The weights of the fits use all evidence, so a pair still
 * influences its own prediction through them.
 */
export function predictPairs(grid: Grid, evidence: PairEvidence, deviations: EffectDeviations): Predictions {
  const observations = limitModels({ grid, evidence });
  const leaveOneOut = new Mixture(grid.modelOf.length);
  const pairs = new Mixture(grid.modelOf.length);
  const taskSums = new Mixture(grid.tasks.length);
  for (const { fit, share } of selectFits(fitAll(observations, deviations))) {
    const posterior = computePosterior(observations, fit);
    leaveOneOut.add(share, posterior.leaveOneOut);
    pairs.add(share, posterior.pairs);
    taskSums.add(share, posterior.taskSums);
  }

  const pairVariances = pairs.computeVariance();
  const sumVariances = taskSums.computeVariance();
  const correlation = grid.tasks.map((range, task) => computeCorrelation(range, pairVariances, sumVariances[task]));
  return { mean: leaveOneOut.mean, variance: leaveOneOut.computeVariance(), correlation };
}

/**
 * Returns the logarithm of the marginal likelihood, averaged over the standard deviations. It omits the normalising
 * constants of the y_i, so it is the logarithm of the prior expectation of Π exp(-p_i (y_i - x_i)² / 2), and is 0
 * without evidence.
 * @param grid Must have at most `MAX_MODELS` models. Likelihoods are comparable only for the same pairs, so the caller
 * must select the models. `limitModels` could select different ones for each set of evidence.
 */
export function computeLogMarginalLikelihood(grid: Grid, evidence: PairEvidence, deviations: EffectDeviations): number {
  const fits = fitAll({ grid, evidence }, deviations);
  const { weights, logScale } = computePosteriorWeights(fits);
  const totalPriorWeight = sum(fits.map(({ priorWeight }) => priorWeight));
  return logScale + Math.log(sum(weights) / totalPriorWeight);
}

/** Returns the weights divided by the largest weight, `exp(logScale)`, so that they cannot all underflow. */
function computePosteriorWeights(fits: readonly Fit[]): { weights: number[]; logScale: number } {
  const logWeights = fits.map(({ logPosteriorWeight }) => logPosteriorWeight);
  const logScale = Math.max(...logWeights);
  return { weights: logWeights.map((logWeight) => Math.exp(logWeight - logScale)), logScale };
}

/** Returns the fits whose weight is not negligible, with shares that add up to 1. */
function selectFits(fits: readonly Fit[]): { fit: Fit; share: number }[] {
  const { weights } = computePosteriorWeights(fits);
  const minWeight = MIN_WEIGHT_SHARE * sum(weights);
  const selected = fits.map((fit, i) => ({ fit, weight: weights[i] })).filter(({ weight }) => weight >= minWeight);
  const totalWeight = sum(selected.map(({ weight }) => weight));
  return selected.map(({ fit, weight }) => ({ fit, share: weight / totalWeight }));
}

/**
 * Solves Var[Σ x_i] = (1 + (n - 1) ρ) Σ Var[x_i] for ρ, which is the average covariance between a task's n pairs
 * divided by their average variance. If the variances are equal, ρ is the average correlation.
 */
function computeCorrelation(task: TaskRange, pairVariances: readonly number[], varianceOfSum: number): number {
  const n = task.to - task.from;
  if (n < 2) return 0;
  const sumOfVariances = sumOverTask(pairVariances, task);
  return (varianceOfSum - sumOfVariances) / (sumOfVariances * (n - 1));
}

/** Accumulates the moments of a mixture of distributions, for a list of quantities. The shares must add up to 1. */
class Mixture {
  readonly mean: number[];
  private readonly meanSquare: number[];

  constructor(length: number) {
    this.mean = createZeros(length);
    this.meanSquare = createZeros(length);
  }

  add(share: number, { mean, variance }: MomentArrays): void {
    for (let i = 0; i < mean.length; i++) {
      this.mean[i] += share * mean[i];
      this.meanSquare[i] += share * (variance[i] + mean[i] * mean[i]);
    }
  }

  computeVariance(): number[] {
    return this.meanSquare.map((meanSquare, i) => meanSquare - this.mean[i] ** 2);
  }
}
