/**
 * Estimates each model–task pair's true number of requests from its noisy count.
 *
 * A rare pair's count is mostly noise. The totals of its model and its task are more precise, so they supply a prior:
 *
 *     expected count = total requests × the model's share × the task's share
 *
 * The estimate combines this prior with the pair's own noisy count, given that no count is negative.
 */
import { sum } from './helpers';
import { groupPairIndices, type PairSums } from './pooling-types';
import { type Moments, truncateAtZero } from './special';

/** The standard deviation of a pair's count, as a fraction of the expected count. */
const RELATIVE_COUNT_SD = 0.7;
/** A model whose noisy count is below this many standard errors is treated as unused, because it may be pure noise. */
const MIN_MODEL_ERRORS = 2;

interface NoisyCount {
  readonly count: number;
  readonly countVariance: number;
}

/** Returns the mean and variance of the number of requests behind each pair's noisy sums. */
export function estimateRequestCounts(pairs: readonly PairSums[]): Moments[] {
  const counts: NoisyCount[] = pairs.map(({ noisy }) => noisy);
  const total = addCounts(counts);
  if (!(total.countVariance > 0)) return counts.map(acceptAsExact);

  const requests = truncateAtZero(total.count, Math.sqrt(total.countVariance)).mean;
  const modelShares = estimateShares(counts, groupPairIndices(pairs, 'model'), requests, isModelUnused);
  const taskShares = estimateShares(counts, groupPairIndices(pairs, 'task'), requests);
  return counts.map((noisy, i) => combineWithExpected(noisy, requests * modelShares[i] * taskShares[i]));
}

const acceptAsExact = ({ count }: NoisyCount): Moments => ({ mean: Math.max(0, count), variance: 0 });

const isModelUnused = ({ count, countVariance }: NoisyCount): boolean =>
  count < MIN_MODEL_ERRORS * Math.sqrt(countVariance);

function addCounts(counts: readonly NoisyCount[]): NoisyCount {
  const total = { count: 0, countVariance: 0 };
  for (const { count, countVariance } of counts) {
    total.count += count;
    total.countVariance += countVariance;
  }
  return total;
}

/**
 * Returns, for each pair, the share of the requests that belongs to its group.
 *
 * A group's count has an exponential prior whose mean μ is an equal share of the requests. With a noisy count N of
 * variance v, the posterior is the normal distribution N(N - v / μ, v), truncated at zero.
 * @param groups The indices of the pairs of each model, or of each task.
 * @param isUnused Selects the groups whose share is set to 0.
 */
function estimateShares(
  counts: readonly NoisyCount[],
  groups: readonly (readonly number[])[],
  requests: number,
  isUnused?: (total: NoisyCount) => boolean,
): Float64Array {
  const priorMean = requests / groups.length;
  const totals = groups.map((indices) => addCounts(indices.map((i) => counts[i])));
  const estimates = totals.map(
    ({ count, countVariance }) => truncateAtZero(count - countVariance / priorMean, Math.sqrt(countVariance)).mean,
  );
  const sumOfEstimates = sum(estimates);
  const shares = new Float64Array(counts.length);
  groups.forEach((indices, group) => {
    const share = isUnused?.(totals[group]) ? 0 : estimates[group] / sumOfEstimates;
    for (const i of indices) shares[i] = share;
  });
  return shares;
}

/**
 * Updates the normal prior N(expected, s) with a noisy count N of variance v, and truncates the result at zero:
 *
 *     mean     = (N s + expected v) / (s + v)
 *     variance = s v / (s + v)
 */
function combineWithExpected(noisy: NoisyCount, expected: number): Moments {
  const { count, countVariance } = noisy;
  if (!(countVariance > 0)) return acceptAsExact(noisy);
  if (!(expected > 0)) return { mean: 0, variance: 0 };
  const priorVariance = (RELATIVE_COUNT_SD * expected) ** 2 + 1e-9;
  const totalVariance = priorVariance + countVariance;
  const mean = (count * priorVariance + expected * countVariance) / totalVariance;
  const variance = (priorVariance * countVariance) / totalVariance;
  return truncateAtZero(mean, Math.sqrt(variance));
}
