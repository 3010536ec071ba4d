/** Warns if a cluster has more routers than its rounds can include. */
import { type ClusterPolicy } from '@secagg/schema';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { clusterName } from '../../fleet-directory/fleet-lookup';
import { listWatchKeys } from './fleet-watch';
import { findCapacityProblem, type SizeTerms } from './capacity';
import { hasPairs } from './pair-cluster';
import { findLocalPlan } from './configured-terms';

function readPlan(
  directory: FleetDirectory,
  { cluster }: ClusterPolicy,
): { maxParticipants?: number; plannedKeys: readonly string[] } {
  try {
    const plan = findLocalPlan(directory, cluster);
    return { maxParticipants: plan?.maxParticipants, plannedKeys: listWatchKeys(plan?.watch) };
  } catch {
    // An unreadable configuration must not block a revocation or a renewal. The coordinator also reports its limit.
    return { plannedKeys: [] };
  }
}

export function warnAboutRoundLimit(
  directory: FleetDirectory,
  terms: SizeTerms,
  cluster: ClusterPolicy,
  routers: number,
): string[] {
  const { maxParticipants = Infinity, plannedKeys } = readPlan(directory, cluster);
  const effect = `rounds in cluster ${clusterName(cluster.cluster, directory)} cannot include all ${routers} routers`;
  const problem = hasPairs(cluster) && findCapacityProblem(terms, cluster, { routers, plannedKeys });
  if (problem) return [`${effect}: ${problem}`];
  if (routers <= maxParticipants) return [];
  return [
    `${effect}, because ${directory.at('parties', 'coordinator', 'coordinator.json')} sets maxParticipants to ` +
      `${maxParticipants}; remove that setting there and in any copy that the coordinator uses, and restart the coordinator`,
  ];
}
