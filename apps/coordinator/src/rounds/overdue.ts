/** Detects a late result from the journal, so that every replica agrees and a restart changes nothing. */
import { type CoordinatorState, pastRounds } from '@secagg/protocol';
import { type TriggeredCluster } from '../cluster-config';
import { getActiveDuration } from './duration';
import { isFinal } from './live-rounds';
import { type Found, type NextRound } from './next-round';

/** A round waits up to ten minutes for absent routers, and the committee has 5 to 14 minutes to decide. */
const GRACE_MS = 15 * 60_000;

export function checkOverdue(
  state: CoordinatorState,
  { plan, trigger }: TriggeredCluster,
  next: NextRound,
  nowMs: number,
): Found[] {
  const { cluster } = plan;
  const { announced, announcedAtMs, ended, fruitless, why } = pastRounds(state, cluster);
  const report = (cause: string, action: string, command: string): Found[] => [
    {
      reason: 'result_overdue',
      detail: `the next result is overdue, because ${cause}`,
      action,
      command,
      severity: 'broken',
    },
  ];
  const showRound = `secagg round status --cluster ${cluster}`;
  const startRound = `secagg round start --cluster ${cluster}`;
  for (const { phase, verified } of state.rounds.values()) {
    const { cluster: own, round, deadline_ms: deadlineMs } = verified.config;
    if (own === cluster && round > ended && !isFinal(phase) && nowMs > deadlineMs + GRACE_MS)
      return report(`round ${round} has not finished`, "restart the committee's nodes", showRound);
  }
  if (trigger.kind === 'manual' || next.finishedAfter !== undefined) return [];
  const isLate = (startMs: number): boolean => nowMs > startMs + getActiveDuration(state.view, plan) + GRACE_MS;
  // A round that withheld every pair has worked, and only lacked requests.
  const hasFailed = why !== undefined && why !== 'all_withheld';
  if (hasFailed && (fruitless > 1 || isLate(announcedAtMs)))
    return announced > ended
      ? report(`round ${ended} failed`, `wait for round ${announced}, which is in progress`, showRound)
      : report(`round ${ended} failed`, 'start another round once the cause is fixed', startRound);
  // An operator's round can last longer than the plan's, and the schedule waits for it.
  if (next.waitsFor.has('contributions')) return [];
  // The readiness check cannot foresee an allocated cost. An old rejection remains recorded after a change of plan.
  const isRejected = next.waitsFor.has('policy') && nowMs >= (next.expectedMs ?? 0);
  if (isRejected || next.waitsFor.has('other') || isLate(next.expectedMs ?? Infinity))
    return report('its round has not started', 'start the round; if that fails, the error names the cause', startRound);
  return [];
}
