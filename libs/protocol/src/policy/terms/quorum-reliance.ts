/**
 * A member relies on the smallest sum that can open. That number may follow routers that leave the roster, so that a
 * revocation needs no consent, but not routers that only leave the cluster.
 */
import * as z from 'zod';
import { isClusterMember } from '../../core/fleet/fleet-view';
import { getPeriodQuorum } from '../../core/round/periods';
import { type ClusterWithRoster, relyOn } from '../term';

const quorumSchema = z.object({
  /** The minimum of a round. */
  minimum: z.int(),
  /** The number of the cluster's routers on the roster while that minimum applied. */
  routers: z.int(),
  /** The policy's list of members. Absent in the records of 0.19.0 and earlier. */
  members: z.array(z.string()).optional(),
  /** The routers on the roster that the list omitted. Absent in the same records. */
  outsiders: z.array(z.string()).optional(),
});
type Quorum = z.infer<typeof quorumSchema>;

const isReachable = ({ minimum, routers }: Quorum): boolean => minimum <= routers;

/**
 * Returns the lowest minimum that only follows the roster, and therefore needs no consent. It falls by one for each
 * router that has left. If the earlier roster was too small for any round, only the quorum of periods remains.
 */
export const getLowestMinimum = (earlier: Quorum, routers: number): number =>
  isReachable(earlier)
    ? earlier.minimum - Math.max(0, earlier.routers - routers)
    : Math.min(earlier.minimum, getPeriodQuorum(routers));

/** Counts the routers that are still on the roster, but that the active policy has removed from the cluster. */
function countExcluded({ members }: Quorum, { outsiders = [] }: Quorum): number {
  const listed = new Set(members);
  return members ? outsiders.filter((id) => listed.size === 0 || listed.has(id)).length : 0;
}

function readQuorum({ policy, cluster, roster }: ClusterWithRoster): Quorum {
  const outsiders = roster.filter((id) => !isClusterMember(cluster, id)).sort();
  const routers = roster.length - outsiders.length;
  // Periods raise the signed minimum, unless several clusters admit every router.
  const followsRoster = cluster.periods && (cluster.members.length > 0 || policy.clusters.length === 1);
  const minimum = Math.max(cluster.min_participants_per_group, followsRoster ? getPeriodQuorum(routers) : 0);
  return { minimum, routers, members: cluster.members, outsiders };
}

export const QUORUM_RELIANCE = relyOn({
  key: 'quorum',
  schema: quorumSchema,
  read: readQuorum,
  describeWeaker: (earlier, active) =>
    active.minimum < getLowestMinimum(earlier, active.routers + countExcluded(earlier, active)) &&
    `a sum needs only ${active.minimum} of ${active.routers} routers instead of ${earlier.minimum} of ${earlier.routers}`,
  // Otherwise, the operator could avoid consent by first signing terms that no round can meet.
  record: (earlier, active) =>
    isReachable(active) || (!isReachable(earlier) && countExcluded(earlier, active) === 0) ? active : earlier,
});
