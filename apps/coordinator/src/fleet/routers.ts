/** Looks up clusters and their routers in the signed fleet documents: the policy and the roster. */
import { type FleetView, listEligibleRouters } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type ClusterPolicy, type PartyId, SecaggError } from '@secagg/schema';

/** Returns a cluster's policy, or undefined if the fleet policy does not list the cluster. */
export function findCluster({ policy }: Pick<FleetView, 'policy'>, cluster: string): ClusterPolicy | undefined {
  return policy.clusters.find((entry) => entry.cluster === cluster);
}

/** Returns a cluster's policy. Throws `not_found` if the fleet policy does not list the cluster. */
export function requireCluster(view: Pick<FleetView, 'policy'>, cluster: string): ClusterPolicy {
  const policy = findCluster(view, cluster);
  if (!policy) throw new SecaggError('not_found', 'the cluster is not in the fleet policy');
  return policy;
}

/** Returns the routers on the roster, excluding those with revoked certificates. */
export const listRosterRouters = (view: FleetView): PartyId[] => listEligibleRouters(view, { members: [] });

/**
 * Returns the routers that may join a cluster's rounds: its listed members, or the whole roster if it lists none. A
 * cluster that is not in the policy also yields the whole roster, so use `requireCluster` to reject such a cluster.
 */
export function eligibleRouters(view: FleetView, cluster: string): PartyId[] {
  return listEligibleRouters(view, findCluster(view, cluster) ?? { members: [] });
}
