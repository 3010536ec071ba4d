/**
 * A member's report, its single vote per round, and its verification of the decision (docs/design/protocol.md,
 * "Deciding").
 *
 * A member reports and votes only on requests that the coordinator signed, so that an on-path attacker cannot waste its
 * one report or vote. Abort votes count regardless of their reasons, because a restored coordinator gives a new reason
 * that could split the quorum.
 */
import {
  type AbortReason,
  type Bytes,
  type Report,
  type SecaggError,
  type Signed,
  type Vote,
  type VoteBody,
} from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import {
  abortRequestMessage,
  decisionMessage,
  proposalMessage,
  reportMessage,
  voteBodyMessage,
} from '@secagg/schema/internal/messages/round';
import { type WorkItem } from '@secagg/schema/internal/messages/work';
import { refuseSecond } from '../../accountability/evidence/verify-evidence';
import { type CheckName, ensure, openUnder, reject, under } from '../checks/check';
import { canReach } from '../epoch/verified-epoch';
import { type Step } from '../role';
import {
  checkDecided,
  checkEnoughGroups,
  checkReporters,
  type ContributionSet,
  deriveSet,
  openReport,
  readyBody,
  type VerifiedDecision,
  verifyDecision,
} from '../round/decision';
import { checkInRound, getCoordinator } from '../round/statements';
import { ofRoundKey, roundBinding, type VerifiedRound } from '../round/verified-round';
import { listDisputes } from '../verified-inputs/contributions';
import { sameBytes, sameDocument, signDocument } from '../wire/documents';
import { type OpenedViews } from './check-views';
import { type MemberEvent, type MemberState } from './state';
import { isRevokedSince } from '../fleet/fleet-view';

/**
 * Signs the member's report on which contributions it can use. Routers revoked since the announcement are declared
 * unusable, because the coordinator can keep a round open until the epoch expires. A repeated request returns the
 * stored report.
 * @throws SecaggError `bad_proposal` if the member already reported on different headers.
 */
export function report(state: MemberState, opened: OpenedViews): Step<MemberEvent, Signed> {
  const { round, member } = opened;
  const held = state.rounds.get(round.key)?.report;
  if (held) {
    const same =
      sameBytes(held.report.headers_root, opened.root) && sameBytes(held.report.config_hash, round.configHash);
    if (same) return { events: [], reply: held.signed };
    reject(
      'report.once',
      'bad_proposal',
      'this member has already reported on a different list of contributions',
      round.at,
    );
  }
  checkCanParticipate(state, round);
  const usable = new Uint8Array(Math.ceil(opened.headers.length / 8));
  opened.headers.forEach(({ header: { router } }, i) => {
    if (opened.seeds[i] && !isRevokedSince(state.view, round.view, router)) usable[i >> 3] |= 1 << (i & 7);
  });
  const list = { headers_root: opened.root, count: opened.headers.length };
  const disputes = listDisputes(opened.seeds.filter(Boolean).length, opened.disputed);
  const body: Report = { ...roundBinding(round), member, ...list, usable, ...disputes };
  const signed = signDocument(reportMessage, round.config.fleet, body, voteSecret(state, round));
  return { events: [{ type: 'reported', key: round.key, epoch: round.config.epoch, report: signed }], reply: signed };
}

interface ProposedSet {
  readonly signed: Signed;
  readonly set: ContributionSet;
  readonly body: VoteBody;
}

/** The last verified proposal of each round. A member needs it once to vote and again to answer. */
const proposedSets = new WeakMap<OpenedViews, ProposedSet>();

/**
 * Derives the set from a signed proposal and the headers that this member has seen.
 * @throws SecaggError `bad_proposal`, or an error from verifying the proposal or its reports.
 */
function deriveProposedSet(opened: OpenedViews, signed: Signed): ProposedSet {
  const known = proposedSets.get(opened);
  if (known && sameDocument(known.signed, signed)) return known;
  const { round } = opened;
  const coordinator = getCoordinator(round);
  const proposal = openUnder('proposal.signed', proposalMessage, round.config.fleet, signed, coordinator);
  under('proposal.signed', () => checkInRound(round, proposal, coordinator.id));
  const reports = proposal.reports.map((entry) => openReport(round, opened.root, opened.headers.length, entry));
  checkReporters(round, reports);
  const set = deriveSet(round, opened.headers, reports);
  checkEnoughGroups(round, set);
  const copy = { body: Uint8Array.from(signed.body), signature: Uint8Array.from(signed.signature) };
  const proposed = { signed: copy, set, body: readyBody(round, set, proposal.reports) };
  proposedSets.set(opened, proposed);
  return proposed;
}

/**
 * Votes `ready` on a proposal. The vote must be durable before it is sent. A member that has already voted returns the
 * same vote.
 * @throws SecaggError `already_voted` if the member voted for a different set.
 */
export function voteReady(state: MemberState, opened: OpenedViews, proposal: Signed): Step<MemberEvent, Vote> {
  const { round } = opened;
  const held = getStoredVote(state, round);
  // A member that voted `abort` never votes `ready`.
  if (held && voteBodyMessage.decode(held.body).kind === 'abort') return { events: [], reply: held };
  const { body } = deriveProposedSet(opened, proposal);
  if (held) {
    if (sameBytes(held.body, voteBodyMessage.encode(body))) return { events: [], reply: held };
    rejectOtherSet(state, round, proposal);
  }
  return castVote(state, round, opened.member, body, proposal);
}

/**
 * Throws `already_voted`. If the first proposal is still stored, both proposals are attached as evidence against the
 * coordinator.
 */
