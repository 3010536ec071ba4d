/**
 * Combines the fleet's scores with the router's own, without trusting the fleet (tools/studies/routing-estimates.md,
 * "The weight of the fleet"). The fleet's evidence is capped, shifted to the level of the router's judge, and then
 * weighted by how well it predicts the router's own scores.
 */
import { clamp } from '@secagg/schema/internal/clamp';
import { sum } from './helpers';
import { compareTasks } from './pooling-types';
import {
  ASSUMED_QUALITY,
  estimateAlone,
  findScoredModels,
  guessVariance,
  hasScores,
  type MeanScore,
  MIN_FLEET_SD,
  poolQuality,
  QUALITY_DEVIATIONS,
  type QualityEvidence,
  type ScoredPair,
  toPairEvidence,
} from './quality';
import { computeLogMarginalLikelihood } from './random-effects/average';
import { buildGrid, MAX_MODELS } from './random-effects/model';
import { type Moments } from './special';

/** The standard deviation of the difference between the router's judge and the fleet's, before any evidence. */
const JUDGE_OFFSET_SD = 0.1;
/**
 * The odds that the fleet describes this router's traffic, before any own scores. The same factor decides a verdict.
 */
const PRIOR_ODDS = 20;

/** How well the fleet's scores predict the router's own. */
export interface FleetAgreement {
  /** `no_scores` if the rounds contain no scores above their noise, and `unverified` if the own scores are too few. */
  readonly verdict: 'agrees' | 'disagrees' | 'unverified' | 'no_scores';
  /** The weight of the fleet in the quality of private priors, from 0 to 1. */
  readonly weight: number;
  /** The router's own scores, weighted by age. */
  readonly ownScores: number;
  /** The number of noise-free scores that the other members' scores are worth, after the cap. */
  readonly fleetScores: number;
}

export interface ComparedPair {
  readonly model: string;
  readonly task: string;
  readonly own: MeanScore;
  readonly fleet: MeanScore;
}

/**
 * Returns each pair's evidence from both sources, and the weight that it deserves against the own evidence alone.
 * @param fleet the same pairs as `own`, in the same order
 */
export function weighFleet(
  own: readonly ScoredPair[],
  fleet: readonly ScoredPair[],
): { quality: QualityEvidence[] | undefined; agreement: FleetAgreement } {
  const compared = removeJudgeOffset(compareSources(own, fleet));
  const ownCounts = own.map(({ scores }) => scores.exact.count);
  const fleetCounts = compared.map((pair) => convertToCount(pair.fleet));
  const combined = compared.map((pair, i): ScoredPair => {
    const exact = {
      count: ownCounts[i] + fleetCounts[i],
      sum: own[i].scores.exact.sum + fleetCounts[i] * pair.fleet.mean,
    };
    const scores = { exact, noisy: undefined, cohorts: fleet[i].scores.cohorts };
    return { model: pair.model, task: pair.task, scores };
  });
  const scoredModels = new Set([...findScoredModels(own), ...findScoredModels(fleet)]);
  return {
    quality: poolQuality(combined, scoredModels),
    agreement: assessAgreement(compared, sum(ownCounts), sum(fleetCounts)),
  };
}

/** Estimates each pair from each source. Adding `MIN_FLEET_SD`² to the variance of the fleet's mean caps its weight. */
function compareSources(own: readonly ScoredPair[], fleet: readonly ScoredPair[]): ComparedPair[] {
  const isFleetScored = hasScores(fleet.map(({ scores }) => ({ ...scores, cohorts: undefined })));
  return own.map(({ model, task, scores }, i) => {
    const { mean, precision } = estimateAlone(fleet[i].scores);
    const cappedPrecision = isFleetScored ? precision / (1 + precision * MIN_FLEET_SD ** 2) : 0;
    return { model, task, own: estimateAlone(scores), fleet: { mean: clamp(mean, 0, 1), precision: cappedPrecision } };
  });
}

/** The fleet's weight is the posterior probability that it describes this router: `odds / (1 + odds)`. */
function assessAgreement(pairs: readonly ComparedPair[], ownScores: number, fleetScores: number): FleetAgreement {
  const bayesFactor = ownScores > 0 && fleetScores > 0 ? Math.exp(computeLogBayesFactor(pairs)) : 1;
  const posteriorOdds = PRIOR_ODDS * bayesFactor;
  return {
    verdict: fleetScores > 0 ? chooseVerdict(bayesFactor) : 'no_scores',
    weight: ownScores > 0 ? 1 / (1 + 1 / posteriorOdds) : 1,
    ownScores,
    fleetScores,
  };
}

