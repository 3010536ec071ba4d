/**
 * Finds rounds in which a model's success rate dropped only temporarily (tools/studies/routing-estimates.md, "Brief dips"). Such
 * a round reflects an outage that has ended, so it should not lower the model's priors.
 *
 * Rounds must retain an outage's failures. If a node omitted them while a circuit breaker is open, one request could
 * change how many others are counted. A shorter half-life or a median over rounds would lose precision even without an
 * outage.
 */
import { clamp } from '@secagg/schema/internal/clamp';
import { DEFAULT_WITHHOLD_BELOW } from '@secagg/schema/internal/layout/decode';
import { TOTALS } from '@secagg/schema/internal/messages/total';
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { type NoisyRatio, type RoundEvidence } from './evidence';
import { getNoiseVariance } from './score-evidence';

/** A dip is at least this deep, both in standard errors and as a success rate. */
const MIN_STANDARD_ERRORS = 3;
const MIN_DEPTH = 0.01;
/** Adjacent rounds that are this many standard errors low extend a dip. */
const ADJACENT_STANDARD_ERRORS = 2;
/** One outage can straddle two rounds, or more if the rounds are short. */
const MAX_ROUNDS = 2;
const MAX_DURATION_MS = HOUR_MS;
/** If a larger share of the rounds dips, the model is unreliable and all rounds count. */
const MAX_SHARE = 0.2;

/** For each key, the rounds whose success rate and latency are ignored. */
export type Dips = ReadonlyMap<string, ReadonlySet<RoundEvidence>>;

/** How far a model's success rate in one round is below its rate in the other rounds. */
interface Shortfall {
  readonly round: RoundEvidence;
  /** The sum of the shortfalls of the model's tasks, each weighted by its precision. */
  weighted: number;
  precision: number;
}

/** A pair's sums over the rounds in which its count is clearly above the noise. */
interface PairTotal {
  readonly model: string;
  sums: NoisyRatio;
  rounds: number;
}

/** Returns the successes and requests of each key in a round. */
type SuccessReader = (round: RoundEvidence) => [string, NoisyRatio][];

/** Finds each model's dips, and assigns them to its pairs unless a pair could be left without any round. */
export function findBriefDips(evidence: readonly RoundEvidence[], readSuccesses: SuccessReader): Dips {
  const dips = new Map<string, ReadonlySet<RoundEvidence>>();
  const rounds = evidence.filter(({ cluster }) => cluster !== TOTALS);
  if (rounds.length < 2) return dips;
  rounds.sort((a, b) => a.timeMs - b.timeMs || a.round - b.round);

  const totals = sumPairs(rounds, readSuccesses);
  if (totals.size === 0) return dips;
  const shortfalls = measureShortfalls(rounds, readSuccesses, totals);
  const dipsByModel = new Map([...shortfalls].map(([model, series]) => [model, selectDips(series)]));
  for (const [key, total] of totals) {
    const modelDips = dipsByModel.get(total.model);
    if (modelDips && modelDips.size > 0 && modelDips.size < total.rounds) dips.set(key, modelDips);
  }
  return dips;
}

/** Omits the pairs that only one round has measured, because they have no other round to compare it with. */
function sumPairs(rounds: readonly RoundEvidence[], readSuccesses: SuccessReader): Map<string, PairTotal> {
  const totals = new Map<string, PairTotal>();
  for (const round of rounds) {
    for (const [key, ratio] of readSuccesses(round)) {
      if (!isClear(ratio)) continue;
      const total = totals.get(key);
      if (total) {
        total.sums = addSums(total.sums, ratio, 1);
        total.rounds += 1;
      } else {
        totals.set(key, { model: splitKey(key).model, sums: ratio, rounds: 1 });
      }
    }
  }
  return new Map([...totals].filter(([, total]) => total.rounds >= 2));
}

/** Returns each model's shortfall in every round that measured one of its pairs, oldest first. */
function measureShortfalls(
  rounds: readonly RoundEvidence[],
  readSuccesses: SuccessReader,
  totals: ReadonlyMap<string, PairTotal>,
): Map<string, Shortfall[]> {
  const byModel = new Map<string, Shortfall[]>();
  for (const round of rounds) {
    for (const [key, ratio] of readSuccesses(round)) {
      const total = totals.get(key);
      if (!total || !isClear(ratio)) continue;
      const series = byModel.get(total.model) ?? [];
      byModel.set(total.model, series);
      if (series.at(-1)?.round !== round) series.push({ round, weighted: 0, precision: 0 });
      const otherRounds = addSums(total.sums, ratio, -1);
      addShortfall(series[series.length - 1], ratio, otherRounds);
    }
  }
  return byModel;
}

const isClear = ({ count, countVariance }: NoisyRatio): boolean =>
  count >= Math.max(1, DEFAULT_WITHHOLD_BELOW * Math.sqrt(countVariance));

const addSums = (a: NoisyRatio, b: NoisyRatio, sign: 1 | -1): NoisyRatio => ({
  sum: a.sum + sign * b.sum,
  count: a.count + sign * b.count,
  sumVariance: a.sumVariance + sign * b.sumVariance,
  countVariance: a.countVariance + sign * b.countVariance,
  covariance: a.covariance + sign * b.covariance,
});

/**
 * Adds one task's comparison of a round with all other rounds, as in a two-sample test of proportions. With the pooled
 * rate p, the rate of a side with n requests has the variance (n p (1 - p) + noise variance) / n².
 */
function addShortfall(shortfall: Shortfall, ratio: NoisyRatio, others: NoisyRatio): void {
  const requests = ratio.count + others.count;
  const successes = clamp(ratio.sum + others.sum, 0, requests);
  const rate = (successes + 1) / (requests + 2);
  const getVariance = (sums: NoisyRatio): number =>
    (sums.count * rate * (1 - rate) + getNoiseVariance(sums, rate)) / (sums.count * sums.count);
  const precision = 1 / (getVariance(ratio) + getVariance(others));
  shortfall.weighted += precision * (others.sum / others.count - ratio.sum / ratio.count);
  shortfall.precision += precision;
}

/**
 * Returns the rounds of every short run of low rounds that includes a clear dip.
 * @param series The shortfalls of one model, oldest first.
 */
function selectDips(series: readonly Shortfall[]): Set<RoundEvidence> {
  const isBelow = ({ weighted, precision }: Shortfall, standardErrors: number): boolean =>
    weighted >= standardErrors * Math.sqrt(precision) && weighted >= MIN_DEPTH * precision;
  const runs: Shortfall[][] = [[]];
  for (const shortfall of series)
    if (isBelow(shortfall, ADJACENT_STANDARD_ERRORS)) runs[runs.length - 1].push(shortfall);
    else runs.push([]);
  const dips = runs
    .filter((run) => run.some((shortfall) => isBelow(shortfall, MIN_STANDARD_ERRORS)))
    .map((run) => run.map(({ round }) => round))
    .filter((run) => run.length <= MAX_ROUNDS || run[run.length - 1].timeMs - run[0].timeMs <= MAX_DURATION_MS)
    .flat();
  return new Set(dips.length <= Math.max(MAX_ROUNDS, MAX_SHARE * series.length) ? dips : []);
}
