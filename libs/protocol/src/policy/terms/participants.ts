/**
 * A cluster's routers, how many of them a round needs, and how many may add no noise. The colluders are the corrupt
 * committee members that may be among its routers, plus any others that the operator assumes.
 *
 * The policy determines which candidates may be routers, because a later roster can change their roles. If it assumes
 * too few colluders, parties reject only its rounds with noise. Rejecting the policy would leave them on an older
 * roster.
 */
import { type PartyId } from '@secagg/schema';
import * as z from 'zod';
import { corruptCandidates } from '../../core/fleet/fleet-view';
import {
  applyPeriodQuorum,
  ASSUMED_ROUTERS,
  type RecommendedQuorum,
  recommendQuorum,
} from '../../core/fleet/recommended-terms';
import { getPeriodQuorum } from '../../core/round/periods';
import { type Draft, type SignedCluster } from '../draft';
import { relyOn, type Term } from '../term';
import { countNoun } from '../wording';
import { isSizedFleet } from './committee';

/** The minimum of a round, and the number of routers on the roster while it applied. */
const quorumSchema = z.object({ minimum: z.int(), routers: z.int() });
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

const countCorrupt = ({ policy, cluster }: SignedCluster): number => corruptCandidates(policy.committee, cluster);

const countOtherColluders = (signed: SignedCluster): number =>
  Math.max(0, signed.cluster.min_assumed_colluders - countCorrupt(signed));

const recommend = (draft: Draft): RecommendedQuorum =>
  recommendQuorum({
    nodes: isSizedFleet(draft)
      ? (draft.facts.nodes ?? Math.max(ASSUMED_ROUTERS, draft.policy.committee.size))
      : Infinity,
    corruptCandidates: countCorrupt(draft),
    otherColluders: draft.options.assumedColluders,
  });

export const members: Term<readonly string[]> = {
  scope: 'cluster',
  option: {
    flags: '--members <ids>',
    group: 'Cluster',
    help: "routers in the cluster, or '*' for every router of the roster",
    parse: ({ membersOrAll }) => membersOrAll,
  },
  default: {
    text: 'every router of the roster',
    // Without a list of members, the policy would have to assume that committee-only candidates are routers too.
    choose: ({ policy, facts: { nodeNames } }) =>
      !nodeNames || policy.committee.candidates.every((id) => nodeNames.includes(id)) ? [] : nodeNames,
  },
  write: ({ cluster }, value) => (cluster.members = [...new Set(value)].sort() as PartyId[]),
  requires: ({ policy, cluster }) =>
    cluster.periods &&
    cluster.members.length === 0 &&
    policy.clusters.length > 1 &&
    'in a fleet with several clusters, a cluster with periods must list its routers; pass --members <ids> for that cluster',
  since: null,
  protection: null,
  wording: {},
  weaker: [],
};

export const assumedColluders: Term<number> = {
  scope: 'cluster',
  option: {
    flags: '--assumed-colluders <n>',
    group: 'Privacy',
    help: 'routers assumed to collude or to add no noise, in addition to up to t-1 committee members',
    parse: ({ count }) => count,
  },
  default: { text: '1', choose: (draft) => recommend(draft).otherColluders },
  // A new committee changes the number of corrupt candidates, so every policy counts the colluders again.
  retain: countOtherColluders,
  write: (draft, others) => (draft.cluster.min_assumed_colluders = countCorrupt(draft) + others),
  requires: (draft) =>
    draft.cluster.min_assumed_colluders >= draft.cluster.min_participants_per_group &&
    `a round of ${draft.cluster.min_participants_per_group} with ${countNoun(countCorrupt(draft), 'corrupt committee member')} ` +
      `and ${countNoun(countOtherColluders(draft), 'other assumed colluder')} has no honest router; raise ` +
      '--min-participants, lower --assumed-colluders, or choose --members that are not candidates',
  since: null,
  protection: null,
  wording: {
    warn: (signed) => [
      countOtherColluders(signed) === 0 &&
        'only corrupt committee members are assumed to collude; if any other router omits or subtracts its ' +
          'noise, every round costs the remaining routers more than their ledgers record',
    ],
  },
  weaker: [
    relyOn({
      key: 'assumed_colluders',
      schema: z.int(),
      read: ({ cluster }) => cluster.min_assumed_colluders,
      describeWeaker: (earlier, active) =>
        active < earlier && `the noise allows for ${active} colluding routers instead of ${earlier}`,
    }),
  ],
};

export const minParticipants: Term<number | 'all'> = {
  scope: 'cluster',
  option: {
    flags: '--min-participants <n>',
    group: 'Privacy',
    help: "minimum number of routers for a round's sum to be decrypted, or all with periods",
    parse:
      ({ positiveCount }) =>
      (text) =>
        text.trim().toLowerCase() === 'all' ? 'all' : positiveCount(text),
  },
  default: { text: 'three quarters of the routers, and 5 of 6', choose: (draft) => recommend(draft).baseMinimum },
  write(draft, value) {
    const { cluster } = draft;
    if (value !== 'all') cluster.min_participants_per_group = value;
    else if (!draft.before) cluster.min_participants_per_group = cluster.min_assumed_colluders + 1;
  },
  requires: ({ options, cluster }) =>
    options.minParticipants === 'all' &&
    !cluster.periods &&
    '--min-participants all requires a --cluster with --periods',
  // With periods, the signed minimum follows the roster. The caller records the chosen value, so that the signed one
  // can fall back to it if the roster shrinks.
  finish({ cluster, options, chosen, facts }) {
    if (!cluster.periods) return;
    const recorded = facts.chosenMinimums?.[cluster.cluster];
    chosen.minParticipants = options.minParticipants ?? recorded ?? cluster.min_participants_per_group;
    const routers = facts.countRouters?.(cluster) ?? 0;
    cluster.min_participants_per_group = applyPeriodQuorum(
      chosen.minParticipants,
      routers,
      cluster.min_assumed_colluders,
    );
  },
  since: null,
  protection: null,
  wording: {},
  weaker: [
    relyOn({
      key: 'quorum',
      schema: quorumSchema,
      read: ({ cluster, routers }) => ({ minimum: cluster.min_participants_per_group, routers }),
      describeWeaker: (earlier, { minimum, routers }) =>
        minimum < getLowestMinimum(earlier, routers) &&
        `a sum needs only ${minimum} of ${routers} routers instead of ${earlier.minimum} of ${earlier.routers}`,
      // Otherwise, the operator could avoid consent by first signing a minimum that no round can reach.
      record: (earlier, active) => (isReachable(earlier) && !isReachable(active) ? earlier : active),
    }),
  ],
};
