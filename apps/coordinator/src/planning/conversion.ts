/**
 * Handles a cluster of reward signals whose policy signs no pairs. Such a cluster is in a mode that no longer runs, so
 * it starts no round until its authority converts it with `secagg fleet upgrade`. Ordinary rounds are no substitute,
 * because they could share more than the nodes' owners have accepted.
 */
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type ClusterPlan } from '../cluster-config';
import { summarise } from '../conditions/render';
import { clusterUnconverted } from '../conditions/service-conditions';
import { findCluster } from '../fleet/routers';

/** Returns false for a cluster that the policy does not list, which has a problem of its own. */
export function isUnconverted(view: FleetView, { cluster, vector }: ClusterPlan): boolean {
  const policy = findCluster(view, cluster);
  return policy !== undefined && !policy.layout?.pairs && !vector;
}

/** Returns the problem and its remedy as one text, for an error, the log or `--check-config`. */
export function describeConversion({ cluster }: ClusterPlan): string {
  const { detail, action } = summarise(clusterUnconverted({ cluster }));
  return `${detail}; ${action}`;
}

/** Signed pairs protect requests. A plan that replicas have stored before the conversion can still have another unit. */
export function withSignedUnit(plan: ClusterPlan): ClusterPlan {
  if (plan.vector || plan.privacy.unit === 'request') return plan;
  return { ...plan, privacy: { ...plan.privacy, unit: 'request', routerClipNorm: undefined } };
}
