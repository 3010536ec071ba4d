/** Counts the rows that a round with quotas is about to claim, from the stored totals. */
import { type RoundConfig } from '@secagg/schema';
import { type ObservationTables } from '../../store/observations/observation-tables';
import { type QuotaSampler } from '../../store/observations/sample/quota-sampler';

export interface ClaimedRows extends Record<'earlier' | 'listed' | 'unlisted', number> {
  /** An upper bound on the listed rows that the round will count. */
  readonly allowed: number;
}

/**
 * Divides the waiting rows into those before the round's period, and the period's listed and unlisted rows.
 * @param keys the keys that the round counts
 */
export function countClaimedRows(
  { observations, buckets }: Pick<ObservationTables, 'observations' | 'buckets'>,
  sampler: QuotaSampler,
  { start_ms: startMs = 0 }: RoundConfig,
  keys: readonly string[],
): ClaimedRows {
  const counts = { earlier: 0, listed: 0, unlisted: 0, allowed: 0 };
  const byPair = new Map<string, number>();
  const addRows = (servedKey: string, rows: number): void => {
    const pair = buckets.getBucket(servedKey);
    byPair.set(pair, (byPair.get(pair) ?? 0) + rows);
  };
  for (const { servedKey, waiting } of observations.served.countWaiting()) addRows(servedKey, waiting);
  for (const [, servedKey, rows] of observations.waiting.countByArrival(null, [startMs], true)) {
    addRows(servedKey, -rows);
    counts.earlier += rows;
  }
  const listed = new Set(keys);
  for (const [pair, rows] of byPair) {
    counts[listed.has(pair) ? 'listed' : 'unlisted'] += rows;
    if (listed.has(pair)) counts.allowed += Math.min(rows, sampler.getLimits(pair).requests);
  }
  return counts;
}
