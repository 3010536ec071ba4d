/**
 * Refines the priors of model–task pairs that almost always succeed.
 *
 * The model in `success-pooling.ts` assumes that pairs differ by at least 0.1 in their success rate. Near a rate of 1,
 * a Beta distribution that wide has most of its weight within 0.0001 of 1. This module fits the same model again, to
 * the failure rates of the reliable pairs, with standard deviations in proportion to their average failure rate.
 */
import { clamp } from '@secagg/schema/internal/clamp';
import { computeBetaMass } from './beta';
import { sum } from './helpers';
import { compareTasks, type FromOthers, type PairSums } from './pooling-types';
import { predictPairs } from './random-effects/average';
import { buildGrid, type PairEvidence } from './random-effects/model';
import { truncateAtZero } from './special';
import { MAX_CORRELATION, SUCCESS_DEVIATIONS } from './success-pooling';

/** The highest failure rate at which a pair counts as reliable. */
const MAX_FAILURE_RATE = 0.1;
/** A pair keeps its broad prior if its failure rate is clearly this many times the average of the reliable pairs. */
const OUTLIER_FACTOR = 5;
const OUTLIER_STANDARD_ERRORS = 2;
const SELECTION_PASSES = 3;
/** The unit of the fit, in average failure rates. A standard deviation of 0.2 thus becomes 50% of the average rate. */
const UNIT_IN_AVERAGE_RATES = 2.5;
/** The lower bound on a predicted failure rate, as a fraction of the average. */
const MIN_RELATIVE_RATE = 0.25;

/** The failures of one pair. Exact and noisy evidence are both expressed as exact requests of equal precision. */
interface FailureCount {
  readonly requests: number;
  /** Can be negative because of noise. */
  readonly failures: number;
}

/** Returns `broad`, with a narrower prior for each pair that is expected to fail rarely. */
export function refineRareFailures(pairs: readonly PairSums[], broad: readonly FromOthers[]): FromOthers[] {
  const refined = [...broad];
  const { reliable, averageRate } = selectReliablePairs(pairs, broad);
  if (reliable.length < 2 || averageRate >= MAX_FAILURE_RATE) return refined;

  reliable.sort((a, b) => compareTasks(pairs[a], pairs[b]));
  const grid = buildGrid(reliable.map((index) => pairs[index]));
  const counts = reliable.map((index) => countFailures(pairs[index], averageRate));
  const unit = UNIT_IN_AVERAGE_RATES * averageRate;
  const { mean, variance, correlation } = predictPairs(grid, toEvidence(counts, averageRate, unit), SUCCESS_DEVIATIONS);

  grid.tasks.forEach(({ from, to }, task) => {
    for (let i = from; i < to; i++) {
      const failureRate = clamp(averageRate + unit * mean[i], MIN_RELATIVE_RATE * averageRate, 2 * MAX_FAILURE_RATE);
      // This minimum makes `beta` at least 1. Otherwise, the density would be infinite at a success rate of 1.
      const mass = Math.max(1 / failureRate, computeBetaMass(failureRate, unit * unit * variance[i]));
      refined[reliable[i]] = {
        success: { alpha: (1 - failureRate) * mass, beta: failureRate * mass },
        correlation: clamp(correlation[task], 0, MAX_CORRELATION),
        addedMass: Math.max(0, mass - getMass(broad[reliable[i]])),
      };
    }
  });
  return refined;
}

const getMass = ({ success }: FromOthers): number => success.alpha + success.beta;

/**
 * Returns the indices of the pairs that are predicted to be reliable and whose own failures do not contradict this,
 * and their average failure rate. The limit for outliers and the weight of noisy sums both depend on that average, so
 * the selection is repeated.
 */
function selectReliablePairs(
  pairs: readonly PairSums[],
  broad: readonly FromOthers[],
): { reliable: number[]; averageRate: number } {
  let reliable = [...pairs.keys()].filter((i) => broad[i].success.beta <= MAX_FAILURE_RATE * getMass(broad[i]));
  let averageRate = MAX_FAILURE_RATE;
  for (let pass = 0; pass < SELECTION_PASSES; pass++) {
    const limit = Math.min(MAX_FAILURE_RATE, OUTLIER_FACTOR * averageRate);
    reliable = reliable.filter((i) => !clearlyExceeds(countFailures(pairs[i], limit), limit));
    averageRate = computeAverageRate(reliable.map((i) => countFailures(pairs[i], averageRate)));
  }
  return { reliable, averageRate };
}

/**
 * Expresses each pair's f failures in n requests relative to the average rate r:
 *
 *     value     = (f / n - r) / unit
 *     precision = n unit² / (r (1 - r))
 */
function toEvidence(counts: readonly FailureCount[], averageRate: number, unit: number): PairEvidence {
  const requestVariance = averageRate * (1 - averageRate);
  return {
    value: Float64Array.from(counts, ({ requests, failures }) =>
      requests > 0 ? (failures / requests - averageRate) / unit : 0,
    ),
    precision: Float64Array.from(counts, ({ requests }) => (requests * unit * unit) / requestVariance),
  };
}

/**
 * Adds the noisy sums to the exact counts, with the weight `sampling variance / (sampling variance + noise variance)`.
 * @param assumedRate The failure rate from which the sampling variance is computed.
 */
function countFailures({ count, successes, noisy }: PairSums, assumedRate: number): FailureCount {
  // This is the variance of the noise on the failures, which are `noisy.count - noisy.sum`.
  const noiseVariance = Math.max(0, noisy.sumVariance - 2 * noisy.covariance + noisy.countVariance);
  const samplingVariance = noisy.count * assumedRate * (1 - assumedRate);
  // A count within two standard errors of zero may be pure noise.
  const hasRequests = noisy.count > 2 * Math.sqrt(noisy.countVariance);
  const weight = hasRequests ? samplingVariance / (samplingVariance + noiseVariance) : 0;
  return { requests: count + weight * noisy.count, failures: count - successes + weight * (noisy.count - noisy.sum) };
}

/** Treats the failures as a Poisson count, whose variance equals its mean. */
function clearlyExceeds({ requests, failures }: FailureCount, rate: number): boolean {
  const expected = requests * rate;
  return failures > expected + OUTLIER_STANDARD_ERRORS * Math.sqrt(expected);
}

/** Returns the pooled failure rate, which is positive even if no failure was observed. */
function computeAverageRate(counts: readonly FailureCount[]): number {
  const requests = sum(counts.map((count) => count.requests));
  const failures = sum(counts.map((count) => count.failures));
  return Math.min(MAX_FAILURE_RATE, truncateAtZero(failures, 1).mean / (requests + 1));
}
