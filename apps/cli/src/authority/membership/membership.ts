/** Checks that the parties in a fleet directory can fill the committee and the rounds that its policy requires. */
import { shellQuote } from '@secagg/host/shell-quote';
import { minCommitteeSize } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { isClusterMember } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { MIN_HONEST } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { warnAboutClosedPairs } from '@secagg/protocol/internal/policy/terms/pair-minimum';
import { type Certificate, type ClusterPolicy, type FleetPolicy } from '@secagg/schema';
import { type Role } from '@secagg/schema/internal/messages/fleet';
import { listUnrevoked, renewCertificates } from '../signing/documents';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { clusterName } from '../../fleet-directory/fleet-lookup';
import { predictRound, readExpectedRounds, warnAboutLowCap } from '../signing/pair-minimum';
import { warnAboutRoundLimit } from '../policy/round-limit';
import { listCountedRouters } from '../signing/period-minimum';
import { listOpenInvitations } from './invitations';

type Terms = Pick<FleetPolicy, 'committee' | 'clusters' | 'suites'>;

const listValid = (directory: FleetDirectory): Certificate[] =>
  listUnrevoked(directory).filter(({ not_after_ms: endMs }) => directory.now() <= endMs);

/**
 * Adds the committee role to the routers that are candidates, and returns their names. An invited router receives the
 * role when it is approved. The caller must then sign a roster.
 */
export function addCommitteeRoles(directory: FleetDirectory, candidates: readonly string[]): string[] {
  const lacksRole = ({ id, roles }: { id: string; roles: readonly string[] }): boolean =>
    candidates.includes(id) && roles.includes('router') && !roles.includes('committee');
  const record = directory.record();
  const invited = listOpenInvitations(record, directory.now()).filter(lacksRole);
  for (const invitation of invited) invitation.roles = ['committee', 'router'];
  if (invited.length > 0) directory.writeRecord(record);
  const lacking = listValid(directory).filter(lacksRole);
  renewCertificates(
    directory,
    lacking.map((certificate) => ({ ...certificate, roles: [...certificate.roles, 'committee' as const].sort() })),
  );
  return [...new Set([...lacking, ...invited].map(({ id }) => id))];
}

/**
 * Warns if too few parties are certified or invited for rounds to run, or too many for one round, and names the remedy.
 * @param promoted the routers that are about to receive the committee role
 */
export function warnAboutMembership(
  directory: FleetDirectory,
  terms: Terms = directory.policy(),
  promoted: readonly string[] = [],
): string[] {
  const record = directory.findRecord();
  if (!record) return [];
  const parties = [...listValid(directory), ...listOpenInvitations(record, directory.now())];
  const listIds = (role: Role): string[] => [
    ...new Set(parties.filter(({ roles }) => roles.some((held) => held === role)).map(({ id }) => id)),
  ];
  const routers = listIds('router');
  const eligible = [...listIds('committee'), ...routers.filter((id) => promoted.includes(id))];
  return [
    ...warnAboutCommittee(terms.committee, eligible, routers),
    ...terms.clusters.flatMap((cluster) => warnAboutCluster(directory, terms, cluster, routers)),
  ];
}

/** @param routers the fleet's routers that have a valid certificate or an open invitation */
function warnAboutCluster(
  directory: FleetDirectory,
  terms: Terms,
  cluster: ClusterPolicy,
  routers: string[],
): string[] {
  const name = clusterName(cluster.cluster, directory);
  const minimum = cluster.min_participants_per_group;
  const memberCount = routers.filter((id) => isClusterMember(cluster, id)).length;
  const isOnlyCluster = terms.clusters.length === 1;
  const warnings: string[] = [];

  if (cluster.layout && minimum - cluster.min_assumed_colluders < MIN_HONEST)
    warnings.push(
      `no round can run in cluster ${name}, because its minimum leaves only one honest router; raise --min-participants, ` +
        'lower --assumed-colluders, or set SECAGG_MIN_HONEST_PER_GROUP=1 on every node',
    );

  // If several clusters admit every router, only the coordinator knows which routers belong to this one.
  if (cluster.members.length > 0 || isOnlyCluster)
    warnings.push(...warnAboutRoundLimit(directory, terms, cluster, memberCount));

  const expected = readExpectedRounds(directory, cluster, routers);
  if (expected) {
    const prefix = isOnlyCluster ? '' : `in cluster ${name}, `;
    warnings.push(...warnAboutClosedPairs(cluster, predictRound(cluster, expected)).map((warning) => prefix + warning));
    // The cap follows an invited router only once that router counts.
    warnings.push(...warnAboutLowCap(directory, cluster, { ...expected, routers: listCountedRouters(directory) }));
  }

  if (cluster.periods) warnings.push(...warnAboutExpiredRouters(directory, routers));

  if (memberCount < minimum)
    warnings.push(
      `no round can run in cluster ${name}, which needs ${minimum} routers and has ` +
        `${memberCount} invited or certified; add routers with secagg routers invite, or lower the minimum with secagg ` +
        `fleet policy --cluster ${shellQuote(name)} --min-participants N and in the coordinator's configuration`,
    );
  return warnings;
}

function warnAboutExpiredRouters(directory: FleetDirectory, validRouters: readonly string[]): string[] {
  const expired = [...new Set(listCountedRouters(directory)).difference(new Set(validRouters))];
  if (expired.length === 0) return [];
  return [
    `the minimum of a round still counts ${expired.join(', ')}, whose invitations or certificates have expired; run ` +
      'secagg routers revoke NAME, or secagg routers invite NAME --preapprove',
  ];
}

function warnAboutCommittee(
  committee: Terms['committee'],
  eligible: readonly string[],
  routers: readonly string[],
): string[] {
  const { candidates, size } = committee;
  const present = candidates.filter((id) => eligible.includes(id));
  if (present.length >= size) return [];
  const missing = candidates.filter((id) => !present.includes(id));
  const needed = minCommitteeSize(committee);
  const effect =
    present.length < needed
      ? `no round can run, because the committee needs ${needed} candidates and has ${present.length}`
      : 'a committee seat is empty, so rounds stop if another candidate fails';
  const promotable = missing.filter((id) => routers.includes(id));
  const proposed = [...new Set([...present, ...promotable, ...eligible, ...routers])].slice(0, size);
  return [
    `${effect} (not invited or certified for the committee: ${missing.join(', ')}); invite the missing candidates, ` +
      `or run secagg fleet policy --candidates ${proposed.length === size ? proposed.join(',') : 'NAMES'} and then ` +
      'secagg fleet publish',
  ];
}
