/**
 * Lets a round's minimum number of routers follow the size of the fleet (docs/design/adr/0066). Each router adds enough
 * noise for a round of the minimum size, so a minimum far below the actual participation wastes accuracy.
 */
import { type CoordinatorState, pastRounds } from '@secagg/protocol';
import { getAdaptiveMinimum } from '@secagg/schema';
import { type ClusterPlan } from '../cluster-config';

/** Returns the plan for the next round. After a round that was not published, the configured minimum applies. */
export function withAdaptiveMinimum(state: CoordinatorState, plan: ClusterPlan): ClusterPlan {
  const { participants } = pastRounds(state, plan.cluster);
  // The sizes of several groups vary from round to round, so a tight minimum would often fail.
  if (plan.adaptiveMinimum !== true || plan.groups > 1 || participants === undefined) return plan;
  const minimum = getAdaptiveMinimum(Math.min(participants, plan.maxParticipants));
  return minimum > plan.minParticipantsPerGroup ? { ...plan, minParticipantsPerGroup: minimum } : plan;
}
