/** Adds the noisy number of scores to a served result, because the sampling error of quality depends on it. */
import { type DecodedSums } from './decode';
import { type NoisySums, type PoolableRound } from './pool-rounds';

/** @param totals the sums from which each pair of the result was decoded */
export function addScoreCounts<Result extends DecodedSums>(
  result: Result,
  { fields }: PoolableRound['layout'],
  totals: ReadonlyMap<string, NoisySums>,
): Result {
  const offset = fields.findIndex(({ name }) => name === 'quality_samples');
  const details = Object.entries(result.details).map(([key, decoded]) => {
    const units = totals.get(key)?.sums[offset];
    if (units === undefined || decoded.unclamped.quality_score === undefined) return [key, decoded] as const;
    return [key, { ...decoded, quality_samples: Math.round(units / fields[offset].scale) }] as const;
  });
  return { ...result, details: Object.fromEntries(details) };
}
