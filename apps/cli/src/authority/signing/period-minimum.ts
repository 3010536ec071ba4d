/** Makes the signed minimum of a cluster with periods follow the number of its routers. */
import { applyPeriodQuorum, isClusterMember } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { type FleetRecord } from '../../fleet-directory/fleet-record';

/** The minimum that the operator chose for each cluster, before periods raise it. */
export type ChosenMinimums = NonNullable<FleetRecord['chosen_minimums']>;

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

export const countClusterRouters = (directory: FleetDirectory, cluster: ClusterPolicy): number =>
  listCountedRouters(directory).filter((id) => isClusterMember(cluster, id)).length;

/** Returns the minimum for these routers. A directory that has no record of the operator's choice never lowers it. */
export function computeMinimum(
  cluster: ClusterPolicy,
  routers: readonly string[],
  minimums: ChosenMinimums = {},
): number {
  if (!cluster.periods) return cluster.min_participants_per_group;
  const chosen = minimums[cluster.cluster] ?? cluster.min_participants_per_group;
  const count = routers.filter((id) => isClusterMember(cluster, id)).length;
  return applyPeriodQuorum(chosen, count, cluster.min_assumed_colluders);
}

export const applyMinimums = (
  clusters: readonly ClusterPolicy[],
  routers: readonly string[],
  minimums?: ChosenMinimums,
): ClusterPolicy[] =>
  clusters.map((cluster) => ({ ...cluster, min_participants_per_group: computeMinimum(cluster, routers, minimums) }));
