/**
 * With a limit on scores, the noisy count of scores decides whether quality opens, and is also the denominator of its
 * mean. Near the threshold, only the rounds whose noise raised the count are decrypted, so the mean tends towards 0.5.
 * Pooling does not reduce that error (docs/design/privacy-analysis.md, "Quality near the threshold").
 */
import { type FieldSpec } from './fields';
import { THRESHOLD_DEVIATIONS } from './presence';

/**
 * By Stein's identity ("Estimation of the Mean of a Multivariate Normal Distribution", 1981, lemma 1), the bias of a
 * truncated normal variable, in deviations, equals its density at the threshold. This kernel estimates that density. Its
 * mean exceeds the bias unless the true count is more than two deviations below the threshold, where rounds rarely open.
 */
const estimateDensity = (deviations: number): number => 4 * Math.exp(-2 * Math.max(0, deviations));

/**
 * Returns an allowance for the bias of one round's count of scores, in units.
 * @param units the noisy count of a pair whose quality is open
 */
export function estimateSelectionBias(
  { max_scores: cap = 0, scale }: FieldSpec,
  units: number,
  noiseVariance: number,
): number {
  const noise = Math.sqrt(noiseVariance);
  return noise && noise * estimateDensity((units - cap * scale) / noise - THRESHOLD_DEVIATIONS);
}