function chooseVerdict(bayesFactor: number): FleetAgreement['verdict'] {
  if (bayesFactor >= PRIOR_ODDS) return 'agrees';
  if (bayesFactor <= 1 / PRIOR_ODDS) return 'disagrees';
  return 'unverified';
}

/** Returns the number of scores with this mean that have this precision: precision × the variance of one score. */
function convertToCount({ mean, precision }: MeanScore): number {
  const roughCount = precision * ASSUMED_QUALITY * (1 - ASSUMED_QUALITY);
  return precision * guessVariance(mean * roughCount, roughCount);
}

/** Returns the precision of `own.mean - fleet.mean`, which is 0 unless both sources have evidence. */
const getDifferencePrecision = ({ own, fleet }: ComparedPair): number =>
  own.precision > 0 && fleet.precision > 0 ? 1 / (1 / own.precision + 1 / fleet.precision) : 0;

/**
 * Shifts the fleet's means to the level of the router's judge, because a judge that is harsher or milder on every model
 * is no reason to distrust the fleet's ranking. The offset is the precision-weighted mean of the pairs' differences,
 * with the prior N(0, `JUDGE_OFFSET_SD`²).
 */
function removeJudgeOffset(pairs: readonly ComparedPair[]): ComparedPair[] {
  let weightedSum = 0;
  let totalPrecision = 1 / JUDGE_OFFSET_SD ** 2;
  for (const pair of pairs) {
    const precision = getDifferencePrecision(pair);
    weightedSum += precision * (pair.own.mean - pair.fleet.mean);
    totalPrecision += precision;
  }
  const offset = weightedSum / totalPrecision;
  return pairs.map((pair) => ({
    ...pair,
    fleet: { mean: clamp(pair.fleet.mean + offset, 0, 1), precision: pair.fleet.precision },
  }));
}

/**
 * Returns log p(own, fleet) - log p(fleet) - log p(own) under the quality model. This compares the hypothesis that both
 * sources measure the same values with the hypothesis that they are independent.
 *
 * The product of a pair's two normal likelihoods is the likelihood of their weighted mean, times
 * exp(-precision × difference² / 2). The joint term is computed in this form.
 */
export function computeLogBayesFactor(all: readonly ComparedPair[]): number {
  const pairs = selectOwnModels(all).sort(compareTasks);
  const grid = buildGrid(pairs);
  const computeLogLikelihood = (scores: readonly MeanScore[]): number =>
    computeLogMarginalLikelihood(grid, toPairEvidence(scores), QUALITY_DEVIATIONS);
  const conflict = sum(pairs.map((pair) => getDifferencePrecision(pair) * (pair.own.mean - pair.fleet.mean) ** 2));
  const logJoint = computeLogLikelihood(pairs.map(mergeSources)) - conflict / 2;
  const logFleet = computeLogLikelihood(pairs.map(({ fleet }) => fleet));
  const logOwn = computeLogLikelihood(pairs.map(({ own }) => own));
  return logJoint - logFleet - logOwn;
}

function mergeSources({ own, fleet }: ComparedPair): MeanScore {
  const precision = own.precision + fleet.precision;
  const weightedSum = own.precision * own.mean + fleet.precision * fleet.mean;
  return { mean: precision > 0 ? weightedSum / precision : ASSUMED_QUALITY, precision };
}

/** Returns the pairs of the models with the most own scores, so that the fleet cannot choose the compared pairs. */
function selectOwnModels(pairs: readonly ComparedPair[]): ComparedPair[] {
  const precisions = new Map<string, number>();
  for (const { model, own } of pairs)
    if (own.precision > 0) precisions.set(model, (precisions.get(model) ?? 0) + own.precision);
  const selected = new Map([...precisions].sort(([, a], [, b]) => b - a).slice(0, MAX_MODELS));
  return pairs.filter(({ model }) => selected.has(model));
}

interface Belief {
  readonly mean: number;
  readonly standard_deviation: number;
}

/** Returns the moments of the mixture that gives `weight` to the belief from both sources. */
export function mixQualities(own: Belief, both: Belief, weight: number): Moments {
  const shift = both.mean - own.mean;
  return {
    mean: own.mean + weight * shift,
    variance:
      weight * both.standard_deviation ** 2 + (1 - weight) * (own.standard_deviation ** 2 + weight * shift ** 2),
  };
}
