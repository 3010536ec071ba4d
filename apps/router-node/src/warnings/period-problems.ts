/** Reports the requests that a node lost because of periods. */
import { type RouterNodeStatus } from '@secagg/client';
import { type Problem } from '@secagg/node-feature/warning';

const RECENT_MS = 86_400_000;

const CAUSES: Readonly<Record<string, string>> = {
  missed_period: 'arrived outside the periods that this node contributed to',
  unlisted: 'had a model–task pair that the round did not count',
  displaced: 'were observations in a round of signals, or the reverse',
  retention: 'waited longer than observationRetentionHours',
  abandoned: 'were sent to a round whose outcome the node never learned',
  stale: "ended more than one period before they arrived, because of a backlog or because the sender's clock is behind",
};

/** Returns true for the reasons that a healthy node also has, which therefore cause no warning. */
export const isRoutineExpiry = (reason: string): boolean => reason === 'unsampled' || reason === 'late';

export function checkPeriods({ periods, now }: RouterNodeStatus): Problem[] {
  if (!periods) return [];
  if (periods.is_retention_too_short)
    return [
      {
        reason: 'retention_below_period',
        detail: 'this node deletes its data before a period ends, so it cannot take part in rounds',
        action: `set observationRetentionHours to at least ${Math.ceil((2 * periods.min_ms) / 3_600_000)}`,
        severity: 'broken',
      },
    ];
  const { expired, last_expired_at: lastAt } = periods;
  if (lastAt === null || Date.parse(now ?? lastAt) - Date.parse(lastAt) > RECENT_MS) return [];
  const causes = Object.entries(expired).flatMap(([reason, count]) =>
    count > 0 && !isRoutineExpiry(reason) ? `${count} ${CAUSES[reason]}` : [],
  );
  const senderAdvice = expired.stale > 0 ? "check the sender's clock and its export queue, " : '';
  return [
    {
      reason: 'requests_expired',
      detail: `requests have expired without entering a round, most recently at ${lastAt}; in total, ${causes.join(', and ')}`,
      action: `${senderAdvice}keep the node running when a round is due, and run secagg names to find unlisted pairs`,
      severity: 'note',
    },
  ];
}
