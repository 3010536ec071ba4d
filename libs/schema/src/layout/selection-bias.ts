/**
 * With a limit on scores, the noisy count of scores decides whether quality opens, and is also the denominator of its
 * mean. Near the threshold, only the rounds whose noise raised the count are decrypted, so the mean tends towards 0.5.
 * Pooling does not reduce that error (docs/design/privacy-analysis.md, "Quality near the threshold").
 */
import { isWatchKey } from '../signal/watch-keys';
import { type KeyedLayout, THRESHOLD_DEVIATIONS } from './presence';

/**
 * By Stein's identity ("Estimation of the Mean of a Multivariate Normal Distribution", 1981, lemma 1), the bias of a
 * truncated normal variable, in deviations, equals its density at the threshold. This kernel estimates that density. Its
 * mean is within 0.2 of the bias unless the true count is more than one deviation below the threshold, where few rounds open.
 */
const estimateDensity = (deviations: number): number => 4 * Math.exp(-3 * Math.max(0, deviations));

/**
 * Estimates the units by which the `quality_samples` of the key at index `k` is too high. The result is 0 unless that
 * count opened the key's quality.
 * @param round the sums of one round, and not a total of several
 */
export function estimateScoreBias(
  { keys, fields }: KeyedLayout,
  { sums, noiseVariance }: { readonly sums: ArrayLike<number>; readonly noiseVariance: number },
  k: number,
): number {
  const offset = fields.findIndex((field) => field.as_presence);
  const units = offset < 0 || isWatchKey(keys[k]) ? 0 : sums[k * fields.length + offset];
  if (units === 0 || noiseVariance === 0) return 0;
  const { max_scores: cap = 0, scale } = fields[offset];
  const noise = Math.sqrt(noiseVariance);
  return noise * estimateDensity((units - cap * scale) / noise - THRESHOLD_DEVIATIONS);
}
