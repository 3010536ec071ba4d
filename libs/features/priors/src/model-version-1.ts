/**
 * Computes published priors with version 1 of the model, so that packs from earlier releases can still be verified.
 * That version has no brief dips and no rare failures, and it estimates each pair's quality from its own scores only.
 */
import { clamp } from '@secagg/schema/internal/clamp';
import { capMass, fitBeta } from './beta';
import { sumSuccesses } from './catalogue';
import { type KeyEvidence, priorOf, selectCells } from './combine';
import { type RoundEvidence } from './evidence';
import { combineEvidence } from './likelihood';
import { type Prior, type PriorOptions } from './prior';
import { poolRatios } from './round-pooling';
import { weighRounds } from './round-weights';
import { computeMoments } from './special';
import { predictFromOtherPairs } from './success-pooling';

export function computeVersion1Priors(
  keys: readonly string[],
  listed: ReadonlySet<string>,
  { rounds, nowMs }: { readonly rounds: readonly RoundEvidence[]; readonly nowMs: number },
  options: PriorOptions,
): Prior[] {
  const uses = weighRounds(rounds);
  const sums = sumSuccesses(keys, { rounds, nowMs, uses }, options);
  const others = predictFromOtherPairs(sums, { alpha: options.prior_alpha, beta: options.prior_beta });
  // An empty `quality` makes `priorOf` skip its own estimate.
  const catalogue = { uses, others: new Map(keys.map((key, i) => [key, others[i]])), quality: new Map() };
  return keys.map((key) => {
    const evidence = { rounds, nowMs, isListed: listed.has(key), catalogue };
    return { ...priorOf(key, evidence, options), quality: estimateQuality(key, evidence, options) };
  });
}

function estimateQuality(key: string, evidence: KeyEvidence, options: PriorOptions): Prior['quality'] {
  const ratios = poolRatios(selectCells(key, evidence, options).used, 'quality');
  if (ratios.length === 0) return null;
  const { count, sum: total, getNoisyLogLikelihood } = combineEvidence({ count: 0, sum: 0 }, ratios);
  const sum = clamp(total, 0, count);
  const logDensity = (mean: number): number =>
    sum * Math.log(mean) + (count - sum) * Math.log1p(-mean) + getNoisyLogLikelihood(mean, mean * (1 - mean));
  const posterior = computeMoments(logDensity, 0, 1);
  const { mean, variance } = posterior;
  return { mean, standard_deviation: Math.sqrt(variance), ...capMass(fitBeta(posterior), options.max_mass) };
}