function rejectOtherSet(state: MemberState, round: VerifiedRound, proposal: Signed): never {
  const first = state.rounds.get(round.key)?.proposal;
  const problem = 'this member has already voted for a different set of contributions';
  if (first) {
    const accusation = {
      kind: 'two-proposals',
      party: round.config.coordinator,
      statements: [first, proposal],
    } as const;
    refuseSecond('vote.once', round.view, accusation, 'already_voted', problem, round.at);
  }
  return reject('vote.once', 'already_voted', problem, round.at);
}

/**
 * Votes `abort`. Aborting is always safe: a member that voted `abort` never votes `ready`, so an aborted round is never
 * opened.
 * @param reason The reason from {@link askedToAbort}. It is ignored when votes are counted.
 */
export function voteAbort(
  state: MemberState,
  round: VerifiedRound,
  member: OpenedViews['member'],
  reason: AbortReason,
): Step<MemberEvent, Vote> {
  const held = getStoredVote(state, round);
  if (held) return { events: [], reply: held };
  return castVote(state, round, member, { ...roundBinding(round), kind: 'abort', reason });
}

/**
 * Verifies the coordinator's signed abort request and returns its reason.
 * @throws SecaggError `bad_signature` if the request is invalid or missing, because a network attacker could forge an
 * unsigned one; `wrong_config` if it is for another round; or `policy` if it is dated in the future.
 */
export function askedToAbort(
  round: VerifiedRound,
  { request }: Pick<Extract<WorkItem, { kind: 'abort' }>, 'request'>,
  nowMs: number,
): AbortReason {
  const { view, config } = round;
  const at = { party: config.coordinator, round: config.round };
  if (!request) reject('abort.signed', 'bad_signature', 'the abort request is not signed by the coordinator', at);
  const verifiedRequest = openUnder('abort.signed', abortRequestMessage, config.fleet, request, getCoordinator(round));
  under('abort.signed', () => checkInRound(round, verifiedRequest, config.coordinator));
  const isPast = verifiedRequest.at_ms <= nowMs + view.policy.clock_tolerance_ms;
  ensure('round.times', isPast, 'policy', 'the abort request is dated in the future', at);
  return verifiedRequest.reason;
}

/** Throws `already_voted` unless this member is only repeating what it has signed. `did` describes the conflict. */
export const ensureOnce = (check: CheckName, isSame: boolean, did: string, at: SecaggError['details']): void =>
  ensure(check, isSame, 'already_voted', `this member has already ${did}`, at);

/**
 * Returns the vote that this member cast in the round, if any.
 * @throws SecaggError `already_voted` if that vote was for a different configuration of the round.
 */
function getStoredVote(state: MemberState, round: VerifiedRound): Vote | undefined {
  const vote = state.rounds.get(round.key)?.vote;
  const same = vote === undefined || sameBytes(voteBodyMessage.decode(vote.body).config_hash, round.configHash);
  ensureOnce('vote.once', same, 'voted on a different configuration of the round', round.at);
  return vote;
}

/**
 * Checks that this member may report or vote in a round.
 * @throws SecaggError `stale_round` if it already took part in the round in an erased epoch, because it votes once per
 * round across all epochs; or `policy` if the round number is too far above those of its retained epochs.
 */
function checkCanParticipate(state: MemberState, { config, key: own, at }: VerifiedRound): void {
  const erased = state.rounds.get(own);
  const isErased = erased !== undefined && !state.seats.has(erased.epoch);
  ensure(
    'vote.once',
    !isErased,
    'stale_round',
    `this member already took part in round ${config.round} in an epoch that it has erased`,
    at,
  );
  let highest = 0;
  for (const [key, { epoch }] of state.rounds) {
    const { cluster, round } = ofRoundKey(key);
    if (cluster === config.cluster && state.seats.has(epoch)) highest = Math.max(highest, round);
  }
  const isNear = canReach(state, config.round, highest);
  ensure(
    'round.once',
    isNear,
    'policy',
    `round ${config.round} is too far above the highest round this member took part in (${highest})`,
    at,
  );
}

function castVote(
  state: MemberState,
  round: VerifiedRound,
  member: OpenedViews['member'],
  body: VoteBody,
  proposal?: Signed,
): Step<MemberEvent, Vote> {
  checkCanParticipate(state, round);
  const { fleet, epoch } = round.config;
  const vote: Vote = { member, ...signDocument(voteBodyMessage, fleet, body, voteSecret(state, round)) };
  return { events: [{ type: 'voted', key: round.key, epoch, vote, proposal }], reply: vote };
}

export function voteSecret(state: MemberState, round: VerifiedRound): Uint8Array {
  const secrets = state.seats.get(round.config.epoch)?.secrets;
  if (!secrets)
    reject(
      'seat.secrets',
      'no_seat',
      `the secret keys of epoch ${round.config.epoch} are no longer available`,
      round.at,
    );
  return secrets.voteSecret;
}

/**
 * Verifies that a quorum decided to open exactly the set derived from the proposal.
 * @throws SecaggError `no_decision` if it did not.
 */
export function decidedSet(
  opened: OpenedViews,
  proposal: Signed,
  decisionBytes: Bytes,
): { set: ContributionSet; decision: VerifiedDecision } {
  checkBytes('decisionBytes', decisionBytes);
  const decision = verifyDecision(opened.round, decisionMessage.decode(decisionBytes));
  const { body } = decision;
  if (body.kind !== 'ready') reject('decision.kind', 'no_decision', 'the round was aborted', opened.round.at);
  const { set, body: expected } = deriveProposedSet(opened, proposal);
  checkDecided(opened.round, body, expected);
  return { set, decision };
}
