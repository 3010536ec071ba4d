/**
 * Predicts each model–task pair's mean score from the scores of all other pairs.
 * The model is the same as for success: a sum of effects for the model, the task and the pair.
 */
import { DEFAULT_WITHHOLD_BELOW } from '@secagg/schema';
import { clamp } from '@secagg/schema/internal';
import { type NoisyRatio } from './evidence';
import { type Beta } from './prior';
import { buildGrid, solve, type Spreads } from './random-effects';
import { getNoiseVariance, type ScoreEvidence } from './score-evidence';

/** The mean score that is assumed before anything has been scored. */
export const ASSUMED_QUALITY = 0.7;
/** Other gateways have different prompts and judges, so a fleet's mean is never more precise (about 450 scores). */
export const MIN_FLEET_SD = 0.02;

export const QUALITY_SPREADS: Spreads = { model: [0.05, 0.1, 0.2], task: [0.05, 0.15, 0.25], key: [0.04, 0.08, 0.2] };
/** The total count must exceed this many standard errors before the catalogue is treated as scored. */
const MIN_TOTAL_ERRORS = 4;
/** A pair's count informs other pairs only to the extent that it exceeds this many standard errors. */
const MIN_PAIR_ERRORS = 2;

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

export const compareTasks = ({ task: a }: { task: string }, { task: b }: { task: string }): number =>
  Number(a > b) - Number(a < b);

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
  const estimates = order.map((i) => estimateAlone(pairs[i].scores));
  const { mean, variance } = solve(
    buildGrid(order.map((i) => pairs[i])),
    {
      value: Float64Array.from(estimates, (estimate) => estimate.mean - ASSUMED_QUALITY),
      precision: Float64Array.from(estimates, ({ precision }) => precision),
    },
    QUALITY_SPREADS,
  );
  const pooled = new Array<QualityEvidence>(pairs.length);
  order.forEach((i, at) => {
    const centre = clamp(mean[at] + ASSUMED_QUALITY, 0.05, 0.95);
    const mass = Math.max(2, (centre * (1 - centre)) / variance[at] - 1);
    const { exact, noisy, cohorts } = pairs[i].scores;
    // A count within its noise has an almost flat likelihood. Dropping it saves most of the time in a large catalogue.
    const predicted = { alpha: centre * mass, beta: (1 - centre) * mass };
    const isModelScored = scoredModels.has(pairs[i].model);
    pooled[i] = { exact, noisy: exceeds(noisy, 1) ? noisy : undefined, cohorts, predicted, isModelScored };
  });
  return pooled;
}

const exceeds = (ratio: NoisyRatio | undefined, errors: number): ratio is NoisyRatio =>
  ratio !== undefined && ratio.count > errors * Math.sqrt(ratio.countVariance);

/** Returns whether the evidence contains scores, as opposed to noise only. */
export function hasScores(all: readonly ScoreEvidence[]): boolean {
  let total = 0;
  let variance = 0;
  for (const { exact, noisy, cohorts } of all) {
    if (exact.count > 0 || [noisy, cohorts].some((ratio) => exceeds(ratio, DEFAULT_WITHHOLD_BELOW))) return true;
    if (!noisy || noisy.countVariance === 0) continue;
    total += noisy.count / Math.sqrt(noisy.countVariance);
    variance += 1;
  }
  return total > MIN_TOTAL_ERRORS * Math.sqrt(variance);
}

/** Returns the number of noise-free scores that would be as precise as a pair's own evidence. */
export function countScores({ exact, noisy }: ScoreEvidence): number {
  return exact.count + convertToExact(noisy).count;
}

/** Totals of other cohorts are excluded, so that a malicious router there affects only the pair that it falsifies. */
export function estimateAlone({ exact, noisy }: ScoreEvidence): { mean: number; precision: number } {
  const converted = convertToExact(noisy);
  const count = exact.count + converted.count;
  const sum = exact.sum + converted.sum;
  if (count === 0) return { mean: ASSUMED_QUALITY, precision: 0 };
  return { mean: sum / count, precision: count / guessVariance(sum, count) };
}

function convertToExact(noisy: NoisyRatio | undefined): ScoreEvidence['exact'] {
  if (!exceeds(noisy, MIN_PAIR_ERRORS)) return { count: 0, sum: 0 };
  const mean = noisy.sum / noisy.count;
  const variance = guessVariance(noisy.sum, noisy.count);
  const signal = noisy.count ** 2 - MIN_PAIR_ERRORS ** 2 * noisy.countVariance;
  const count = (variance * signal) / (noisy.count * variance + getNoiseVariance(noisy, clamp(mean, 0, 1)));
  // Malicious routers can make a mean arbitrarily large. Honest noise rarely moves it this far outside [0, 1].
  return { count, sum: clamp(mean, -0.25, 1.25) * count };
}

/** Returns the variance of one score. A few equal scores must not make it zero. */
export function guessVariance(sum: number, count: number): number {
  const mean = clamp((sum + 10 * ASSUMED_QUALITY) / (count + 10), 0.1, 0.9);
  return mean * (1 - mean);
}
