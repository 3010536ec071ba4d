/** Completes the quality priors of a request's candidates with what their prices suggest. */
import { clamp } from '@secagg/schema/internal/clamp';
import { type Estimates } from '../prior';
import { ASSUMED_QUALITY } from '../quality';

/** The standard deviation of the quality of a model about which only the price is known. */
const UNSCORED_SD = 0.15;
/** The expected gain in quality if the price is higher by a factor of e. Ten times the price gives 4.6 points. */
const QUALITY_PER_LOG_PRICE = 0.02;
/** Prices are clamped to this range, because a free or self-hosted model is not therefore a bad model. */
const MIN_USD_PER_TOKEN = 2e-7;
const MAX_USD_PER_TOKEN = 1e-4;

export interface QualityBelief {
  readonly mean: number;
  readonly sd: number;
}

/**
 * Returns a belief for every candidate. A candidate without a prior is assumed to resemble the others. The price shifts
 * a belief in proportion to its remaining variance, so it has no effect on a model with many scores.
 */
export function estimateQualities(
  priors: readonly (Estimates | undefined)[],
  usdPerToken: readonly (number | undefined)[],
): QualityBelief[] {
  const candidates = priors.map((prior, i) => {
    const sd = prior?.quality?.standard_deviation ?? UNSCORED_SD;
    const price = usdPerToken[i];
    return {
      mean: prior?.quality?.mean,
      sd,
      unexplained: Math.min(1, (sd / UNSCORED_SD) ** 2),
      logPrice: price === undefined ? undefined : Math.log(clamp(price, MIN_USD_PER_TOKEN, MAX_USD_PER_TOKEN)),
    };
  });
  // The predictions for unscored models are centred on the scored models, so prices are compared with theirs.
  const typicalMean = average(candidates, 'mean') ?? ASSUMED_QUALITY;
  const typicalLogPrice = average(candidates, 'logPrice') ?? 0;
  return candidates.map(({ mean = typicalMean, sd, unexplained, logPrice = typicalLogPrice }) => ({
    mean: clamp(mean + unexplained * QUALITY_PER_LOG_PRICE * (logPrice - typicalLogPrice), 0, 1),
    sd,
  }));
}

type Candidate = Partial<Record<'mean' | 'logPrice', number>> & { readonly unexplained: number };

/** Weighs each candidate by how much its scores explain. The extra 0.01 makes unscored candidates count a little. */
function average(candidates: readonly Candidate[], name: 'mean' | 'logPrice'): number | undefined {
  let sum = 0;
  let total = 0;
  for (const { [name]: value, unexplained } of candidates) {
    if (value === undefined) continue;
    const weight = 1.01 - unexplained;
    sum += weight * value;
    total += weight;
  }
  return total > 0 ? sum / total : undefined;
}
