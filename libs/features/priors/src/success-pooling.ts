/**
 * Predicts each model–task pair's success rate from all other pairs, in three steps:
 *
 * 1. Reduce each pair's exact counts and noisy sums to one estimate of its rate, with a precision.
 * 2. Fit the random-effects model of `random-effects/model.ts` to these estimates.
 * 3. Convert each prediction to a Beta distribution, which becomes the prior for the pair's own evidence.
 */
import { clamp } from '@secagg/schema/internal/clamp';
import { createBeta, computeBetaMass } from './beta';
import { type FromOthers, groupPairIndices, type PairSums } from './pooling-types';
import { type Beta } from './prior';
import { predictPairs, type Predictions } from './random-effects/average';
import { buildGrid, type EffectDeviations, type PairEvidence } from './random-effects/model';
import { estimateRequestCounts } from './request-counts';
import { type Moments } from './special';

export const SUCCESS_DEVIATIONS: EffectDeviations = {
  model: [0.05, 0.12, 0.25],
  task: [0.03, 0.12, 0.25],
  pair: [0.1, 0.2, 0.3],
};
export const MAX_CORRELATION = 0.98;
/** The success rate from which the first fit computes the variance of a request. */
const INITIAL_RATE = 0.6;
/** A prediction is worth at most this many requests. */
const MAX_MASS = 1000;

/**
 * Returns the predictions in the order of the pairs.
 * @param prior The prior for a pair without any evidence. Every prediction has at least this much mass.
 */
export function predictFromOtherPairs(pairs: readonly PairSums[], prior: Beta): FromOthers[] {
  if (pairs.length === 0) return [];
  const minMass = prior.alpha + prior.beta;
  const priorMean = prior.alpha / minMass;
  const order = groupPairIndices(pairs, 'task').flat();
  const sorted = order.map((index) => pairs[index]);
  const grid = buildGrid(sorted);
  const requests = estimateRequestCounts(sorted);
  const predict = (assumedRates: readonly number[]): Predictions =>
    predictPairs(grid, computeEvidence(sorted, requests, assumedRates, priorMean), SUCCESS_DEVIATIONS);

  // The precisions depend on the unknown rates, so fit once with a guess, and again with the first fit's predictions.
  const first = predict(sorted.map(() => INITIAL_RATE));
  const second = predict(first.mean.map((mean) => clamp(mean + priorMean, 0.1, 0.9)));

  const predictions: FromOthers[] = [];
  grid.tasks.forEach(({ from, to }, task) => {
    const correlation = clamp(second.correlation[task], 0, MAX_CORRELATION);
    for (let i = from; i < to; i++) {
      const rate = clamp(second.mean[i] + priorMean, 0.02, 0.98);
      const mass = clamp(computeBetaMass(rate, second.variance[i]), minMass, MAX_MASS);
      predictions[order[i]] = { success: createBeta(rate, mass), correlation };
    }
  });
  return predictions;
}

/** Estimates each pair's rate, relative to the prior mean, from its own evidence alone. */
function computeEvidence(
  pairs: readonly PairSums[],
  requests: readonly Moments[],
  assumedRates: readonly number[],
  priorMean: number,
): PairEvidence {
  const evidence = { value: new Float64Array(pairs.length), precision: new Float64Array(pairs.length) };
  pairs.forEach((pair, i) => {
    const { weightedExcess, precision } = measureExcessRate(pair, requests[i], assumedRates[i]);
    evidence.value[i] = precision > 0 ? weightedExcess / precision + 0.5 - priorMean : 0;
    evidence.precision[i] = precision;
  });
  return evidence;
}

/**
 * Measures by how much a pair's rate exceeds 1/2. It uses the excess E = successes - count / 2, because the noise on E
 * is independent of the noise on the count. With n requests and the assumed rate q, E / n estimates the excess rate,
 * and has the precision n² / Var[E], where:
 *
 *     Var[E] = noise variance + n q (1 - q) + (q - 1/2)² Var[n]
 *
 * Exact counts have only the middle term. The exact and the noisy estimate are weighted by their precisions.
 * @param requests The estimate of n for the noisy sums.
 * @returns The total precision, and the excess rate times that precision.
 */
function measureExcessRate(
  { count, successes, noisy }: PairSums,
  requests: Moments,
  assumedRate: number,
): { weightedExcess: number; precision: number } {
  const requestVariance = assumedRate * (1 - assumedRate);
  let weightedExcess = (successes - count / 2) / requestVariance;
  let precision = count / requestVariance;

  const excess = noisy.sum - noisy.count / 2;
  const noiseVariance = Math.max(0, noisy.sumVariance - noisy.covariance + noisy.countVariance / 4);
  const variance = noiseVariance + requests.mean * requestVariance + (assumedRate - 0.5) ** 2 * requests.variance;
  const hasNoisySums = noiseVariance > 0 || noisy.count > 0;
  // The variance underflows to zero if the weight of an old round has almost decayed.
  if (hasNoisySums && requests.mean > 0 && variance > 0) {
    weightedExcess += (requests.mean * excess) / variance;
    precision += (requests.mean * requests.mean) / variance;
  }
  return { weightedExcess, precision };
}
