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
import { corruptCandidates, leastColluders } from '../../core/fleet/fleet-view';
import {
  applyPeriodQuorum,
  ASSUMED_ROUTERS,
  MIN_HONEST,
  type RecommendedQuorum,
  recommendQuorum,
} from '../../core/fleet/recommended-terms';
import { type Draft, type SignedCluster } from '../draft';
import { relyOn, type Term } from '../term';
import { countNoun } from '../wording';
import { isSizedFleet } from './committee';
import { QUORUM_RELIANCE } from './quorum-reliance';

const countCorrupt = ({ policy, cluster }: SignedCluster): number => corruptCandidates(policy.committee, cluster);

const countOtherColluders = (signed: SignedCluster): number =>
  Math.max(0, signed.cluster.min_assumed_colluders - countCorrupt(signed));

/**
 * Returns the number of colluders that a cluster with periods should assume for this many routers, which is that of a
 * new fleet unless it already assumes more. Without periods, rounds do not grow with the roster.
 */
export function followColluders(signed: SignedCluster, routers: number): number {
  const { cluster } = signed;
  const { colluders } = recommendQuorum({ nodes: routers, corruptCandidates: countCorrupt(signed) });
  return Math.max(cluster.min_assumed_colluders, cluster.periods ? colluders : 0);
}

/** Returns the chosen minimum of a round after more colluders are assumed. Nodes decline rounds with fewer routers. */
export const fitChosenMinimum = (chosen: number | 'all', colluders: number): number | 'all' =>
  chosen === 'all' ? chosen : Math.max(chosen, colluders + MIN_HONEST);

/** Returns true if the selected cluster has outgrown the number of colluders that its default gave it. */
function hasOutgrownColluders({ before, cluster, facts, isSelected, options }: Draft): boolean {
  if (!before || !isSelected || options.assumedColluders !== undefined) return false;
  if (facts.hasDefaultColluders?.(before.cluster) !== true) return false;
  return followColluders(before, facts.countRouters?.(cluster) ?? 0) > before.cluster.min_assumed_colluders;
}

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
  default: { text: '1, or 0 with fewer than five nodes', choose: (draft) => recommend(draft).otherColluders },
  // A new committee changes the number of corrupt candidates, so every policy counts the colluders again.
  retain: (before, draft) => countOtherColluders(before) + Number(hasOutgrownColluders(draft)),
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
      read: ({ policy, cluster }) => leastColluders(policy.committee, cluster),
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
  finish(draft) {
    const { cluster, options, chosen, facts } = draft;
    if (!cluster.periods) return;
    const recorded = facts.chosenMinimums?.[cluster.cluster];
    const minimum = options.minParticipants ?? recorded ?? cluster.min_participants_per_group;
    chosen.minParticipants = hasOutgrownColluders(draft)
      ? fitChosenMinimum(minimum, cluster.min_assumed_colluders)
      : minimum;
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
  weaker: [QUORUM_RELIANCE],
};
