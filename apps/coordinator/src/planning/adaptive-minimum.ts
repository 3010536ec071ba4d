/**
 * Lets a round's minimum number of routers follow the size of the fleet. Each router adds enough noise for a round of
 * the minimum size, so a minimum far below the actual participation wastes accuracy.
 *
 * Privacy is unchanged, because participation is public and nodes compute the cost from the announcement.
 */
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { getAdaptiveMinimum } from '@secagg/schema/internal/layout/round-defaults';
import { type ClusterPlan } from '../cluster-config';
import { eligibleRouters } from '../fleet/routers';

/** The time that nodes get to verify an abort, which returns their observations and their budget. */
const RETRY_DELAY_MS = 15_000;

/** Returns the plan for the next round. After an undecided round, the configured minimum applies. */
export function withAdaptiveMinimum(state: CoordinatorState, plan: ClusterPlan): ClusterPlan {
  const { aborted, participants = aborted?.contributions } = pastRounds(state, plan.cluster);
  if (!plan.adaptiveMinimum || participants === undefined) return plan;
  // The roster may have shrunk since that round, and nodes decline a minimum that it cannot reach.
  const routers = eligibleRouters(state.view, plan.cluster).length;
  const minimum = getAdaptiveMinimum(Math.min(participants, routers, plan.maxParticipants));
  return minimum > plan.minParticipantsPerGroup ? { ...plan, minParticipantsPerGroup: minimum } : plan;
}

/**
 * Returns when to retry the latest round, if the committee aborted it and a retry can succeed. Retries are bounded,
 * because each one needs a lower minimum, routers that have returned, or a first failure of another kind.
 * @param haveRoutersReturned Whether enough routers are waiting now, but were not when the round was announced.
 */
export function findRetryTime(
  state: CoordinatorState,
  plan: ClusterPlan,
  haveRoutersReturned: boolean,
): number | undefined {
  const { aborted, announced, ended, why } = pastRounds(state, plan.cluster);
  if (!plan.adaptiveMinimum || !aborted || announced !== ended) return undefined;
  const hasEnoughRouters = aborted.contributions >= plan.minParticipantsPerGroup || haveRoutersReturned;
  const canSucceed = why === 'too_few_routers' ? hasEnoughRouters : !aborted.followsFailure;
  return canSucceed ? aborted.atMs + RETRY_DELAY_MS : undefined;
}
