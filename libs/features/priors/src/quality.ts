/**
 * Predicts each model–task pair's mean score from the scores of all other pairs.
 *
 * As for success rates, each pair's evidence is reduced to a mean and a precision, and the random-effects model of
 * `random-effects/model.ts` is fitted to them. Each prediction becomes the Beta prior for the pair's own scores.
 */
import { clamp } from '@secagg/schema/internal/clamp';
import { DEFAULT_WITHHOLD_BELOW } from '@secagg/schema/internal/layout/decode';
import { computeBetaMass, createBeta } from './beta';
import { type NoisyRatio } from './evidence';
import { compareTasks } from './pooling-types';
import { type Beta } from './prior';
import { predictPairs } from './random-effects/average';
import { buildGrid, type EffectDeviations, type PairEvidence } from './random-effects/model';
import { getNoiseVariance, type ScoreEvidence } from './score-evidence';

/** The mean score that is assumed before anything has been scored. */
export const ASSUMED_QUALITY = 0.7;
/** Other gateways have different prompts and judges, so a fleet's mean is never more precise (about 450 scores). */
export const MIN_FLEET_SD = 0.02;

export const QUALITY_DEVIATIONS: EffectDeviations = {
  model: [0.05, 0.1, 0.2],
  task: [0.05, 0.15, 0.25],
  pair: [0.04, 0.08, 0.2],
};
/** The total count must exceed this many standard errors before the catalogue is treated as scored. */
const MIN_TOTAL_ERRORS = 4;
/** A pair's count informs other pairs only to the extent that it exceeds this many standard errors. */
const MIN_PAIR_ERRORS = 2;

/** A mean score and its precision, which is 0 without evidence. */
export interface MeanScore {
  readonly mean: number;
  readonly precision: number;
}

export interface ScoredPair {
  readonly model: string;
  readonly task: string;
  readonly scores: ScoreEvidence;
}

export interface QualityEvidence extends ScoreEvidence {
  /** The distribution of the mean score, as predicted from all other pairs. */
  readonly predicted: Beta;
  /** True if the pair's model has scores for any task. */
  readonly isModelScored: boolean;
}

/** Returns the models that have scores for any task. */
export function findScoredModels(pairs: readonly ScoredPair[]): Set<string> {
  const byModel = new Map<string, ScoreEvidence[]>(pairs.map(({ model }) => [model, []]));
  for (const { model, scores } of pairs) byModel.get(model)?.push(scores);
  return new Set([...byModel].filter(([, scores]) => hasScores(scores)).map(([model]) => model));
}

/** Returns the evidence for each pair, or undefined if the sums may be pure noise because nothing was scored. */
export function poolQuality(
  pairs: readonly ScoredPair[],
  scoredModels = findScoredModels(pairs),
): QualityEvidence[] | undefined {
  if (!hasScores(pairs.map(({ scores }) => scores))) return undefined;
  const order = [...pairs.keys()].sort((a, b) => compareTasks(pairs[a], pairs[b]));
  const grid = buildGrid(order.map((index) => pairs[index]));
  const evidence = toPairEvidence(order.map((index) => estimateAlone(pairs[index].scores)));
  const predictions = predictPairs(grid, evidence, QUALITY_DEVIATIONS);

  const pooled = new Array<QualityEvidence>(pairs.length);
  order.forEach((index, i) => {
    const { model, scores } = pairs[index];
    const mean = clamp(predictions.mean[i] + ASSUMED_QUALITY, 0.05, 0.95);
    const mass = Math.max(2, computeBetaMass(mean, predictions.variance[i]));
    pooled[index] = {
      exact: scores.exact,
      // A count within its noise has an almost flat likelihood. Dropping it saves most of the time in a large
      // catalogue.
      noisy: exceeds(scores.noisy, 1) ? scores.noisy : undefined,
      cohorts: scores.cohorts,
      predicted: createBeta(mean, mass),
      isModelScored: scoredModels.has(model),
    };
  });
  return pooled;
}

/** Converts mean scores to the input of the random-effects model, whose values are relative to the prior mean. */
export const toPairEvidence = (scores: readonly MeanScore[]): PairEvidence => ({
  value: Float64Array.from(scores, ({ mean }) => mean - ASSUMED_QUALITY),
  precision: Float64Array.from(scores, ({ precision }) => precision),
});

/** Returns whether a ratio's count is more than this many standard errors above zero. */
const exceeds = (ratio: NoisyRatio | undefined, errors: number): ratio is NoisyRatio =>
  ratio !== undefined && ratio.count > errors * Math.sqrt(ratio.countVariance);

/**
 * Returns whether the evidence contains scores, as opposed to noise only. Either one pair clearly has scores, or the
 * pairs do together: with pure noise, the sum of k standardised counts has the standard error sqrt(k).
 */
export function hasScores(pairs: readonly ScoreEvidence[]): boolean {
  let standardisedSum = 0;
  let noisyPairs = 0;
  for (const { exact, noisy, cohorts } of pairs) {
    if (exact.count > 0) return true;
    if ([noisy, cohorts].some((ratio) => exceeds(ratio, DEFAULT_WITHHOLD_BELOW))) return true;
    if (!noisy || noisy.countVariance === 0) continue;
    standardisedSum += noisy.count / Math.sqrt(noisy.countVariance);
    noisyPairs += 1;
  }
  return standardisedSum > MIN_TOTAL_ERRORS * Math.sqrt(noisyPairs);
}

/** Returns the number of noise-free scores that would be as precise as a pair's own evidence. */
export function countScores({ exact, noisy }: ScoreEvidence): number {
  return exact.count + convertToExact(noisy).count;
}

/**
 * Estimates a pair's mean score from its own evidence. Totals of other cohorts are excluded, so that a malicious router
 * there affects only the pair that it falsifies.
 */
export function estimateAlone({ exact, noisy }: ScoreEvidence): MeanScore {
  const converted = convertToExact(noisy);
  const count = exact.count + converted.count;
  const sum = exact.sum + converted.sum;
  if (count === 0) return { mean: ASSUMED_QUALITY, precision: 0 };
  return { mean: sum / count, precision: count / guessVariance(sum, count) };
}

/**
 * Returns the noise-free scores whose mean would be as precise as a noisy ratio's. With the variance σ² of one score,
 * that ratio's mean has the variance (N σ² + noise variance) / N². N² is reduced by the part that noise could explain:
 *
 *     count = σ² (N² - MIN_PAIR_ERRORS² var(N)) / (N σ² + noise variance)
 */
function convertToExact(noisy: NoisyRatio | undefined): ScoreEvidence['exact'] {
  if (!exceeds(noisy, MIN_PAIR_ERRORS)) return { count: 0, sum: 0 };
  const mean = noisy.sum / noisy.count;
  const scoreVariance = guessVariance(noisy.sum, noisy.count);
  const noiseVariance = getNoiseVariance(noisy, clamp(mean, 0, 1));
  const reducedSquare = noisy.count ** 2 - MIN_PAIR_ERRORS ** 2 * noisy.countVariance;
  const count = (scoreVariance * reducedSquare) / (noisy.count * scoreVariance + noiseVariance);
  // Malicious routers can make a mean arbitrarily large. Honest noise rarely moves it this far outside [0, 1].
  return { count, sum: clamp(mean, -0.25, 1.25) * count };
}

/** Returns the variance of one score. Ten assumed scores are added, so that a few equal scores cannot make it zero. */
export function guessVariance(sum: number, count: number): number {
  const mean = clamp((sum + 10 * ASSUMED_QUALITY) / (count + 10), 0.1, 0.9);
  return mean * (1 - mean);
}
