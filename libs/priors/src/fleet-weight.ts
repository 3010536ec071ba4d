/**
 * Combines the fleet's scores with the router's own, without trusting the fleet (docs/reference/priors.md,
 * "The weight of the fleet"). The fleet's evidence is capped, shifted to the level of the router's judge, and then
 * weighted by how well it predicts the router's own scores.
 */
import { clamp } from '@secagg/schema/internal';
import {
  ASSUMED_QUALITY,
  compareTasks,
  estimateAlone,
  findScoredModels,
  guessVariance,
  hasScores,
  MIN_FLEET_SD,
  poolQuality,
  QUALITY_SPREADS,
  type QualityEvidence,
  type ScoredPair,
} from './quality';
import { buildGrid, computeLogEvidence, MAX_MODELS } from './random-effects';
import { type Moments } from './special';

/** The standard deviation of the difference between the router's judge and the fleet's, before any evidence. */
const JUDGE_OFFSET_SD = 0.1;
/** The odds that the fleet describes this router's traffic, before any own scores. The same factor decides a verdict. */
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

/** A mean score and its precision, which is 0 without evidence. */
interface Measurement {
  readonly mean: number;
  readonly precision: number;
}

export interface ComparedPair {
  readonly model: string;
  readonly task: string;
  readonly own: Measurement;
  readonly fleet: Measurement;
}

/**
 * Returns each pair's evidence from both sources, and the weight that it deserves against the own evidence alone.
 * @param fleet the same pairs as `own`, in the same order
 */
export function weighFleet(
  own: readonly ScoredPair[],
  fleet: readonly ScoredPair[],
): { quality: QualityEvidence[] | undefined; agreement: FleetAgreement } {
  const isFleetScored = hasScores(fleet.map(({ scores }) => ({ ...scores, cohorts: undefined })));
  const compared = removeJudgeOffset(
    own.map(({ model, task, scores }, i) => {
      const { mean, precision } = estimateAlone(fleet[i].scores);
      const capped = isFleetScored ? precision / (1 + precision * MIN_FLEET_SD ** 2) : 0;
      return { model, task, own: estimateAlone(scores), fleet: { mean: clamp(mean, 0, 1), precision: capped } };
    }),
  );
  let ownScores = 0;
  let fleetScores = 0;
  const both = compared.map(({ model, task, fleet: { mean, precision } }, i): ScoredPair => {
    const { count, sum } = own[i].scores.exact;
    const added = convertToCount(mean, precision);
    ownScores += count;
    fleetScores += added;
    const exact = { count: count + added, sum: sum + added * mean };
    return { model, task, scores: { exact, noisy: undefined, cohorts: fleet[i].scores.cohorts } };
  });
  const factor = ownScores > 0 && fleetScores > 0 ? Math.exp(computeLogBayesFactor(compared)) : 1;
  const verdict = factor >= PRIOR_ODDS ? 'agrees' : factor <= 1 / PRIOR_ODDS ? 'disagrees' : 'unverified';
  return {
    quality: poolQuality(both, new Set([...findScoredModels(own), ...findScoredModels(fleet)])),
    agreement: {
      verdict: fleetScores > 0 ? verdict : 'no_scores',
      weight: ownScores > 0 ? 1 / (1 + 1 / (PRIOR_ODDS * factor)) : 1,
      ownScores,
      fleetScores,
    },
  };
}

/** Returns the number of scores with this mean that have this precision. */
function convertToCount(mean: number, precision: number): number {
  const roughCount = precision * ASSUMED_QUALITY * (1 - ASSUMED_QUALITY);
  return precision * guessVariance(mean * roughCount, roughCount);
}

/** Returns the precision of the difference between the two sources. */
const getOverlap = ({ own, fleet }: ComparedPair): number =>
  own.precision > 0 && fleet.precision > 0 ? 1 / (1 / own.precision + 1 / fleet.precision) : 0;

/** A judge that is harsher or milder on every model is no reason to distrust the fleet's ranking. */
function removeJudgeOffset(pairs: readonly ComparedPair[]): ComparedPair[] {
  let sum = 0;
  let precision = 1 / JUDGE_OFFSET_SD ** 2;
  for (const pair of pairs) {
    sum += getOverlap(pair) * (pair.own.mean - pair.fleet.mean);
    precision += getOverlap(pair);
  }
  return pairs.map((pair) => ({
    ...pair,
    fleet: { mean: clamp(pair.fleet.mean + sum / precision, 0, 1), precision: pair.fleet.precision },
  }));
}

/**
 * Returns log p(own | fleet) - log p(own) under the quality model. The product of a pair's two normal likelihoods is
 * the likelihood of their weighted mean, times a term for their difference.
 */
export function computeLogBayesFactor(all: readonly ComparedPair[]): number {
  const pairs = selectOwnModels(all).sort(compareTasks);
  const grid = buildGrid(pairs);
  const fit = (measurements: readonly Measurement[]): number => {
    const value = Float64Array.from(measurements, ({ mean }) => mean - ASSUMED_QUALITY);
    const precision = Float64Array.from(measurements, (measurement) => measurement.precision);
    return computeLogEvidence(grid, { value, precision }, QUALITY_SPREADS);
  };
  const merged = pairs.map(({ own, fleet }) => {
    const precision = own.precision + fleet.precision;
    const sum = own.precision * own.mean + fleet.precision * fleet.mean;
    return { mean: precision > 0 ? sum / precision : ASSUMED_QUALITY, precision };
  });
  const conflict = pairs.reduce((sum, pair) => sum + getOverlap(pair) * (pair.own.mean - pair.fleet.mean) ** 2, 0);
  return fit(merged) - conflict / 2 - fit(pairs.map(({ fleet }) => fleet)) - fit(pairs.map(({ own }) => own));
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
