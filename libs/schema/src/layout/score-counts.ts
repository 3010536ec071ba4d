/** Adds the noisy number of scores to a served result, because the sampling error of quality depends on it. */
import { type DecodedSums } from './decode';
import { type PoolableRound, type PooledSums } from './pool-rounds';

/** The estimate of the bias is too low for a count that rarely reaches the threshold. */
const BIAS_MARGIN = 1.5;

/**
 * Also widens the standard error of quality by the possible bias of that number (selection-bias.ts).
 * @param totals the sums from which each pair of the result was decoded
 */
export function addScoreCounts<Result extends DecodedSums>(
  result: Result,
  { fields }: PoolableRound['layout'],
  totals: ReadonlyMap<string, PooledSums>,
): Result {
  const offset = fields.findIndex(({ name }) => name === 'quality_samples');
  const details = Object.entries(result.details).map(([key, decoded]) => {
    const { sums, scoreBias = 0 } = totals.get(key) ?? {};
    const [units, quality] = [sums?.[offset], decoded.unclamped.quality_score];
    if (units === undefined || quality === undefined) return [key, decoded] as const;
    const bias = (BIAS_MARGIN * (quality - 0.5) * scoreBias) / (units - scoreBias);
    const errors = decoded.standard_errors;
    const widened = bias === 0 ? errors : { ...errors, quality_score: Math.hypot(errors.quality_score ?? 0, bias) };
    const scores = Math.round(units / fields[offset].scale);
    return [key, { ...decoded, standard_errors: widened, quality_samples: scores }] as const;
  });
  return { ...result, details: Object.fromEntries(details) };
}
