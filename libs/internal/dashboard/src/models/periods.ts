/** Converts the period that the table of models shows to a number of rounds. */
import { type PublishedSignal } from '@secagg/coordinator-api';
import { DAY_MS } from '@secagg/schema/internal';

export const PERIOD_LABELS = { round: 'Last round', day: 'Last day', week: 'Last week' };
export type Period = keyof typeof PERIOD_LABELS;

/** Without this allowance, a day would sometimes include two daily rounds. */
const JITTER_MS = 300_000;

/** Returns the `rounds` parameter for a period that ends with the latest round. Skipped rounds count towards it. */
export function countRounds(pooled: PublishedSignal['pooled'], period: Period): number {
  if (period === 'round' || !pooled?.timestamps) return 1;
  const times = pooled.timestamps.map(Date.parse);
  const startMs = times[0] - (period === 'day' ? 1 : 7) * DAY_MS + JITTER_MS;
  const included = pooled.rounds.filter((_, i) => times[i] > startMs);
  const first = Math.min(...included);
  return included.length + pooled.skipped.filter(({ round }) => round > first).length;
}
