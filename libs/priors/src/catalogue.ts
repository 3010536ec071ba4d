/**
 * Computes the catalogue-wide statistics that every model–task pair's prior depends on. They only need to be recomputed
 * when the evidence changes.
 */
import { splitSignalKey } from '@secagg/schema';
import { clamp, isClosed } from '@secagg/schema/internal';
import { type Dips, findBriefDips } from './brief-dips';
import { type NoisyRatio, type OwnBucket, type RoundEvidence, TOTALS } from './evidence';
import { type FleetAgreement, weighFleet } from './fleet-weight';
import { groupBy } from './helpers';
import {
  readCellFromResult,
  isExact,
  Pool,
  createReader,
  type RoundWeight,
  type RoundWeights,
  weighRounds,
  weightAt,
} from './likelihood';
import { estimateOutputLengths, type PairOutput } from './output-length';
import { type FromOthers, type KeySums } from './pooling-types';
import { type Beta, type PriorOptions } from './prior';
import { poolQuality, type QualityEvidence, type ScoredPair } from './quality';
import { refineRareFailures } from './rare-failures';
import { buildGrid, type Evidence, solve } from './random-effects';
import { gatherScores, listScoredRounds, type ScoredRound, weighScore } from './score-evidence';
import { truncateAtZero } from './special';

export interface CatalogueEvidence {
  readonly rounds: readonly RoundEvidence[];
  /** The router's own requests. Omit this for priors that will be shared. */
  readonly own?: (key: string) => readonly OwnBucket[];
  readonly nowMs: number;
}

export interface Catalogue {
  /** The weight of each round. */
  readonly uses: RoundWeights;
  readonly others: ReadonlyMap<string, FromOthers>;
  /** The rounds in which each key's model had a brief outage. */
  readonly dips?: Dips;
  /** The evidence about each key's mean score. Empty if nothing has been scored. */
  readonly quality?: ReadonlyMap<string, QualityEvidence>;
  /** The expected length of each key's answers. Empty if the router has not reported any. */
  readonly outputTokens?: ReadonlyMap<string, number>;
  /** The catalogue of the router's own requests alone. Only present if the evidence has own requests and rounds. */
  readonly alone?: Catalogue;
  /** How well the fleet's scores predict the router's own. It is present whenever `alone` is. */
  readonly agreement?: FleetAgreement;
}

/**
 * Computes the round weights and, for each model–task pair, the prior implied by all other pairs.
 * @param keys The model–task pairs to estimate, without duplicates.
 * @throws If a key is not a valid `model:task`.
 */
export function catalogueOf(keys: readonly string[], evidence: CatalogueEvidence, options: PriorOptions): Catalogue {
  const { rounds, own, nowMs } = evidence;
  const pairs = keys.map((key) => splitSignalKey(key));
  const buckets = keys.map((key) => own?.(key) ?? []);
  const byKey = <T>(values: readonly T[] = []) => new Map(values.map((value, number) => [keys[number], value]));
  const poolSuccesses = (used: readonly RoundEvidence[]) => {
    const uses = weighRounds(used);
    const dips = findBriefDips(used, readSuccesses);
    const sums = sumSuccesses(keys, { rounds: used, nowMs, uses, dips, buckets }, options);
    const broad = predictFromOtherPairs(sums, { alpha: options.prior_alpha, beta: options.prior_beta });
    return { uses, dips, others: byKey(refineRareFailures(sums, broad)) };
  };
  const listScores = (used: readonly ScoredRound[], local: readonly (readonly OwnBucket[])[]): ScoredPair[] =>
    pairs.map(({ model, task }, i) => ({
      model,
      task,
      scores: gatherScores(keys[i], used, local[i] ?? [], nowMs, options),
    }));
  const outputs = pairs.map(({ model, task }, i) => ({ model, task, bySize: sumOutputs(buckets[i], nowMs, options) }));
  const outputTokens = byKey(estimateOutputLengths(outputs));
  const scoredRounds = listScoredRounds(rounds, nowMs, options);
  if (!own || rounds.length === 0)
    return { ...poolSuccesses(rounds), quality: byKey(poolQuality(listScores(scoredRounds, buckets))), outputTokens };

  const ownScores = listScores([], buckets);
  const { quality, agreement } = weighFleet(ownScores, listScores(scoredRounds, []));
  const alone = { ...poolSuccesses([]), quality: byKey(poolQuality(ownScores)), outputTokens };
  return { ...poolSuccesses(rounds), quality: byKey(quality), outputTokens, alone, agreement };
}

