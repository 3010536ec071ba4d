/** Recognises the clusters that had sampled rounds. The command and the node must agree on them. */
import { type ClusterPolicy, type FleetPolicy } from '@secagg/schema';
import { SAMPLED_ROUND_VERSION } from '@secagg/schema/internal/messages/round';

/** Returns true if this policy allowed sampled rounds in the cluster, whatever the coordinator's plan selected. */
export const hadSampledRounds = (policy: Pick<FleetPolicy, 'protocol_versions'>, cluster: ClusterPolicy): boolean =>
  policy.protocol_versions?.includes(SAMPLED_ROUND_VERSION) === true &&
  cluster.privacy_units.includes('request') &&
  !cluster.layout?.pairs &&
  !cluster.verified_inputs;
