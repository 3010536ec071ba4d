/** Reports the requests that a node lost because of periods. */
import { type RouterNodeStatus } from '@secagg/client';
import { type Condition } from '@secagg/conditions/condition';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { requestsExpired, retentionBelowPeriod } from './period-conditions';

const RECENT_MS = DAY_MS;

/** Returns true for the reasons that a healthy node also has, which therefore cause no warning. */
export const isRoutineExpiry = (reason: string): boolean => reason === 'unsampled' || reason === 'late';

export function checkPeriods({ periods, now }: RouterNodeStatus): Condition[] {
  if (!periods) return [];
  if (periods.is_retention_too_short) return [retentionBelowPeriod({ periodMs: periods.min_ms })];
  const { expired, last_expired_at: lastAt } = periods;
  if (lastAt === null || Date.parse(now ?? lastAt) - Date.parse(lastAt) > RECENT_MS) return [];
  const counts = Object.entries(expired).filter(([reason, count]) => count > 0 && !isRoutineExpiry(reason));
  return [requestsExpired({ lastAt, counts })];
}
