/**
 * Refines the priors of model–task pairs that almost always succeed.
 *
 * The model in `catalogue.ts` assumes that pairs differ by at least 0.1 in their success rate. Near a rate of 1, a Beta
 * distribution that wide has most of its weight within 0.0001 of 1. This module fits the same model again, to the
 * failure rates of the reliable pairs, with spreads in proportion to their average failure rate.
 */
import { type FromOthers, type KeySums } from './pooling-types';
import { compareTasks } from './quality';
import { buildGrid, solve } from './random-effects';
import { truncateAtZero } from './special';

/** The highest failure rate at which a pair counts as reliable. */
const MAX_FAILURE_RATE = 0.1;
/** A pair keeps its broad prior if its failure rate is clearly this many times the average of the reliable pairs. */
const OUTLIER_FACTOR = 5;
const OUTLIER_STANDARD_ERRORS = 2;
/** Converts the solver's spreads to multiples of the average failure rate: a spread of 0.2 becomes 50% of that rate. */
const SPREAD_SCALE = 2.5;
/** The lower bound on a predicted failure rate, as a fraction of the average. */
const MIN_RELATIVE_RATE = 0.25;

/** The failures of one pair. Exact and noisy evidence are both expressed as exact requests of equal precision. */
interface FailureCount {
  readonly requests: number;
  /** Can be negative because of noise. */
  readonly failures: number;
}

/** Returns `broad`, with a narrower prior for each pair that is expected to fail rarely. */
export function refineRareFailures(pairs: readonly KeySums[], broad: readonly FromOthers[]): FromOthers[] {
  const refined = [...broad];
  let reliable = [...pairs.keys()].filter((i) => broad[i].success.beta <= MAX_FAILURE_RATE * getMass(broad[i]));
  let rate = MAX_FAILURE_RATE;
  // The weight of noisy sums and the outlier limit both depend on the average rate, so the estimate is iterated.
  for (let pass = 0; pass < 3; pass++) {
    const limit = Math.min(MAX_FAILURE_RATE, OUTLIER_FACTOR * rate);
    reliable = reliable.filter((i) => !clearlyExceeds(countFailures(pairs[i], limit), limit));
    rate = averageRate(reliable.map((i) => countFailures(pairs[i], rate)));
  }
  if (reliable.length < 2 || rate >= MAX_FAILURE_RATE) return refined;

  reliable.sort((a, b) => compareTasks(pairs[a], pairs[b]));
  const grid = buildGrid(reliable.map((i) => pairs[i]));
  const counts = reliable.map((i) => countFailures(pairs[i], rate));
  const unit = SPREAD_SCALE * rate;
  const { mean, variance, correlation } = solve(grid, {
    value: Float64Array.from(counts, ({ requests, failures }) =>
      requests > 0 ? (failures / requests - rate) / unit : 0,
    ),
    precision: Float64Array.from(counts, ({ requests }) => (requests * unit * unit) / (rate * (1 - rate))),
  });
  grid.tasks.forEach(({ from, to }, task) => {
    for (let at = from; at < to; at++) {
      const predicted = Math.min(2 * MAX_FAILURE_RATE, Math.max(MIN_RELATIVE_RATE * rate, rate + unit * mean[at]));
      // A second parameter below 1 would put an infinite density at a success rate of 1.
      const mass = Math.max(1 / predicted, (predicted * (1 - predicted)) / (unit * unit * variance[at]) - 1);
      refined[reliable[at]] = {
        success: { alpha: (1 - predicted) * mass, beta: predicted * mass },
        correlation: Math.min(0.98, Math.max(0, correlation[task])),
        addedMass: Math.max(0, mass - getMass(broad[reliable[at]])),
      };
    }
  });
  return refined;
}

const getMass = ({ success }: FromOthers): number => success.alpha + success.beta;

/** @param rate the assumed failure rate, which determines how much the noise matters */
function countFailures({ count, successes, noisy }: KeySums, rate: number): FailureCount {
  const noise = Math.max(0, noisy.sumVariance - 2 * noisy.covariance + noisy.countVariance);
  // A count within two standard errors of zero may be pure noise.
  const isPresent = noisy.count > 2 * Math.sqrt(noisy.countVariance);
  const samplingVariance = noisy.count * rate * (1 - rate);
  const weight = isPresent ? samplingVariance / (samplingVariance + noise) : 0;
  return { requests: count + weight * noisy.count, failures: count - successes + weight * (noisy.count - noisy.sum) };
}

const clearlyExceeds = ({ requests, failures }: FailureCount, rate: number): boolean =>
  failures > requests * rate + OUTLIER_STANDARD_ERRORS * Math.sqrt(requests * rate);

/** Returns the pooled failure rate, which is positive even if no failure was observed. */
function averageRate(counts: readonly FailureCount[]): number {
  const requests = counts.reduce((sum, count) => sum + count.requests, 0);
  const failures = counts.reduce((sum, count) => sum + count.failures, 0);
  return Math.min(MAX_FAILURE_RATE, truncateAtZero(failures, 1).mean / (requests + 1));
}
