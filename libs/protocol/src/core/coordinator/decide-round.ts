/**
 * The coordinator's handling of timeouts, reports and votes while it decides the set of a round
 * (docs/design/protocol.md, "Checking and reporting" and "Deciding").
 */
import { type AbortReason, SecaggError, type Signed, type Vote } from '@secagg/schema';
import { abortRequestMessage, proposalMessage } from '@secagg/schema/internal/messages/round';
import { ensure } from '../checks/check';
import { ownKey } from '../fleet/fleet-view';
import { type Step } from '../role';
import { bitOf, deriveSet, openReport, verifyVote } from '../round/decision';
import { areEnoughGroups, isUsable, reachesMinimum, roundBinding } from '../round/verified-round';
import { sameBytes, signDocument } from '../wire/documents';
import { canAbort, isRepeated, noChange, getMemberId } from './round-helpers';
import { getRoundTimings } from './round-timings';
import {
  type CoordinatorContext,
  type CoordinatorEvent,
  type CoordinatorState,
  roundOf,
  type RoundState,
} from './state';

/**
 * Returns the events that are due in a round at `nowMs`: closing it, proposing a set, requesting an abort or giving up.
 * @param accepted The number of contributions to a collecting round. Pass it if contributions are stored outside the
 * journal.
 */
export function tickRound(
  state: CoordinatorState,
  context: CoordinatorContext,
  key: string,
  nowMs: number,
  accepted = roundOf(state, key).accepted.size,
): readonly CoordinatorEvent[] {
  const round = roundOf(state, key);
  switch (round.phase) {
    case 'collecting':
      if (isAhead(round, round.verified.config.round_time_ms, nowMs))
        return [
          { type: 'round-closed', key, atMs: nowMs },
          { type: 'abort-proposed', key, reason: 'no_valid_proposal' },
          { type: 'round-undecided', key },
        ];
      return nowMs >= round.verified.config.deadline_ms || accepted >= round.verified.config.max_participants
        ? closeRound(round, context, nowMs)
        : [];
    case 'checking':
      return proposeOrAbort(round, context, nowMs);
    case 'aborting':
      // The abort request is still unsigned if the abort came from a restore or from an earlier release's journal.
      if (round.abortReason && !round.abortRequest) return [abort(round, context, round.abortReason, nowMs)];
      return voteTimeouts(round, context, nowMs);
    case 'voting':
      return voteTimeouts(round, context, nowMs);
    case 'answering':
      // The round cannot be opened once its epoch has expired and the members have erased their secret keys.
      return nowMs > round.verified.epoch.body.not_after_ms + context.timings.undecidedTimeoutMs
        ? [{ type: 'round-undecided', key }]
        : [];
    default:
      return [];
  }
}

/**
 * Returns whether a timestamp was recorded while the clock was running ahead. Members ignore such a round, and its
 * deadlines are far in the future.
 */
const isAhead = ({ verified: round }: RoundState, atMs: number, nowMs: number): boolean =>
  atMs > nowMs + round.view.policy.clock_tolerance_ms;

/** Returns the time since the round closed, or infinity if the clock was ahead when it closed. */
function waitedMs(round: RoundState, nowMs: number): number {
  const { closedAtMs = nowMs } = round;
  return isAhead(round, closedAtMs, nowMs) ? Infinity : nowMs - closedAtMs;
}

function closeRound(round: RoundState, context: CoordinatorContext, nowMs: number): CoordinatorEvent[] {
  const closed: CoordinatorEvent = { type: 'round-closed', key: round.verified.key, atMs: nowMs };
  const perGroup = new Map<number, number>();
  for (const { header } of round.accepted.values()) perGroup.set(header.group, (perGroup.get(header.group) ?? 0) + 1);
  const enough = [...perGroup.values()].filter((size) => reachesMinimum(round.verified, size)).length;
  // If there are too few contributions, abort without asking members to check them.
  if (!areEnoughGroups(round.verified, enough))
    return [closed, abort(round, context, 'insufficient_participants', nowMs)];
  return [closed];
}

function abort(
  { verified: round }: RoundState,
  { identity }: CoordinatorContext,
  reason: AbortReason,
  nowMs: number,
): CoordinatorEvent {
  const body = { ...roundBinding(round), reason, at_ms: nowMs };
  const request = signDocument(abortRequestMessage, round.config.fleet, body, ownKey(round.view, identity));
  return { type: 'abort-proposed', key: round.key, reason, request };
}

