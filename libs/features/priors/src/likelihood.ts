/**
 * Computes the likelihood of a mean x, given a noisy sum S and a noisy count N.
 *
 * The true count n is unknown, and (S, N) is normally distributed around (x n, n). Integrating n out under a flat prior
 * gives the normal density of S - x N. This is Fieller's pivot (JRSS B 16, 1954), which, unlike S / N, remains valid if
 * N is small relative to its noise. The likelihood has two terms, for a positive count and for a count of zero:
 *
 *     L(x) = density(S - x N) × P(n > 0 | x, S, N) + ZERO_COUNT_WEIGHT × sd(N) × density(S, N | n = 0)
 */
import { type NoisyRatio, type Summary } from './evidence';
import { logNormalCdf, truncateAtZero } from './special';

/**
 * The prior weight of a count of exactly zero. It equals the flat prior's mass over this many standard deviations of
 * the noise. Without it, pure noise would be mistaken for evidence about the mean.
 */
const ZERO_COUNT_WEIGHT = 4;

/** The evidence about one mean, divided into exact totals and a likelihood for the noisy remainder. */
interface CombinedEvidence {
  readonly count: number;
  readonly sum: number;
  /** True if there is no noisy evidence. */
  readonly isExact: boolean;
  /** Returns log L(mean) for the noisy evidence, given the variance of a single request at that mean. */
  readonly getNoisyLogLikelihood: (mean: number, requestVariance: number) => number;
}

/** A noisy ratio, with the parts of its likelihood that do not depend on the mean. */
interface NoisyTerm {
  readonly ratio: NoisyRatio;
  /** The expected number of requests, given that it is not negative. */
  readonly requests: number;
  /** The logarithm of the second term of L. */
  readonly logZeroCountTerm: number;
}

/** Returns whether a ratio has no noise, so that it is exact apart from rounding. */
export const isExact = ({ sumVariance, countVariance }: NoisyRatio): boolean =>
  sumVariance === 0 && countVariance === 0;

/** Adds the noise-free rounds to the router's own requests, and prepares the likelihood of the noisy rounds. */
export function combineEvidence(own: Pick<Summary, 'count' | 'sum'>, rounds: readonly NoisyRatio[]): CombinedEvidence {
  let count = own.count;
  let sum = own.sum;
  const noisy: NoisyTerm[] = [];
  for (const ratio of rounds) {
    if (isExact(ratio)) {
      count += ratio.count;
      sum += ratio.sum;
    } else {
      const requests = truncateAtZero(ratio.count, Math.sqrt(ratio.countVariance)).mean;
      noisy.push({ ratio, requests, logZeroCountTerm: computeLogZeroCountTerm(ratio) });
    }
  }
  const getNoisyLogLikelihood = (mean: number, requestVariance: number): number => {
    let total = 0;
    for (const term of noisy) total += computeLogLikelihood(term, mean, requestVariance);
    return total;
  };
  return { count, sum, isExact: noisy.length === 0, getNoisyLogLikelihood };
}

/**
 * Returns log L(x). Here, var(S) includes the sampling variance of the requests, and D is the determinant of the
 * covariance matrix of S and N:
 *
 *     V = var(S) - 2 x cov(S, N) + x² var(N)
 *     S - x N     ~ N(0, V)
 *     n | x, S, N ~ N((x (var(N) S - cov(S, N) N) + var(S) N - cov(S, N) S) / V, D / V)
 */
function computeLogLikelihood(term: NoisyTerm, mean: number, requestVariance: number): number {
  const { sum, count, countVariance, covariance } = term.ratio;
  const sumVariance = term.ratio.sumVariance + term.requests * requestVariance;
  const pivot = sum - mean * count;
  const pivotVariance = sumVariance - 2 * mean * covariance + mean * mean * countVariance;
  const logPivotDensity = -0.5 * ((pivot * pivot) / pivotVariance + Math.log(2 * Math.PI * pivotVariance));
  const determinant = sumVariance * countVariance - covariance * covariance;
  // The count is then known exactly.
  if (!(determinant > 0)) return logPivotDensity;

  const expectedCount =
    (mean * (countVariance * sum - covariance * count) + (sumVariance * count - covariance * sum)) / pivotVariance;
  const countError = Math.sqrt(determinant / pivotVariance);
  const logPositiveCountTerm = logPivotDensity + logNormalCdf(expectedCount / countError);
  return addLogarithms(logPositiveCountTerm, term.logZeroCountTerm);
}

/** If the count is zero, S and N are pure noise, and have a bivariate normal density around (0, 0). */
function computeLogZeroCountTerm({ sum, count, sumVariance, countVariance, covariance }: NoisyRatio): number {
  const determinant = sumVariance * countVariance - covariance * covariance;
  if (!(determinant > 0)) return -Infinity;
  const logPriorWeight = Math.log(ZERO_COUNT_WEIGHT * Math.sqrt(countVariance));
  const logNormaliser = Math.log(2 * Math.PI * Math.sqrt(determinant));
  const squaredDistance =
    (countVariance * sum * sum - 2 * covariance * sum * count + sumVariance * count * count) / determinant;
  return logPriorWeight - logNormaliser - 0.5 * squaredDistance;
}

/** Returns log(e^a + e^b) without overflow. */
function addLogarithms(a: number, b: number): number {
  const high = Math.max(a, b);
  // A term that is smaller by a factor of e^40 is lost in rounding.
  if (high === -Infinity || Math.abs(a - b) > 40) return high;
  return high + Math.log1p(Math.exp(Math.min(a, b) - high));
}