function sumOutputs(buckets: readonly OwnBucket[], nowMs: number, options: PriorOptions): PairOutput['bySize'] {
  const bySize = new Map<string, { count: number; sum: number }>();
  for (const { timeMs, statistics } of buckets) {
    const weight = weighScore(nowMs - timeMs, options);
    const { output_tokens: outputs = {} } = statistics;
    for (const size of Object.keys(outputs)) {
      let total = bySize.get(size);
      if (!total) bySize.set(size, (total = { count: 0, sum: 0 }));
      total.count += weight * outputs[size].count;
      total.sum += weight * outputs[size].sum;
    }
  }
  return bySize;
}

interface SuccessEvidence extends Pick<CatalogueEvidence, 'rounds' | 'nowMs'>, Pick<Catalogue, 'uses' | 'dips'> {
  /** The router's own requests, in the order of the keys. */
  readonly buckets?: readonly (readonly OwnBucket[])[];
}

/** Adds up each pair's requests and successes, weighted by age. */
export function sumSuccesses(
  keys: readonly string[],
  { rounds, nowMs, uses, dips, buckets }: SuccessEvidence,
  options: PriorOptions,
): KeySums[] {
  const numbers = new Map(keys.map((key, number) => [key, number]));
  const known = keys.map((key) => {
    const { model, task } = splitSignalKey(key);
    return { model, task, count: 0, successes: 0, noisy: new Pool() };
  });
  for (const round of rounds) {
    // Skip totals from other cohorts, so that a malicious router there affects only the pair that it falsifies.
    if (round.cluster === TOTALS) continue;
    const weight = weightAt(nowMs - round.timeMs, options);
    const use = uses.get(round) as RoundWeight;
    for (const [key, ratio] of readSuccesses(round)) {
      const pair = known[numbers.get(key) ?? -1];
      if (!pair || dips?.get(key)?.has(round)) continue;
      if (isExact(ratio)) {
        pair.count += weight * Math.max(0, ratio.count);
        pair.successes += weight * Math.max(0, ratio.sum);
      } else pair.noisy.add(ratio, use, weight);
    }
  }
  for (const [number, pair] of known.entries())
    for (const { timeMs, statistics } of buckets?.[number] ?? []) {
      const weight = weightAt(nowMs - timeMs, options);
      pair.count += weight * statistics.count;
      pair.successes += weight * statistics.successes;
    }
  return known.map((pair) => ({ ...pair, noisy: pair.noisy.ratio }));
}

function readSuccesses({ source }: RoundEvidence): [string, NoisyRatio][] {
  if (source.kind === 'result')
    return Object.keys(source.signals).flatMap((key) => {
      const cell = readCellFromResult(source, key);
      return cell?.kind === 'measured' && cell.ratios.success ? [[key, cell.ratios.success]] : [];
    });
  const read = createReader(source, 'success');
  if (!read) return [];
  return source.layout.keys.flatMap((key, index) =>
    isClosed(source.layout, source.sums, index) ? [] : [[key, read(index)]],
  );
}

// Predicts each model–task pair from all the others. A pair's success probability is modelled as the sum of three
// normally distributed effects: one for the model, one for the task and one for the pair. Their standard deviations are
// unknown, so the result is averaged over a grid of values, weighted by the likelihood of the evidence.

/** Standard deviation of a pair's request count, as a fraction of the count expected from its model and task. */
const COUNT_SPREAD = 0.7;
/**
 * A model whose noisy count is below this many standard errors is treated as unused, because the count may be noise.
 */
const UNUSED_BELOW = 2;
const FIRST_GUESS = 0.6;
const MAX_MASS = 1000;

/**
 * Predicts each pair's success probability from the other pairs.
 * @param prior The prior for a pair without any evidence. Every result has at least this much mass.
 */