function proposeOrAbort(round: RoundState, context: CoordinatorContext, nowMs: number): CoordinatorEvent[] {
  const { config, epoch, key } = round.verified;
  const waited = waitedMs(round, nowMs);
  const timings = getRoundTimings(round, context);
  const all = round.reports.size === epoch.size;
  const needed = Math.max(epoch.usableThreshold, epoch.quorum);
  if (!all && (round.reports.size < needed || waited < timings.reportGraceMs)) {
    return waited >= timings.proposalTimeoutMs ? [abort(round, context, 'no_valid_proposal', nowMs)] : [];
  }
  if (config.verified_inputs && waited < timings.proposalTimeoutMs && dependsOnMissingReports(round)) return [];
  const reports = [...round.reports.values()].sort((a, b) => a.report.member - b.report.member);
  const opened = reports.map((entry) => entry.report);
  const set = deriveSet(round.verified, round.headers, opened);
  if (!areEnoughGroups(round.verified, set.groups.length))
    return [abort(round, context, 'insufficient_participants', nowMs)];
  const body = { ...roundBinding(round.verified), reports: reports.map((entry) => entry.signed) };
  const secretKey = ownKey(round.verified.view, context.identity);
  const proposal = signDocument(proposalMessage, config.fleet, body, secretKey);
  return [{ type: 'round-proposed', key, proposal }];
}

/**
 * Returns whether the missing reports could still make an unusable contribution usable. Checking proofs can take honest
 * members longer than the grace period, so malicious members that report early could otherwise exclude any router.
 */
function dependsOnMissingReports({ headers, reports, verified: round }: RoundState): boolean {
  const bitmaps = [...reports.values()].map(({ report }) => report.usable);
  const missing = round.epoch.size - bitmaps.length;
  return headers.some((_, index) => {
    const usable = bitmaps.filter((bitmap) => bitOf(bitmap, index)).length;
    return !isUsable(round, usable) && isUsable(round, usable + missing);
  });
}

function voteTimeouts(round: RoundState, context: CoordinatorContext, nowMs: number): CoordinatorEvent[] {
  const waited = waitedMs(round, nowMs);
  const timings = getRoundTimings(round, context);
  if (waited >= timings.undecidedTimeoutMs) return [{ type: 'round-undecided', key: round.verified.key }];
  // Allow one timeout after the close for the proposal, and a second one for the votes.
  if (round.phase === 'voting' && waited >= 2 * timings.proposalTimeoutMs && canAbort(round))
    return [abort(round, context, 'no_valid_proposal', nowMs)];
  return [];
}

/**
 * Accepts a member's report. Each member may report once, and resending the same report has no effect. Late reports are
 * still recorded because they show which members need seeds.
 */
export function receiveReport(state: CoordinatorState, key: string, signed: Signed): Step<CoordinatorEvent> {
  const round = roundOf(state, key);
  if (!round.headersRoot) throw new SecaggError('stale_round', 'the round has not closed yet');
  const report = openReport(round.verified, round.headersRoot, round.headers.length, signed);
  if (isRepeated(round, 'two-reports', report.member, round.reports.get(report.member)?.signed, signed))
    return noChange;
  return { events: [{ type: 'report-received', key, report: signed }], reply: undefined };
}

/**
 * Accepts a member's vote. A `ready` vote must be for the proposed set, because no other set can become the decision.
 * @throws SecaggError `already_voted` if the member already cast a different vote, with both votes as evidence.
 */
export function receiveVote(state: CoordinatorState, key: string, vote: Vote, nowMs: number): Step<CoordinatorEvent> {
  const round = roundOf(state, key);
  const body = verifyVote(round.verified, vote);
  if (isRepeated(round, 'two-votes', vote.member, round.votes.get(vote.member)?.vote, vote)) return noChange;
  const proposed =
    body.kind === 'abort' || (round.proposal !== undefined && sameBytes(round.proposal.votedBytes, vote.body));
  const at = { party: getMemberId(round, vote.member), ...round.verified.at };
  ensure('decision.set', proposed, 'bad_proposal', 'the vote is for a set that was not proposed', at);
  if (round.decision) return noChange;
  return { events: [{ type: 'vote-received', key, vote, atMs: nowMs }], reply: undefined };
}
