/**
 * With a limit on scores, the noisy count of scores decides whether quality opens, and is also the denominator of its
 * mean. Near the threshold, only the rounds whose noise raised the count are decrypted, so the mean tends towards 0.5.
 * Pooling does not reduce that error (docs/design/privacy-analysis.md, "Quality near the threshold").
 */
import { isWatchKey } from '../signal/watch-keys';
import { type KeyedLayout, THRESHOLD_DEVIATIONS } from './presence';

interface SelectedSums {
  readonly sums: ArrayLike<number>;
  readonly noiseVariance: number;
  /** In a total, the noise of the rounds that opened each key. */
  readonly noiseByKey?: ArrayLike<number> | undefined;
  /** The number of rounds in a total. Defaults to 1. */
  readonly rounds?: number | undefined;
}

/**
 * By Stein's identity ("Estimation of the Mean of a Multivariate Normal Distribution", 1981, lemma 1), the bias of a
 * truncated normal variable, in deviations, equals its density at the threshold. This kernel estimates that density. Its
 * mean is within 0.2 of the bias unless the true count is more than one deviation below the threshold, where few rounds open.
 */
const estimateDensity = (deviations: number): number => 4 * Math.exp(-3 * Math.max(0, deviations));

/**
 * Estimates the units by which the `quality_samples` of the key at index `k` is too high. The result is 0 unless that
 * count opened the key's quality.
 *
 * A total of cohorts does not show each round's count. The estimate divides it equally among as many rounds as can have
 * reached the threshold. That is too low if some rounds had far more scores than others, but those then outweigh the bias.
 */
export function estimateScoreBias(
  { keys, fields }: KeyedLayout,
  { sums, noiseVariance, noiseByKey, rounds = 1 }: SelectedSums,
  k: number,
): number {
  const offset = fields.findIndex((field) => field.as_presence);
  const units = offset < 0 || isWatchKey(keys[k]) ? 0 : sums[k * fields.length + offset];
  if (units === 0 || noiseVariance === 0) return 0;
  const { max_scores: cap = 0, scale } = fields[offset];
  const noise = Math.sqrt(noiseVariance / rounds);
  const withPair = Math.round((rounds * (noiseByKey?.[k] ?? noiseVariance)) / noiseVariance);
  const open = Math.max(1, Math.min(withPair, Math.floor(units / (cap * scale + THRESHOLD_DEVIATIONS * noise))));
  return open * noise * estimateDensity((units / open - cap * scale) / noise - THRESHOLD_DEVIATIONS);
}
