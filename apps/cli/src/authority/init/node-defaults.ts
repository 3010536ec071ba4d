/** Reads the names in `--nodes`, and derives the invitations from them. */
import { minCommitteeSize } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { type PolicyTerms } from '@secagg/protocol/internal/core/fleet/authority';
import { type PartyId } from '@secagg/schema';
import { UsageError } from '../../base/output';
import { collect, positiveCount, rejectValue, wordList } from '../../base/parse';
import { type Invitee, parsePartyName } from '../membership/invitations';
import { MAX_PARTICIPANTS } from '../policy/first-plan';

const RESERVED_NAMES = ['coordinator', 'operator'];

export const parseNodeNames = (text: string, before?: PartyId[]): PartyId[] =>
  checkNames(collect(wordList)(text, before));

export function checkNames(names: readonly string[]): PartyId[] {
  const seen = new Set<PartyId>();
  for (const id of names.map(parsePartyName)) {
    if (RESERVED_NAMES.includes(id)) throw new UsageError(`the name ${id} is reserved; choose another for the node`);
    if (seen.has(id)) throw new UsageError(`${id} is listed twice; give every node its own name`);
    seen.add(id);
  }
  return [...seen];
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

const MIN_ROUTERS = 3;

/** Parses the size of a fleet that a command only simulates. */
export function parseRouters(text: string): number {
  const routers = positiveCount(text);
  return routers >= MIN_ROUTERS && routers <= MAX_PARTICIPANTS
    ? routers
    : rejectValue(`from ${MIN_ROUTERS} to ${MAX_PARTICIPANTS}`);
}
