/** Derives a first policy and the invitations from the names in `--nodes`, or from an assumed number of routers. */
import {
  ASSUMED_ROUTERS,
  corruptCandidates,
  type FleetChoices,
  minCommitteeSize,
  type Owners,
  type PolicyTerms,
  recommendCommittee,
  recommendQuorum,
} from '@secagg/protocol/internal';
import { type PartyId } from '@secagg/schema';
import { partyId } from '@secagg/schema/internal';
import { type PolicyOptions } from '../policy/policy-options';
import { UsageError } from '../../base/output';
import { collect, wordList } from '../../base/parse';
import { type Invitee, parsePartyName } from '../membership/invitations';

const RESERVED_NAMES = ['coordinator', 'operator'];

export const parseNodeNames = (text: string, before?: PartyId[]): PartyId[] =>
  checkNames(collect(wordList)(text, before));

function checkNames(names: readonly string[]): PartyId[] {
  const seen = new Set<PartyId>();
  for (const id of names.map(parsePartyName)) {
    if (RESERVED_NAMES.includes(id)) throw new UsageError(`the name ${id} is reserved; choose another for the node`);
    if (seen.has(id)) throw new UsageError(`${id} is listed twice; give every node its own name`);
    seen.add(id);
  }
  return [...seen];
}

type NodeOptions = PolicyOptions & { readonly owners?: Owners; readonly nodes?: readonly PartyId[] };

/** Returns the default names `router-0`, `router-1` and so on. */
export const numberRouters = (count: number): PartyId[] =>
  Array.from({ length: count }, (_, index) => partyId.parse(`router-${index}`));

/** Returns the routers for which the terms are chosen. Without `--nodes`, there are at least as many as seats. */
export const listExpectedRouters = ({ nodes, committee = 0 }: NodeOptions): readonly PartyId[] =>
  nodes ?? numberRouters(Math.max(ASSUMED_ROUTERS, committee));

/** Returns the choices that determine the committee. Without `--nodes`, every seat gets a numbered candidate. */
export const describeSize = ({ owners, nodes, candidates, committee, threshold }: NodeOptions): FleetChoices => ({
  owners,
  nodes: nodes?.length ?? ASSUMED_ROUTERS,
  candidates: candidates?.length ?? nodes?.length ?? Infinity,
  committeeSize: committee,
  threshold,
});

/** Fills in the omitted options so that the fleet survives the loss of one node, if it has enough nodes for that. */
export function chooseNodeDefaults(options: NodeOptions): Partial<PolicyOptions> {
  const { nodes } = options;
  const choices = describeSize(options);
  const { size, threshold } = recommendCommittee(choices);
  const candidates = checkNames(options.candidates ?? nodes?.slice(0, size) ?? numberRouters(size));
  if (candidates.length < size)
    throw new UsageError(
      `the committee needs ${size} candidates, got ${candidates.length}; name more in --nodes or --candidates`,
    );
  // Without a list of members, the policy would have to assume that committee-only candidates are routers too.
  const { members = !nodes || candidates.every((id) => nodes.includes(id)) ? [] : [...nodes] } = options;
  const { otherColluders, baseMinimum } = recommendQuorum({
    ...choices,
    nodes: listExpectedRouters({ nodes, committee: size }).length,
    corruptCandidates: corruptCandidates({ candidates, threshold }, { members: members as PartyId[] }),
    otherColluders: options.assumedColluders,
    minParticipants: options.minParticipants,
  });
  return {
    candidates,
    committee: size,
    threshold,
    members,
    assumedColluders: otherColluders,
    minParticipants: options.minParticipants ?? baseMinimum,
  };
}

export function warnAboutSize(nodes: readonly PartyId[], { committee, clusters: [cluster] }: PolicyTerms): string[] {
  const minimum = cluster.min_participants_per_group;
  if (nodes.length < minimum)
    return [
      `no round can start, because a round needs ${minimum} routers and --nodes names ${nodes.length}; add more with ` +
        'secagg routers invite NAME --preapprove',
    ];
  if (committee.candidates.length <= minCommitteeSize(committee))
    return [
      nodes.length === 3 && committee.size === 3
        ? 'rounds stop while any node is down; add a fourth node to survive the loss of one, and then run secagg fleet policy --committee 4 --candidates NAMES'
        : 'rounds stop while any candidate is down; use --committee 4 --threshold 2, or another size of 3t-2',
    ];
  return nodes.length === minimum
    ? ['rounds stop while any router is down; add a node to survive the loss of one']
    : [];
}

export function listInvitees(nodes: readonly PartyId[], candidates: readonly PartyId[]): Invitee[] {
  return [
    ...nodes.map((id): Invitee => ({ id, roles: candidates.includes(id) ? ['committee', 'router'] : ['router'] })),
    ...candidates.filter((id) => !nodes.includes(id)).map((id): Invitee => ({ id, roles: ['committee'] })),
  ];
}
