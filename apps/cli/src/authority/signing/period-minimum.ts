/** Makes the signed minimum of a cluster with periods follow the number of its routers. */
import { applyPeriodQuorum, type ChosenMinimums, isClusterMember } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';

/** Includes the routers of `--nodes` that have not joined, because the coordinator could withhold their enrolments. */
export function listCountedRouters(directory: FleetDirectory): string[] {
  const { revoked_serials: revoked, invitations = {}, used_invitations: used, init_options: init } = directory.record();
  const named = JSON.parse(init?.['--nodes'] ?? '[]') as string[];
  const certified = directory
    .certificates()
    .flatMap(({ certificate: { id, roles, serial } }) =>
      roles.includes('router') && !revoked.includes(serial) ? id : [],
    );
  const invited = Object.entries(invitations).flatMap(([key, { id, state }]) =>
    named.includes(id) && state !== 'cancelled' && used?.[key] === undefined ? id : [],
  );
  return [...new Set([...certified, ...invited])];
}

export const countMembers = (cluster: ClusterPolicy, routers: readonly string[]): number =>
  routers.filter((id) => isClusterMember(cluster, id)).length;

export const countClusterRouters = (directory: FleetDirectory, cluster: ClusterPolicy): number =>
  countMembers(cluster, listCountedRouters(directory));

/** Returns the minimum for these routers. A directory that has no record of the operator's choice never lowers it. */
export function computeMinimum(
  cluster: ClusterPolicy,
  routers: readonly string[],
  minimums: ChosenMinimums = {},
): number {
  if (!cluster.periods) return cluster.min_participants_per_group;
  const chosen = minimums[cluster.cluster] ?? cluster.min_participants_per_group;
  return applyPeriodQuorum(chosen, countMembers(cluster, routers), cluster.min_assumed_colluders);
}

export const applyMinimums = (
  clusters: readonly ClusterPolicy[],
  routers: readonly string[],
  minimums?: ChosenMinimums,
): ClusterPolicy[] =>
  clusters.map((cluster) => ({ ...cluster, min_participants_per_group: computeMinimum(cluster, routers, minimums) }));
