/**
 * Finds rounds in which a model's success rate dropped only temporarily (docs/reference/priors.md, "Brief dips"). Such
 * a round reflects an outage that has ended, so it should not lower the model's priors.
 *
 * Rounds must retain an outage's failures. If a node omitted them while a circuit breaker is open, one request could
 * change how many others are counted. A shorter half-life or a median over rounds would lose precision even without an
 * outage.
 */
import { DEFAULT_WITHHOLD_BELOW } from '@secagg/schema';
import { HOUR_MS } from '@secagg/schema/internal';
import { type NoisyRatio, type RoundEvidence, TOTALS } from './evidence';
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

/** @param readSuccesses returns the successes and requests of each key in a round */
export function findBriefDips(
  evidence: readonly RoundEvidence[],
  readSuccesses: (round: RoundEvidence) => [string, NoisyRatio][],
): Dips {
  const dips = new Map<string, ReadonlySet<RoundEvidence>>();
  const rounds = evidence.filter(({ cluster }) => cluster !== TOTALS);
  if (rounds.length < 2) return dips;
  rounds.sort((a, b) => a.timeMs - b.timeMs || a.round - b.round);

  const totals = new Map<string, { model: string; sums: NoisyRatio; rounds: number }>();
  for (const round of rounds)
    for (const [key, ratio] of readSuccesses(round)) {
      if (!isClear(ratio)) continue;
      const total = totals.get(key);
      if (total) Object.assign(total, { sums: addSums(total.sums, ratio, 1), rounds: total.rounds + 1 });
      else totals.set(key, { model: key.slice(0, key.lastIndexOf(':')), sums: ratio, rounds: 1 });
    }
  // Skip keys that only one round has measured. They have no baseline, and ignoring that round would leave no evidence
  // about them.
  for (const [key, total] of totals) if (total.rounds < 2) totals.delete(key);
  if (totals.size === 0) return dips;

  const byModel = new Map<string, Shortfall[]>();
  for (const round of rounds)
    for (const [key, ratio] of readSuccesses(round)) {
      const total = totals.get(key);
      if (!total || !isClear(ratio)) continue;
      const series = byModel.get(total.model) ?? [];
      byModel.set(total.model, series);
      if (series.at(-1)?.round !== round) series.push({ round, weighted: 0, precision: 0 });
      addShortfall(series[series.length - 1], ratio, addSums(total.sums, ratio, -1));
    }

  const dipsByModel = new Map([...byModel].map(([model, series]) => [model, selectDips(series)]));
  for (const [key, { model, rounds: measured }] of totals) {
    const found = dipsByModel.get(model);
    if (found && found.size > 0 && found.size < measured) dips.set(key, found);
  }
  return dips;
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

/** Adds one task's comparison of a round with all other rounds, as in a two-sample test of proportions. */
function addShortfall(shortfall: Shortfall, ratio: NoisyRatio, others: NoisyRatio): void {
  const requests = ratio.count + others.count;
  const rate = (Math.min(Math.max(0, ratio.sum + others.sum), requests) + 1) / (requests + 2);
  const getVariance = (sums: NoisyRatio): number =>
    (sums.count * rate * (1 - rate) + getNoiseVariance(sums, rate)) / (sums.count * sums.count);
  const precision = 1 / (getVariance(ratio) + getVariance(others));
  shortfall.weighted += precision * (others.sum / others.count - ratio.sum / ratio.count);
  shortfall.precision += precision;
}

/** @param series the shortfalls of one model, oldest first */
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
