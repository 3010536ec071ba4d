/**
 * The rules by which the schedule of a vector cluster differs from other schedules. Trainers compute each vector from
 * the previous result, so a round that starts before they have that result sums only noise.
 *
 * A node without a vector sends zeros, so the coordinator cannot know whether vectors are ready. The interval therefore
 * starts at the previous result. `maxRounds` counts published rounds, because round numbers include aborts.
 */
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { type ClusterPlan, type Trigger } from '../cluster-config';

/** The longest time that nodes get to reconnect and fetch the last result after the coordinator has started. */
const MAX_START_DELAY_MS = 60_000;
/** A round that the committee cannot open lasts as long as its epoch, so the schedule continues after this time. */
const MAX_RESULT_WAIT_MS = 600_000;

/** Returns true if the cluster has published all of its planned rounds. */
export const isScheduleFinished = (state: CoordinatorState, { cluster, maxRounds = Infinity }: ClusterPlan): boolean =>
  (pastRounds(state, cluster).vectors?.published ?? 0) >= maxRounds;

/** Returns true if the cluster sums vectors and its latest round has not finished. */
export function isAwaitingResult(state: CoordinatorState, { cluster, vector }: ClusterPlan, nowMs: number): boolean {
  const latest = vector && state.rounds.get(roundKey(cluster, pastRounds(state, cluster).announced));
  if (!latest || isFinalPhase(latest.phase)) return false;
  return nowMs < latest.verified.config.deadline_ms + MAX_RESULT_WAIT_MS;
}

/** Returns true if the coordinator started so recently that the trainers may not have the last result yet. */
export function isAwaitingReconnection(
  state: CoordinatorState,
  { cluster, vector }: ClusterPlan,
  trigger: Trigger,
  uptimeMs: number,
): boolean {
  if (!vector || trigger.kind === 'manual' || pastRounds(state, cluster).announced === 0) return false;
  const intervalMs = trigger.kind === 'interval' ? trigger.everyMs : trigger.atMostEveryMs;
  return uptimeMs >= 0 && uptimeMs < Math.min(intervalMs, MAX_START_DELAY_MS);
}
