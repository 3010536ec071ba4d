/** Marks the means of signals that are only lower bounds, because the routers clipped some of their values. */
import { BOUNDED_MEASURES } from '../signal/measures';
import { type DecodedSums, type KeyDetails, type Withheld } from './decode';
import { createMeanReader, isLowerBound } from './mean-sums';
import { type PoolableRound, type PooledSums } from './pool-rounds';

/**
 * Adds `clipped` to the details of a pair whose count of clipped values stands out from the noise. A cost then leaves
 * its entry, and measured-entries.ts decides how a latency is served.
 * @param totals the sums from which each pair of the result was decoded
 */
export function markClippedMeans<Result extends DecodedSums>(
  result: Result,
  { fields }: PoolableRound['layout'],
  totals: ReadonlyMap<string, PooledSums>,
): Result {
  const counted = BOUNDED_MEASURES.filter(({ name }) => fields.some((field) => field.name === `${name}_clipped`));
  if (counted.length === 0) return result;
  const entries = { ...result.signal.reward_signals };
  const details: Record<string, KeyDetails> = { ...result.details };
  const withheld: Withheld[] = [...result.withheld];
  for (const [key, total] of totals)
    for (const { name, mean, bound } of counted) {
      const pair = Object.hasOwn(details, key) ? details[key] : undefined;
      const value = pair?.unclamped[mean];
      if (!pair || value === undefined || (name === 'latency' && pair.latency_withheld)) continue;
      const sums = createMeanReader({ ...total, layout: { keys: [key], fields } }, name)?.(0);
      if (!sums?.clipped || !isLowerBound(sums.clipped)) continue;
      const share = Math.min(1, sums.clipped.count / sums.count);
      const raise = `${bound.flag} in the policy, and ${bound.option} or request_bounds.${bound.declared} at each router`;
      details[key] = { ...pair, clipped: { ...pair.clipped, [mean]: { share, raise } } };
      if (name === 'latency') continue;
      const low = Math.max(0, (entries[key][mean] ?? 0) - 2 * (pair.standard_errors[mean] ?? 0));
      details[key] = { ...details[key], cost_range: { low, high: null } };
      entries[key] = { ...entries[key] };
      delete entries[key][mean];
      withheld.push({ key, measure: mean, reason: 'lower_bound' });
    }
  return { ...result, signal: { ...result.signal, reward_signals: entries }, details, withheld };
}
