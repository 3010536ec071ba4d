/** Takes a cluster without signed pairs out of the modes that no longer run. */
import { hadSampledRounds } from '@secagg/host/sampled-clusters';
import { type ClusterPolicy, type FleetPolicy } from '@secagg/schema';
import { SAMPLED_ROUND_VERSION } from '@secagg/schema/internal/messages/round';

/** Returns the policy without the terms of this cluster that signed pairs exclude. */
export function dropRemovedModes(policy: FleetPolicy, hash: string | undefined): FleetPolicy {
  const clusters = policy.clusters.map((cluster): ClusterPolicy => {
    if (cluster.cluster !== hash) return cluster;
    const { verified_inputs: _limits, ...retained } = cluster;
    return { ...retained, max_groups: 1, privacy_units: ['request'] };
  });
  // The round version applies to the whole fleet, and is the only sign that another cluster's owners must consent.
  if (policy.clusters.some((other) => other.cluster !== hash && hadSampledRounds(policy, other)))
    return { ...policy, clusters };
  const versions = policy.protocol_versions?.filter((version) => version !== SAMPLED_ROUND_VERSION);
  return { ...policy, clusters, ...(versions && { protocol_versions: versions }) };
}

/** Returns a clause that states what the members share in addition after a conversion, or undefined if nothing. */
export function describeFurtherSharing(policy: FleetPolicy, cluster: ClusterPolicy): string | undefined {
  if (cluster.privacy_units.includes('router'))
    return "the noise will protect each request, and no longer a router's whole traffic";
  return hadSampledRounds(policy, cluster)
    ? 'rounds will count all requests, and no longer only a secret sample of the routed ones'
    : undefined;
}

/** Lists the modes that a conversion removes, in the format of a policy's other changes. */
export function listRemovedModes(policy: FleetPolicy, cluster: ClusterPolicy): string[] {
  const { max_groups: groups, privacy_units: units } = cluster;
  return [
    ...(hadSampledRounds(policy, cluster) ? ['sampled rounds: off (was: on)'] : []),
    ...(groups > 1 ? [`groups: 1 (was: up to ${groups})`] : []),
    ...(units.includes('router') ? [`privacy unit: request (was: ${units.join(' or ')})`] : []),
  ];
}
