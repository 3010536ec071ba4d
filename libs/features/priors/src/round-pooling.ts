/**
 * Adds up one model–task pair's noisy sums across rounds.
 *
 * A pair is assumed to have the same share of the requests in every round, so the product of the rounds' likelihoods
 * equals the likelihood of one weighted sum. Weighting a log-likelihood by its age is a power prior (Ibrahim and Chen,
 * Statistical Science 15, 2000).
 */
import { DEFAULT_WITHHOLD_BELOW } from '@secagg/schema/internal/layout/decode';
import { TOTALS } from '@secagg/schema/internal/messages/total';
import { type CellEvidence, type Measure, type NoisyRatio, type RoundEvidence } from './evidence';
import { isExact } from './likelihood';
import { type RoundWeight } from './round-weights';

/** Caps the weight of other cohorts in a prior, in requests, because one malicious router there can falsify a total. */
export const MAX_COHORT_MASS = 20;

export interface WeightedCell {
  readonly cell: CellEvidence;
  readonly round: RoundEvidence;
  readonly roundWeight: RoundWeight;
  readonly ageWeight: number;
}

/** Rounds of different kinds are pooled separately, so that idle rounds and other cohorts cannot dilute busy rounds. */
type PoolKind = 'other_cohorts' | 'exact' | 'above_noise' | 'within_noise';

/**
 * Accumulates one pair's ratios. Round k has the weight w_k, the age weight d_k, and about n_k requests per pair:
 *
 *     sums and counts         = scale  × Σ d_k w_k  × (those of round k)
 *     variances, covariance   = scale² × Σ d_k w_k² × (those of round k)
 *     scale                   = Σ d_k w_k n_k / Σ d_k w_k² n_k
 *
 * The variances have d_k instead of d_k², because age tempers the likelihood instead of scaling the data. The scale
 * makes the count equal to the effective sample size, from which the likelihood computes the sampling variance.
 */
export class RatioPool {
  private readonly total = { sum: 0, count: 0, sumVariance: 0, countVariance: 0, covariance: 0 };
  private weightedRequests = 0;
  private squareWeightedRequests = 0;

  add(ratio: NoisyRatio, { requests, weight }: RoundWeight, ageWeight: number): void {
    const valueFactor = ageWeight * weight;
    const varianceFactor = valueFactor * weight;
    const { total } = this;
    total.sum += valueFactor * ratio.sum;
    total.count += valueFactor * ratio.count;
    total.sumVariance += varianceFactor * ratio.sumVariance;
    total.countVariance += varianceFactor * ratio.countVariance;
    total.covariance += varianceFactor * ratio.covariance;
    this.weightedRequests += valueFactor * requests;
    this.squareWeightedRequests += varianceFactor * requests;
  }

  get ratio(): NoisyRatio {
    const scale = this.squareWeightedRequests > 0 ? this.weightedRequests / this.squareWeightedRequests : 1;
    return scaleRatio(this.total, scale, scale * scale);
  }
}

/** Pools one measure of a pair across rounds. Returns one independent ratio for each kind of round. */
export function poolRatios(cells: readonly WeightedCell[], measure: Measure): NoisyRatio[] {
  const pools = new Map<PoolKind, RatioPool>();
  for (const { cell, round, roundWeight, ageWeight } of cells) {
    const ratio = cell.kind === 'measured' ? cell.ratios[measure] : undefined;
    if (!ratio) continue;
    const kind = choosePool(round, ratio);
    const pool = pools.get(kind) ?? new RatioPool();
    pools.set(kind, pool);
    pool.add(ratio, roundWeight, ageWeight);
  }
  return [...pools].map(([kind, { ratio }]) => (kind === 'other_cohorts' ? capCohortMass(ratio) : ratio));
}

function choosePool({ cluster }: RoundEvidence, ratio: NoisyRatio): PoolKind {
  if (cluster === TOTALS) return 'other_cohorts';
  if (isExact(ratio)) return 'exact';
  return isAboveNoise(ratio) ? 'above_noise' : 'within_noise';
}

const isAboveNoise = ({ count, countVariance }: NoisyRatio): boolean =>
  count >= DEFAULT_WITHHOLD_BELOW * Math.sqrt(countVariance);

/** Returns true if the rounds clearly contain requests, but too few latencies to distinguish them from noise. */
export function isLatencyWithheld(cells: readonly WeightedCell[]): boolean {
  const hasValues = (measure: Measure): boolean =>
    poolRatios(cells, measure).some((ratio) => ratio.count > 0 && isAboveNoise(ratio));
  return !hasValues('latency') && hasValues('success');
}

/** Tempers a ratio until its effective sample size, N² / (N + var(N)), is at most `MAX_COHORT_MASS`. */
export function capCohortMass(ratio: NoisyRatio): NoisyRatio {
  const effectiveCount = ratio.count > 0 ? ratio.count ** 2 / (ratio.count + ratio.countVariance) : 0;
  const share = effectiveCount > MAX_COHORT_MASS ? MAX_COHORT_MASS / effectiveCount : 1;
  return scaleRatio(ratio, share, share);
}

const scaleRatio = (ratio: NoisyRatio, valueFactor: number, varianceFactor: number): NoisyRatio => ({
  sum: valueFactor * ratio.sum,
  count: valueFactor * ratio.count,
  sumVariance: varianceFactor * ratio.sumVariance,
  countVariance: varianceFactor * ratio.countVariance,
  covariance: varianceFactor * ratio.covariance,
});
