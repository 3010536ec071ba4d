/** Converts the period that the table of models shows to a number of rounds. */
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { isWithinDays } from '@secagg/schema/internal/layout/pool-rounds';

export const PERIOD_LABELS = { round: 'Last round', day: 'Last day', week: 'Last week' };
export type Period = keyof typeof PERIOD_LABELS;

/** Returns the `rounds` parameter for a period that ends with the latest round. Skipped rounds count towards it. */
export function countRounds(pooled: PublishedSignal['pooled'], period: Period): number {
  if (period === 'round' || !pooled?.timestamps) return 1;
  const times = pooled.timestamps.map(Date.parse);
  const isInPeriod = (timeMs: number): boolean => isWithinDays(period === 'day' ? 1 : 7, timeMs, times[0]);
  const included = pooled.rounds.filter((_, i) => isInPeriod(times[i]));
  const first = Math.min(...included);
  const skipped = pooled.skipped.filter(
    ({ round, timestamp }) => round > first || (timestamp !== undefined && isInPeriod(Date.parse(timestamp))),
  );
  return included.length + skipped.length;
}
