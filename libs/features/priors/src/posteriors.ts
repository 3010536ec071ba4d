/**
 * Computes the posterior of one model–task pair's mean, from exact observations and noisy sums.
 *
 * The density is the product of the exact evidence and the likelihood of `likelihood.ts`, and is integrated on a grid.
 * Adding noisy counts to a Beta distribution would ignore the noise, the delta method fails for small counts, and
 * Markov chain Monte Carlo is slow and non-deterministic.
 */
import { clamp } from '@secagg/schema/internal/clamp';
import { findMeasureBound } from '@secagg/schema/internal/layout/fields';
import { findHistogram, KNOTS } from '@secagg/schema/internal/layout/histogram';
import { fitBeta } from './beta';
import { resolveClipping } from './clipped-evidence';
import { type NoisyRatio, type Summary } from './evidence';
import { type HistogramMeasureName, type RangeEvidence, resolveHistograms } from './histogram-evidence';
import { combineEvidence } from './likelihood';
import { type Beta, type Prior } from './prior';
import { isLatencyWithheld, poolRatios, type WeightedCell } from './round-pooling';
import { computeMoments } from './special';

/** The bounds to use if no round specifies any. They match the default bounds of a signal. */
const DEFAULT_BOUNDS = { latency: 60, cost: 1e-4 };
/** Without a histogram, no estimate is below this fraction of the bound. */
const MIN_FRACTION = 1e-4;
/** The weight of the assumed variation, in requests, when it is blended with the router's observed variation. */
const VARIATION_REQUESTS = 10;

/** Returns the estimate that own requests alone approach if their mean is lower, as for a free model. */
export const getMinEstimate = (measure: HistogramMeasureName): number => MIN_FRACTION * DEFAULT_BOUNDS[measure];

/**
 * Returns the posterior of a success rate or a mean score p. Exact evidence updates the Beta prior in closed form. If
 * there is noisy evidence too, the result is the Beta distribution with the mean and variance of this density:
 *
 *     p^(alpha - 1) × (1 - p)^(beta - 1) × L(p)
 *
 * @param exact The observations without noise.
 * @param rounds Independent evidence from rounds.
 */
export function estimateRate(prior: Beta, exact: Pick<Summary, 'count' | 'sum'>, rounds: readonly NoisyRatio[]): Beta {
  const { count, sum, isExact, getNoisyLogLikelihood } = combineEvidence(exact, rounds);
  const successes = Math.max(0, sum);
  const failures = Math.max(0, count - successes);
  const alpha = prior.alpha + successes;
  const beta = prior.beta + failures;
  if (isExact) return { alpha, beta };
  const logDensity = (p: number): number =>
    (alpha - 1) * Math.log(p) + (beta - 1) * Math.log1p(-p) + getNoisyLogLikelihood(p, p * (1 - p));
  return fitBeta(computeMoments(logDensity, 0, 1));
}

/**
 * Returns the posterior of a mean latency or cost μ, or null if no values were reported. The prior is flat in log μ.
 *
 * One value has the variance φ μ². For n exact values with the sum s, the Gamma quasi-likelihood (McCullagh and Nelder,
 * Generalized Linear Models, 1989) gives this log-density:
 *
 *     -(n / φ) × (log μ + s / (n μ)) + log L(μ)
 *
 * @param assumedVariation The coefficient of variation to assume until the router's own values reveal it.
 */
export function estimatePositiveMean(
  measure: HistogramMeasureName,
  own: Summary,
  cells: readonly WeightedCell[],
  assumedVariation: number,
): Prior['latency_s'] {
  const histograms = resolveHistograms(cells, measure);
  const { cells: resolved, ranges: openRanges, lowerBound } = resolveClipping(histograms.cells, measure);
  const ranges = [...histograms.ranges, ...openRanges];
  const ratios = poolRatios(resolved, measure);
  if (own.count === 0) {
    if (ratios.length + ranges.length === 0) return null;
    if (measure === 'latency' && lowerBound === undefined && isLatencyWithheld(resolved)) return null;
  }

  const dispersion = estimateDispersion(own, assumedVariation);
  const evidence = combineEvidence(own, ratios);
  const { count, getNoisyLogLikelihood } = evidence;
  const sum = Math.max(0, evidence.sum);
  const logDensity = (logMean: number): number => {
    const mean = Math.exp(logMean);
    const exactTerm = count > 0 ? -(count / dispersion) * (logMean + sum / (count * mean)) : 0;
    return exactTerm + getNoisyLogLikelihood(mean, dispersion * mean * mean) + weighRanges(ranges, logMean, dispersion);
  };

  // The router's own measurements can exceed the bound used in rounds.
  const ends = openRanges.map((range) => range.high);
  const high = Math.max(findBound(cells, measure), count > 0 ? (10 * sum) / count : 0, ...ends);
  const low = hasHistogram(cells, measure) ? KNOTS[measure][1] / 16 : high * MIN_FRACTION;
  const { mean, variance } = computeMoments(logDensity, Math.log(low), Math.log(high), Math.exp);
  // `shape` and `rate` describe the Gamma distribution with these moments.
  const gamma = {
    mean,
    standard_deviation: Math.sqrt(variance),
    shape: (mean * mean) / variance,
    rate: mean / variance,
  };
  return lowerBound === undefined ? gamma : { ...gamma, lower_bound: lowerBound };
}

/**
 * Returns the log-density that ranges add. Every mean within a range is equally likely, so that two standard deviations
 * of the posterior reach both ends. Outside, the density falls with the sampling error of the range's requests.
 */
const weighRanges = (ranges: readonly RangeEvidence[], logMean: number, dispersion: number): number =>
  ranges.reduce((sum, { low, high, requests, isOpen }) => {
    const nearest = clamp(logMean, Math.log(low), Math.log(high));
    const distance = isOpen && logMean > nearest ? 0 : logMean - nearest;
    // The first term converts the prior, which is flat in log μ, to one that is flat in μ.
    return sum + nearest / ranges.length - (Math.max(1, requests) * distance ** 2) / (2 * dispersion);
  }, 0);

/** Returns φ, the squared coefficient of variation. It approaches the observed value as the own requests grow. */
function estimateDispersion({ count, sum, squares }: Summary, assumedVariation: number): number {
  const mean = sum / count;
  const isMeasurable = count > 1 && mean > 0;
  const observed = isMeasurable ? Math.max(0, squares / count - mean * mean) / (mean * mean) : 0;
  const weight = isMeasurable ? count : 0;
  return (weight * observed + VARIATION_REQUESTS * assumedVariation * assumedVariation) / (weight + VARIATION_REQUESTS);
}

/** Returns the highest value that a request could contribute to any of the rounds. */
function findBound(cells: readonly WeightedCell[], measure: HistogramMeasureName): number {
  const bounds = cells
    .map(({ round: { source } }) =>
      source.kind === 'sums' ? findMeasureBound(source.layout.fields, measure) : undefined,
    )
    .filter((bound) => bound !== undefined);
  return bounds.length > 0 ? Math.max(...bounds) : DEFAULT_BOUNDS[measure];
}

const hasHistogram = (cells: readonly WeightedCell[], measure: HistogramMeasureName): boolean =>
  cells.some(({ round: { source } }) => source.kind === 'sums' && findHistogram(source.layout.fields, measure));
