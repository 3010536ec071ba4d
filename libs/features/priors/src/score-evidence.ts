/** Adds up the quality scores of one model–task pair across rounds and local requests. */
import { type RoundLayout } from '@secagg/schema';
import { clamp } from '@secagg/schema/internal/clamp';
import { DEFAULT_WITHHOLD_BELOW } from '@secagg/schema/internal/layout/decode';
import { keyIndex } from '@secagg/schema/internal/layout/layout';
import { isMeasureClosed } from '@secagg/schema/internal/layout/presence';
import { TOTALS } from '@secagg/schema/internal/messages/total';
import { type NoisyRatio, type OwnBucket, type RoundEvidence } from './evidence';
import { isExact } from './likelihood';
import { type PriorOptions } from './prior';
import { createReader, readCellFromResult, toRatio } from './round-cells';
import { capCohortMass, RatioPool } from './round-pooling';
import { getValueAge, weighAge } from './round-weights';

/**
 * The half-life of a score, as a multiple of `half_life_hours`. It is longer because scores are scarce and a model's
 * quality changes slowly. With the default options it is 15 days.
 */
export const QUALITY_HALF_LIFE_FACTOR = 5;

/** The assumed mean and variance of a score. They only affect how rounds are weighted. */
const TYPICAL_SCORE = 0.75;
const TYPICAL_VARIANCE = TYPICAL_SCORE * (1 - TYPICAL_SCORE);
/** When a round's count is predicted from its neighbours, their weight falls by this factor with each round. */
const NEIGHBOUR_DECAY = 0.7;
/** The weight, in scores, of the assumption that every score is 0 or 1. */
const BINARY_SCORES = 10;
const MIN_DISPERSION = 0.1;

export interface ScoreEvidence {
  /** Scores without noise, expressed as the number of 0-or-1 scores that would be equally precise. */
  readonly exact: { readonly count: number; readonly sum: number };
  /** The weighted sum of the noisy rounds. */
  readonly noisy: NoisyRatio | undefined;
  /** The totals of other cohorts. */
  readonly cohorts: NoisyRatio | undefined;
}

/** A round that includes quality scores. */
export interface ScoredRound {
  readonly isTotal: boolean;
  /** Returns the weight that remains at the age of a pair's scores. */
  weigh(key: string): number;
  read(key: string): NoisyRatio | undefined;
}

interface Sample {
  readonly ratio: NoisyRatio;
  readonly weight: number;
}

export const weighScore = (ageMs: number, options: PriorOptions): number =>
  weighAge(ageMs / QUALITY_HALF_LIFE_FACTOR, options);

/** Returns the rounds that include scores, oldest first. */
export function listScoredRounds(
  rounds: readonly RoundEvidence[],
  nowMs: number,
  options: PriorOptions,
): ScoredRound[] {
  return [...rounds]
    .sort((a, b) => a.timeMs - b.timeMs || a.round - b.round)
    .flatMap((round) => {
      const read = createScoreReader(round);
      const weigh = (key: string): number => weighScore(getValueAge(round, key, 'scores', nowMs), options);
      return read ? [{ isTotal: round.cluster === TOTALS, weigh, read }] : [];
    });
}

function createScoreReader({ source }: RoundEvidence): ScoredRound['read'] | undefined {
  if (source.kind === 'result')
    return (key) => {
      const cell = readCellFromResult(source, key);
      return cell?.kind === 'measured' ? cell.ratios.quality : undefined;
    };
  const read = createReader(source, 'quality');
  if (!read) return undefined;
  const { layout, sums } = source;
  return (key) => {
    const index = keyIndex(layout as RoundLayout, key);
    if (index < 0 || isMeasureClosed(layout, sums, index, 'quality')) return undefined;
    const scores = read(index);
    return removeCount(toRatio(scores), scores.excess);
  };
}

/** Corrects a count that is too high. Each score adds one half to the sum through its centre. */
const removeCount = (ratio: NoisyRatio, excess: number): NoisyRatio => ({
  sum: ratio.sum - excess / 2,
  count: ratio.count - excess,
  sumVariance: ratio.sumVariance + excess ** 2 / 4,
  countVariance: ratio.countVariance + excess ** 2,
  covariance: ratio.covariance + excess ** 2 / 2,
});

