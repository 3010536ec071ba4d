/** Makes the signed minimum of a cluster with periods follow the number of its routers. */
import { isClusterMember } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { applyPeriodQuorum } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { type ChosenMinimums } from '@secagg/protocol/internal/policy/draft';
import { getLowestMinimum } from '@secagg/protocol/internal/policy/terms/quorum-reliance';
import { type Certificate, type ClusterPolicy } from '@secagg/schema';
import { rosterMessage } from '@secagg/schema/internal/messages/fleet';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';

function listRouters(certificates: readonly Certificate[], revokedSerials: readonly number[]): string[] {
  const revoked = new Set(revokedSerials);
  return certificates.flatMap(({ id, roles, serial }) => (roles.includes('router') && !revoked.has(serial) ? id : []));
}

/** Returns the routers of the next roster. */
const listCertifiedRouters = (directory: FleetDirectory): string[] =>
  listRouters(
    directory.certificates().map(({ certificate }) => certificate),
    directory.record().revoked_serials,
  );

/** Returns the routers of the latest signed roster, which are those that the members count. */
export function listRosterRouters(directory: FleetDirectory): string[] {
  const roster = directory.document('roster');
  return roster ? listRouters(directory.onRoster(), rosterMessage.decode(roster.body).revoked_serials) : [];
}

/** Includes the routers of `--nodes` that have not joined, because the coordinator could withhold their enrolments. */
export function listCountedRouters(directory: FleetDirectory): string[] {
  const { invitations = {}, used_invitations: used, init_options: init } = directory.record();
  const named = JSON.parse(init?.['--nodes'] ?? '[]') as string[];
  const invited = Object.entries(invitations).flatMap(([key, { id, state }]) =>
    named.includes(id) && state !== 'cancelled' && used?.[key] === undefined ? id : [],
  );
  return [...new Set([...listCertifiedRouters(directory), ...invited])];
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

/**
 * Returns the clusters with their minimums for the next roster. Call it before that roster is saved.
 *
 * Members cannot see invitations, so they could not distinguish a cancelled one from a weaker policy. A minimum
 * therefore never falls further than they accept without consent.
 */
export function applyMinimums(
  directory: FleetDirectory,
  clusters: readonly ClusterPolicy[],
  minimums: ChosenMinimums,
): ClusterPolicy[] {
  const [before, after, counted] = [listRosterRouters, listCertifiedRouters, listCountedRouters].map((list) =>
    list(directory),
  );
  return clusters.map((cluster) => {
    const earlier = { minimum: cluster.min_participants_per_group, routers: countMembers(cluster, before) };
    const lowest = getLowestMinimum(earlier, countMembers(cluster, after));
    const minimum = computeMinimum(cluster, counted, minimums);
    return { ...cluster, min_participants_per_group: Math.max(minimum, lowest) };
  });
}