export function predictFromOtherPairs(given: readonly KeySums[], prior: Beta): FromOthers[] {
  if (given.length === 0) return [];
  const order = groupIndices(given, 'task').flat();
  const keys = order.map((at) => given[at]);
  const byModel = groupIndices(keys, 'model');
  const byTask = groupIndices(keys, 'task');
  const grid = buildGrid(keys);
  const requests = estimateCounts(keys, byModel, byTask);
  const minMass = prior.alpha + prior.beta;
  const centre = prior.alpha / minMass;
  const solveWith = (guess: (key: number) => number) => solve(grid, computeEvidence(keys, requests, centre, guess));
  // The variances depend on the success probabilities, so solve once with a guess and again with the estimates.
  const first = solveWith(() => FIRST_GUESS);
  const { mean, variance, correlation } = solveWith((key) => clamp(first.mean[key] + centre, 0.1, 0.9));
  const found: FromOthers[] = [];
  byTask.forEach((of, task) =>
    of.forEach((key) => {
      const chance = clamp(mean[key] + centre, 0.02, 0.98);
      const mass = clamp((chance * (1 - chance)) / variance[key] - 1, minMass, MAX_MASS);
      const success = { alpha: chance * mass, beta: (1 - chance) * mass };
      found[order[key]] = { success, correlation: clamp(correlation[task], 0, 0.98) };
    }),
  );
  return found;
}

const groupIndices = (keys: readonly KeySums[], by: 'model' | 'task'): number[][] => [
  ...groupBy(keys.keys(), (key) => keys[key][by]).values(),
];

/**
 * Estimates the true request counts from noisy ones. A pair's expected count is proportional to its model's share of
 * requests times its task's share.
 */
function estimateCounts(keys: readonly KeySums[], models: number[][], tasks: number[][]) {
  const mean = Float64Array.from(keys, ({ noisy }) => Math.max(0, noisy.count));
  const variance = new Float64Array(keys.length);
  const sumCounts = (of: Iterable<number>): { count: number; noise: number } => {
    let count = 0;
    let noise = 0;
    for (const key of of) {
      count += keys[key].noisy.count;
      noise += keys[key].noisy.countVariance;
    }
    return { count, noise };
  };
  const all = sumCounts(keys.keys());
  if (!(all.noise > 0)) return { mean, variance };
  const total = truncateAtZero(all.count, Math.sqrt(all.noise)).mean;
  const expected = new Float64Array(keys.length).fill(total);
  for (const groups of [models, tasks]) {
    // Each group's count has an exponential prior whose mean is an equal share of the total.
    const equal = total / groups.length;
    const sums = groups.map(sumCounts);
    const likely = sums.map(({ count, noise }) => truncateAtZero(count - noise / equal, Math.sqrt(noise)).mean);
    const sum = likely.reduce((a, b) => a + b, 0);
    groups.forEach((of, i) => {
      const isUnused = groups === models && sums[i].count < UNUSED_BELOW * Math.sqrt(sums[i].noise);
      for (const key of of) expected[key] *= isUnused ? 0 : likely[i] / sum;
    });
  }
  keys.forEach(({ noisy: { count, countVariance } }, key) => {
    if (!(countVariance > 0)) return;
    const spread = (COUNT_SPREAD * expected[key]) ** 2 + 1e-9;
    const both = spread + countVariance;
    const likely = truncateAtZero(
      (count * spread + expected[key] * countVariance) / both,
      Math.sqrt((spread * countVariance) / both),
    );
    [mean[key], variance[key]] = expected[key] > 0 ? [likely.mean, likely.variance] : [0, 0];
  });
  return { mean, variance };
}

/**
 * Estimates each pair from its own evidence alone.
 * @param guess A pair's assumed success probability, which is only used to compute variances.
 */
function computeEvidence(
  keys: readonly KeySums[],
  requests: ReturnType<typeof estimateCounts>,
  centre: number,
  guess: (key: number) => number,
): Evidence {
  const value = new Float64Array(keys.length);
  const precision = new Float64Array(keys.length);
  keys.forEach(({ count, successes, noisy }, key) => {
    const chance = guess(key);
    const requestVariance = chance * (1 - chance);
    let sum = (successes - count / 2) / requestVariance;
    precision[key] = count / requestVariance;
    const likely = requests.mean[key];
    // Use successes minus half the count, because its noise is independent of the noise on the count.
    const excess = noisy.sum - noisy.count / 2;
    const excessVariance = Math.max(0, noisy.sumVariance - noisy.covariance + noisy.countVariance / 4);
    const variance = excessVariance + likely * requestVariance + (chance - 0.5) ** 2 * requests.variance[key];
    // The variance underflows to zero if the weight of an old round has almost decayed.
    if (likely > 0 && variance > 0 && (excessVariance > 0 || noisy.count > 0)) {
      precision[key] += (likely * likely) / variance;
      sum += (likely * excess) / variance;
    }
    value[key] = precision[key] > 0 ? sum / precision[key] + 0.5 - centre : 0;
  });
  return { value, precision };
}
