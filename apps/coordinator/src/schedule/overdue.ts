/** Detects a late result from the journal, so that every replica agrees and a restart changes nothing. */
import { type Condition } from '@secagg/conditions/condition';
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { type TriggeredCluster } from '../cluster-config';
import { resultOverdue } from '../conditions/schedule-conditions';
import { getActiveDuration } from '../planning/duration';
import { type NextRound } from './next-round';

/** A round waits up to ten minutes for absent routers, and the committee has 5 to 14 minutes to decide. */
const GRACE_MS = 15 * 60_000;

/** @param canStart Whether to advise the operator to start a round. */
export function checkOverdue(
  state: CoordinatorState,
  { plan, trigger }: TriggeredCluster,
  next: NextRound,
  canStart: boolean,
  nowMs: number,
): Condition[] {
  const { cluster } = plan;
  const { announced, announcedAtMs, ended, fruitless, why } = pastRounds(state, cluster);
  const facts = { cluster, canStart };
  // A restored journal may lack the results of its own last rounds and of later ones, so only the next round can be late.
  const skipped = state.numbering.skippedTo.get(cluster) ?? 0;
  for (const { phase, verified } of state.rounds.values()) {
    const { cluster: own, round, deadline_ms: deadlineMs } = verified.config;
    if (own === cluster && round > Math.max(ended, skipped) && !isFinalPhase(phase) && nowMs > deadlineMs + GRACE_MS)
      return [resultOverdue({ ...facts, cause: 'unfinished', round })];
  }
  if (trigger.kind === 'manual' || next.finishedAfter !== undefined) return [];
  const isLate = (startMs: number): boolean => nowMs > startMs + getActiveDuration(state.view, plan) + GRACE_MS;
  // A round that withheld every pair has worked, and only lacked requests.
  const hasFailed = why !== undefined && why !== 'all_withheld' && ended > skipped;
  if (hasFailed && (fruitless > 1 || isLate(announcedAtMs)))
    return [
      resultOverdue({ ...facts, cause: 'failed', round: ended, retry: announced > ended ? announced : undefined }),
    ];
  // An operator's round can last longer than the plan's, and the schedule waits for it.
  if (next.waitsFor.has('contributions')) return [];
  // The readiness check cannot foresee an allocated cost. An old rejection remains recorded after a change of plan.
  const isRejected = next.waitsFor.has('policy') && nowMs >= (next.expectedMs ?? 0);
  if (isRejected || next.waitsFor.has('other')) return [resultOverdue({ ...facts, cause: 'rejected' })];
  return isLate(next.expectedMs ?? Infinity) ? [resultOverdue({ ...facts, cause: 'late' })] : [];
}