/** @param rounds oldest first */
export function gatherScores(
  key: string,
  rounds: readonly ScoredRound[],
  own: readonly OwnBucket[],
  nowMs: number,
  options: PriorOptions,
): ScoreEvidence {
  const exact = sumOwnScores(own, nowMs, options);
  const noisy: Sample[] = [];
  const totals: Sample[] = [];
  for (const { isTotal, weigh, read } of rounds) {
    const ratio = read(key);
    if (!ratio) continue;
    const weight = weigh(key);
    if (isTotal) totals.push({ ratio, weight });
    else if (!isExact(ratio)) noisy.push({ ratio, weight });
    else {
      exact.count += weight * Math.max(0, ratio.count);
      exact.sum += weight * clamp(ratio.sum, 0, Math.max(0, ratio.count));
    }
  }
  const cohorts = poolRounds(totals);
  return { exact, noisy: poolRounds(noisy), cohorts: cohorts && capCohortMass(cohorts) };
}

/**
 * Adds up the router's own scores, weighted by age. Graded scores vary less than scores of 0 or 1 with the same mean,
 * so their count is divided by the dispersion, which is the ratio of these two variances.
 */
function sumOwnScores(own: readonly OwnBucket[], nowMs: number, options: PriorOptions): { count: number; sum: number } {
  let count = 0;
  let sum = 0;
  let squares = 0;
  for (const { timeMs, statistics } of own) {
    const weight = weighScore(nowMs - timeMs, options);
    count += weight * statistics.quality.count;
    sum += weight * statistics.quality.sum;
    squares += weight * statistics.quality.squares;
  }
  if (!(count > 1e-9)) return { count: 0, sum: 0 };
  const mean = clamp(sum / count, 0, 1);
  const binaryVariance = mean * (1 - mean);
  const observed = binaryVariance > 1e-9 ? Math.max(0, squares / count - mean * mean) / binaryVariance : 1;
  const blended = (count * Math.min(1, observed) + BINARY_SCORES) / (count + BINARY_SCORES);
  const dispersion = Math.max(MIN_DISPERSION, blended);
  return { count: count / dispersion, sum: (mean * count) / dispersion };
}

/**
 * Adds up rounds, giving little weight to those in which the pair had few scores, because they add mostly noise.
 *
 * A weight that depended on the round's own noisy count would select positive noise and pull the mean towards one half.
 * The count is therefore predicted from the neighbouring rounds, unless it is far above its noise.
 */
function poolRounds(samples: readonly Sample[]): NoisyRatio | undefined {
  if (samples.length === 0) return undefined;
  const predicted = predictCounts(samples);
  const pool = new RatioPool();
  samples.forEach(({ ratio, weight: ageWeight }, i) => {
    const error = Math.sqrt(ratio.countVariance);
    const isAboveNoise = ratio.count > DEFAULT_WITHHOLD_BELOW * error;
    const requests = isAboveNoise ? ratio.count : Math.max(predicted[i], error / 2, 1e-9);
    const samplingVariance = requests * TYPICAL_VARIANCE;
    const weight = samplingVariance / (samplingVariance + getNoiseVariance(ratio, TYPICAL_SCORE));
    pool.add(ratio, { requests, weight }, ageWeight);
  });
  return pool.ratio;
}

/** Returns, for each round, an exponentially weighted mean of the counts of all other rounds. */
function predictCounts(samples: readonly Sample[]): number[] {
  const counts = samples.map(({ ratio }) => ratio.count);
  const earlier = sumPredecessors(counts);
  const later = sumPredecessors([...counts].reverse()).reverse();
  return counts.map((_, i) => {
    const weight = earlier[i].weight + later[i].weight;
    return weight > 0 ? (earlier[i].sum + later[i].sum) / weight : 0;
  });
}

/** Returns, for each position, the decayed sum of the counts before it, and the total weight of those counts. */
function sumPredecessors(counts: readonly number[]): { sum: number; weight: number }[] {
  const totals: { sum: number; weight: number }[] = [];
  let total = { sum: 0, weight: 0 };
  for (const count of counts) {
    totals.push(total);
    total = { sum: NEIGHBOUR_DECAY * total.sum + count, weight: NEIGHBOUR_DECAY * total.weight + 1 };
  }
  return totals;
}

/** Returns the variance of the noise on `sum - mean * count`. */
export const getNoiseVariance = ({ sumVariance, countVariance, covariance }: NoisyRatio, mean: number): number =>
  Math.max(0, sumVariance - 2 * mean * covariance + mean * mean * countVariance);
