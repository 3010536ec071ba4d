/**
 * Verifies contribution headers, reports and votes, and derives the decided set (docs/design/protocol.md, "Deciding").
 *
 * Deriving the set from signed reports prevents the coordinator from choosing among several lists. A proposal does not
 * need more reports, because one invalid box could then block every round in which a member is absent.
 */
import { checkLength } from '@secagg/crypto/internal/check-length';
import { domainHash } from '@secagg/crypto/internal/transcript/hashing';
import { merkleRoot } from '@secagg/crypto/internal/transcript/merkle';
import {
  type AbortReason,
  type Bytes,
  type ContributionHeader,
  type Decision,
  type PartyId,
  type ProblemCode,
  type Report,
  SecaggError,
  type Signed,
  type Vote,
  type VoteBody,
} from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { headerMessage, reportMessage, voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { type CheckName, ensure, reject, under } from '../checks/check';
import { checkDisputes, checkProofDigests } from '../verified-inputs/contributions';
import { hex, isSignedBy, sameBytes } from '../wire/documents';
import {
  areEnoughGroups,
  groupOf,
  isUsable,
  reachesMinimum,
  roundBinding,
  type SetRules,
  type VerifiedRound,
} from './verified-round';
import { checkInRound, getRouterKey, openMemberStatement } from './statements';
import { checkClusterMember, type FleetView } from '../fleet/fleet-view';
import { append } from '../collections';

/** A decision backed by a verified quorum of identical votes, which binds every party. */
export interface VerifiedDecision {
  readonly decision: Decision;
  readonly body: VoteBody;
  readonly hash: Bytes;
}

export const decisionHash = (body: Bytes): Bytes => {
  checkBytes('body', body);
  return domainHash('decision', body);
};

/**
 * Verifies a vote's signature and checks that the vote is for this round.
 * @throws SecaggError `no_seat`, `bad_signature` or `wrong_config`.
 */
export function verifyVote(round: VerifiedRound, vote: Vote): VoteBody {
  const seat = round.epoch.body.members[vote.member];
  if (!seat) reject('vote.signed', 'no_seat', 'the vote is not from a member of the epoch', round.at);
  const { id: party, vote_key } = seat;
  const isSigned = isSignedBy(voteBodyMessage, round.config.fleet, vote, vote_key);
  ensure('vote.signed', isSigned, 'bad_signature', `the vote is not signed by ${party}`, { party, ...round.at });
  const body = voteBodyMessage.decode(vote.body);
  under('vote.signed', () => checkInRound(round, body, party));
  return body;
}

/**
 * Normalises a vote for counting by ignoring the reason of an abort, so that members that were given different reasons
 * can still form a quorum.
 */
function normaliseVote(body: Bytes): Bytes {
  const vote = voteBodyMessage.decode(body);
  return vote.kind === 'abort' ? voteBodyMessage.encode({ ...vote, reason: 'no_valid_proposal' }) : body;
}

/** Returns whether two verified vote bodies represent the same decision. */
export const isSameDecision = (a: Bytes, b: Bytes): boolean =>
  sameBytes(a, b) || sameBytes(normaliseVote(a), normaliseVote(b));

/** Builds a decision from verified votes of distinct members, or returns undefined if no quorum agrees yet. */
export function decisionOf(round: VerifiedRound, votes: readonly Vote[]): VerifiedDecision | undefined {
  const byDecision = new Map<string, Vote[]>();
  for (const vote of [...votes].sort((a, b) => a.member - b.member))
    append(byDecision, hex(normaliseVote(vote.body)), vote);
  const winner = [...byDecision.values()].find(({ length }) => length >= round.epoch.quorum);
  if (!winner) return undefined;
  const { body } = winner[0];
  return {
    decision: {
      body,
      votes: winner.map((vote) => ({
        member: vote.member,
        signature: vote.signature,
        ...(sameBytes(vote.body, body) ? {} : { reason: readAbortReason(vote.body) }),
      })),
    },
    body: voteBodyMessage.decode(body),
    hash: decisionHash(body),
  };
}

function readAbortReason(body: Bytes): AbortReason | undefined {
  const vote = voteBodyMessage.decode(body);
  return vote.kind === 'abort' ? vote.reason : undefined;
}

/**
 * Verifies that a quorum of distinct members signed the same body. Abort votes may differ in their reason.
 * @throws SecaggError `no_decision`, or any error from verifying a vote.
 */
export function verifyDecision(round: VerifiedRound, decision: Decision): VerifiedDecision {
  const { body, votes } = decision;
  const { at } = round;
  const members = new Set(votes.map((vote) => vote.member));
  const demand = (holds: boolean, problem: string): void =>
    ensure('decision.quorum', holds, 'no_decision', problem, at);
  demand(members.size === votes.length, 'the decision has two votes from the same member');
  demand(members.size >= round.epoch.quorum, 'the decision is not signed by a quorum');
  const own = votes.find(({ reason }) => reason === undefined);
  if (!own) throw new SecaggError('no_decision', "no member signed the decision's abort reason", at);
  const decided = verifyVote(round, { body, member: own.member, signature: own.signature });
  for (const vote of votes) {
    if (vote === own) continue;
    const { member, signature, reason } = vote;
    if (reason !== undefined && decided.kind !== 'abort')
      throw new SecaggError('no_decision', 'only votes for an abort may carry their own reason', at);
    verifyVote(round, {
      body: reason === undefined ? body : voteBodyMessage.encode({ ...decided, reason } as VoteBody),
      member,
      signature,
    });
  }
  return { decision, body: decided, hash: decisionHash(body) };
}

// The set of included contributions depends only on the headers and the proposed reports (docs/design/protocol.md,
// "The set").

export const headerHashOf = (body: Bytes): Bytes => {
  checkBytes('body', body);
  return domainHash('contribution-header', body);
};
export const headerHash = (header: Signed): Bytes => headerHashOf(header.body);

/** A contribution header that has passed the public checks. */
export interface CheckedHeader {
  readonly signed: Signed;
  readonly header: ContributionHeader;
  readonly hash: Bytes;
}

/**
 * Runs the public checks on a header: the certificate (revocation, role and validity at the round time), the signature,
 * cluster membership, and the round, epoch, configuration hash and group.
 * @throws SecaggError with the code of the first check that fails.
 */
export function checkHeader(view: FleetView, round: VerifiedRound, signed: Signed): CheckedHeader {
  const header = headerMessage.view(signed.body);
  const { config } = round;
  const party = header.router;
  const at = { party, ...round.at };
  const isSigned = isSignedBy(headerMessage, view.fleet, signed, getRouterKey(view, party, config.round_time_ms));
  const demand = (check: CheckName, holds: boolean, code: ProblemCode, what: string): void =>
    ensure(check, holds, code, `the contribution is ${what}`, at);
  demand('header.signature', isSigned, 'bad_signature', `not signed by ${party}`);
  under('header.cluster', () => checkClusterMember(round.policy, party));
  const sameRound = header.fleet === config.fleet && header.cluster === config.cluster && header.round === config.round;
  demand('header.round', sameRound, 'stale_round', 'for a different round');
  demand('header.epoch', sameBytes(header.epoch_hash, config.epoch_hash), 'wrong_epoch', 'for a different epoch');
  const sameConfig = sameBytes(header.config_hash, round.configHash);
  demand('header.config', sameConfig, 'wrong_config', 'for a different configuration of the round');
  demand('header.group', header.group === groupOf(config, party), 'wrong_group', 'not in its assigned group');
  if (header.box_digests.length !== round.epoch.size)
    throw new SecaggError(
      'invalid',
      `expected one box per member (${round.epoch.size}), got ${header.box_digests.length} box digests`,
      at,
    );
  checkProofDigests(config, header);
  return { signed, header, hash: headerHash(signed) };
}

/** The last root of each list, by its first header. A decided set is usually the same list as at the close. */
const knownRoots = new WeakMap<CheckedHeader, { readonly hashes: readonly Bytes[]; readonly root: Bytes }>();

export const headersRoot = (headers: readonly CheckedHeader[]): Bytes => {
  const hashes = headers.map((entry) => entry.hash);
  const known = knownRoots.get(headers[0]);
  if (known?.hashes.length === hashes.length && known.hashes.every((hash, i) => hash === hashes[i]))
    return known.root.slice();
  const root = merkleRoot(hashes);
  if (headers.length > 0) knownRoots.set(headers[0], { hashes, root: root.slice() });
  return root;
};

/**
 * Checks that the router ids are strictly increasing, which allows only one contribution per router.
 * @throws SecaggError `round_full` if there are more than `max_participants`, or `duplicate` if the order is wrong.
 */
export function checkOrder(routers: readonly PartyId[], { config, at }: Pick<VerifiedRound, 'config' | 'at'>): void {
  // With more contributions than the word size was chosen for, the sums could wrap around.
  const isWithinLimit = routers.length <= config.max_participants;
  ensure('headers.order', isWithinLimit, 'round_full', 'the round has more contributions than its maximum', at);
  const problem = 'the contributions are not sorted, or a router appears twice';
  routers.forEach((party, i) =>
    ensure('headers.order', i === 0 || routers[i - 1] < party, 'duplicate', problem, { party, ...at }),
  );
}

export const bitOf = (bitmap: Bytes, index: number): boolean => {
  checkBytes('bitmap', bitmap);
  return ((bitmap[index >> 3] >> (index & 7)) & 1) === 1;
};

/**
 * Verifies a member's report on `count` headers with the given Merkle root.
 * @throws SecaggError `no_seat`, `bad_signature`, `wrong_config`, `bad_proposal`, `invalid` or `not_canonical`.
 */
export function openReport(round: VerifiedRound, root: Bytes, count: number, signed: Signed): Report {
  checkBytes('root', root);
  const report = openMemberStatement('report.signed', reportMessage, round, signed);
  const party = round.epoch.body.members[report.member].id;
  const at = { party, ...round.at };
  const sameHeaders = report.count === count && sameBytes(report.headers_root, root);
  ensure('report.headers', sameHeaders, 'bad_proposal', `the report from ${party} covers different headers`, at);
  checkLength('report bitmap', report.usable, Math.ceil(count / 8), 'invalid', { party });
  if (count % 8 !== 0 && report.usable[report.usable.length - 1] >>> (count % 8) !== 0)
    throw new SecaggError('not_canonical', 'invalid report bitmap: the padding bits must be zero', { party });
  checkDisputes(round.config, report, party);
  return report;
}

/** Throws `bad_proposal` unless the reports come from distinct members in increasing order. */
export function checkReporters({ at }: Pick<VerifiedRound, 'at'>, reports: readonly Report[]): void {
  const areDistinct = reports.every(({ member }, i) => i === 0 || reports[i - 1].member < member);
  ensure(
    'proposal.signed',
    areDistinct,
    'bad_proposal',
    'the reports must come from distinct members in increasing order',
    at,
  );
}

export interface DecidedGroup {
  readonly group: number;
  /** The group's contributions, sorted by router id. */
  readonly members: readonly CheckedHeader[];
}

export interface ContributionSet {
  readonly groups: readonly DecidedGroup[];
  /** The contributions left out, either because too few members can use them or because their group is too small. */
  readonly excluded: readonly { router: PartyId; reason: 'unusable' | 'group_too_small' }[];
}

/** Throws `insufficient_participants` unless more than half of the groups remain. */
export function checkEnoughGroups(round: VerifiedRound, set: ContributionSet): void {
  if (areEnoughGroups(round, set.groups.length)) return;
  const isSmall = set.excluded.some(({ reason }) => reason === 'group_too_small');
  const check = isSmall ? 'set.min_participants' : 'set.min_groups';
  reject(check, 'insufficient_participants', 'too few groups reach the minimum size', round.at);
}

/** Derives the set of included contributions. `reports` must be verified and come from distinct members. */
export function deriveSet(
  round: SetRules,
  headers: readonly CheckedHeader[],
  reports: readonly Report[],
): ContributionSet {
  const byGroup = new Map<number, CheckedHeader[]>();
  const excluded: { router: PartyId; reason: 'unusable' | 'group_too_small' }[] = [];
  headers.forEach((entry, index) => {
    const usable = reports.filter((report) => bitOf(report.usable, index)).length;
    if (!isUsable(round, usable)) excluded.push({ router: entry.header.router, reason: 'unusable' });
    else append(byGroup, entry.header.group, entry);
  });
  const groups: DecidedGroup[] = [];
  for (const group of [...byGroup.keys()].sort((a, b) => a - b)) {
    const members = byGroup.get(group) as CheckedHeader[];
    if (reachesMinimum(round, members.length)) groups.push({ group, members });
    else for (const entry of members) excluded.push({ router: entry.header.router, reason: 'group_too_small' });
  }
  return { groups, excluded };
}

/** Builds the `ready` vote for a set and the signed reports that it was derived from. */
export function readyBody(round: VerifiedRound, set: ContributionSet, reports: readonly Signed[]): VoteBody {
  return {
    ...roundBinding(round),
    kind: 'ready',
    groups: set.groups.map(({ group, members }) => ({ group, set_root: headersRoot(members), size: members.length })),
    reports_hash: reportsHash(reports),
  };
}

/** Throws `no_decision` unless the quorum decided on exactly the set derived from the headers and reports. */
export function checkDecided(round: VerifiedRound, decided: VoteBody, expected: VoteBody): void {
  const isSame = sameBytes(voteBodyMessage.encode(decided), voteBodyMessage.encode(expected));
  const problem = 'the decided set differs from the set derived from the reports';
  ensure('decision.set', isSame, 'no_decision', problem, round.at);
}

export const reportsHash = (reports: readonly Signed[]): Bytes =>
  domainHash('reports', ...reports.flatMap((report) => [report.body, report.signature]));
