/** Applies the active policy's layout to a plan, so that a new policy takes effect without a reload. */
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { applySignedLayout } from '@secagg/protocol/internal/core/round/signed-layout';
import { type ClusterPlan } from '../cluster-config';
import { withSignedUnit } from './conversion';

/** Returns the plan with the fields of its next round. */
export function withActiveFields(view: Pick<FleetView, 'policy'>, plan: ClusterPlan): ClusterPlan {
  const policy = view.policy.clusters.find(({ cluster }) => cluster === plan.cluster);
  return applySignedLayout(policy, withSignedUnit(plan));
}
