/**
 * Lets `maxParticipants` follow the roster, and reports a limit that excludes routers.
 *
 * The machine that admits a node usually cannot edit the coordinator's configuration, so the limit is derived for each
 * round. It is at least 1,000 if that fits, so that small fleets retain their word sizes and deadlines. A configured
 * value is honoured, because closing a round early can be deliberate.
 */
import { type Condition } from '@secagg/conditions/condition';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { type ClusterPlan } from '../cluster-config';
import { roundTooSmall } from '../conditions/service-conditions';
import { eligibleRouters } from '../fleet/routers';
import { withPeriodMinimum } from './periods';
import { predictRoundSize } from './round-size';

/** Sizing a proof is too slow to repeat at every health check. */
const capacities = new WeakMap<ClusterPlan, { readonly view: FleetView; readonly capacity: number }>();

/** Returns the plan with the limit of its next round. */
export function withRosterLimit(view: FleetView, plan: ClusterPlan): ClusterPlan {
  if (!plan.followsRoster) return plan;
  // If no round fits, use the minimum, so that planProblems names the cause.
  const minimum = withPeriodMinimum(view, plan).minParticipantsPerGroup;
  return { ...plan, maxParticipants: Math.max(minimum, getCapacity(view, plan)) };
}

/** Reports if a round cannot include this many routers. */
export function checkParticipantLimit(view: FleetView, plan: ClusterPlan, routers: number): Condition[] {
  const capacity = getCapacity(view, plan);
  const limit = plan.followsRoster ? capacity : Math.min(capacity, plan.maxParticipants);
  // A capacity of 0 means that the plan has another problem, which the readiness check reports.
  if (routers <= limit || capacity === 0) return [];
  if (limit < capacity) return [roundTooSmall({ limit, routers, cause: 'setting' })];
  return [roundTooSmall({ limit, routers, cause: plan.vector ? 'vector' : 'requests' })];
}

function getCapacity(view: FleetView, plan: ClusterPlan): number {
  const known = capacities.get(plan);
  if (known?.view === view) return known.capacity;
  const capacity = findCapacity(view, withPeriodMinimum(view, plan));
  capacities.set(plan, { view, capacity });
  return capacity;
}

/** Returns a limit that fits a round and covers the roster, or else the highest limit that fits. */
function findCapacity(view: FleetView, plan: ClusterPlan): number {
  const tryLimit = (maxParticipants: number): number | undefined => {
    const size = unlessRefused(() => predictRoundSize(view, { ...plan, maxParticipants }));
    return size?.fitsSuite ? size.maxParticipants : undefined;
  };
  const routers = Math.max(1, eligibleRouters(view, plan.cluster).length);
  const limit = tryLimit(Math.max(routers, plan.maxParticipants)) ?? tryLimit(routers);
  if (limit !== undefined) return limit;
  let fitting = 0;
  let excessive = routers;
  while (excessive - fitting > 1) {
    const middle = Math.floor((fitting + excessive) / 2);
    if (tryLimit(middle) === middle) fitting = middle;
    else excessive = middle;
  }
  return fitting;
}
