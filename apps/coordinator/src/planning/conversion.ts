/** Handles the plans that a cluster has from before `secagg fleet upgrade`. */
import { type FleetView } from '@secagg/protocol/internal';
import { type ClusterPlan } from '../cluster-config';

/** Signed pairs protect requests, so a converted cluster ignores a unit `router` that remains in its plan. */
export function withSignedUnit({ policy }: Pick<FleetView, 'policy'>, plan: ClusterPlan): ClusterPlan {
  const hasPairs = policy.clusters.some(({ cluster, layout }) => cluster === plan.cluster && layout?.pairs);
  if (!hasPairs || plan.vector || plan.privacy.unit === 'request') return plan;
  return { ...plan, privacy: { ...plan.privacy, unit: 'request', routerClipNorm: undefined } };
}
