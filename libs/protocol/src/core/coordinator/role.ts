/** The coordinator's role for the journal engine: its initial state, its event handling and its snapshot format. */
import { type RoundPhase, SecaggError } from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { epochMessage, seatMessage } from '@secagg/schema/internal/messages/epoch';
import {
  answerBodyMessage,
  answerMessage,
  proposalMessage,
  reportMessage,
  roundConfigMessage,
  transferMessage,
  voteBodyMessage,
} from '@secagg/schema/internal/messages/round';
import { beginWith, evolveDocuments } from '../fleet/update-fleet';
import { restoredLedger, storedLedger, type StoredLedger } from '../round/budget';
import { checkTransition, type Role, type Transitions } from '../role';
import { noteAnnounced, noteOutcome, noteVectorOutcome } from './past-rounds';
import {
  type CoordinatorEvent,
  type CoordinatorState,
  emptyCoordinator,
  epochOf,
  type PastRounds,
  roundOf,
  type RoundState,
} from './state';
import { deriveEpoch } from '../epoch/verified-epoch';
import { decisionOf, deriveSet, headersRoot, readyBody } from '../round/decision';
import { deriveRound } from '../round/verified-round';
import { pieceKey } from '../wire/bindings';
import { applyEnrolment, forgetEnrolled } from './enrolments';
import { applyMisbehaviour } from './standing';
import { chargeAnnounced, settleDecided } from './ledger';
import { applyAnnounced, applyRestored } from './numbering';
import { indexHashes, resolvedHash } from './open-sums';
import { acceptedContribution, acceptedHeader } from './round-helpers';
import { applyPresence } from './transcripts';

/**
 * The state that must outlive the journal entries of evicted rounds: each cluster's highest round number, round
 * history and privacy ledger. Entries of other rounds are replayed on top. Replaying an entry that the snapshot already
 * includes has no effect, because a ledger charges each round only once.
 */
interface Snapshot {
  latestRound: [string, number][];
  ledgers: [string, StoredLedger][];
  /** Absent in snapshots from earlier releases. */
  busyUntilMs?: [string, number][];
  pastRounds?: [string, PastRounds][];
}

/**
 * Creates the coordinator's role.
 * @param authorityKey The Ed25519 public key that must have signed the fleet documents in the journal.
 */
export function coordinatorRole(authorityKey: Uint8Array): Role<CoordinatorState, CoordinatorEvent> {
  checkBytes('authorityKey', authorityKey);
  return {
    transitions: { round: roundTransitions },
    evolve: evolveCoordinator,
    begin: beginWith(authorityKey, emptyCoordinator),
    snapshot: coordinatorSnapshot,
    restore: (value, begun) => {
      if (!begun) throw new SecaggError('internal', 'the snapshot does not contain the fleet documents');
      applySnapshot(begun, value as Snapshot);
      return begun;
    },
  };
}

const coordinatorSnapshot = (state: CoordinatorState): Snapshot => ({
  latestRound: [...state.latestRound],
  ledgers: [...state.ledgers].map(([cluster, ledger]) => [cluster, storedLedger(ledger)]),
  busyUntilMs: [...state.numbering.busyUntilMs],
  pastRounds: [...state.pastRounds],
});

function applySnapshot(
  state: CoordinatorState,
  { latestRound, ledgers, busyUntilMs = [], pastRounds = [] }: Snapshot,
): void {
  for (const [cluster, round] of latestRound) state.latestRound.set(cluster, round);
  for (const [cluster, past] of pastRounds) state.pastRounds.set(cluster, past);
  for (const [cluster, ms] of busyUntilMs) state.numbering.busyUntilMs.set(cluster, ms);
  for (const [cluster, ledger] of ledgers) state.ledgers.set(cluster, restoredLedger(ledger));
}

/** Applies an event. This is the only function that changes the coordinator's state. */
export function evolveCoordinator(state: CoordinatorState, event: CoordinatorEvent): void {
  switch (event.type) {
    case 'fleet-updated':
    case 'freshness-taken':
      evolveDocuments(state, event);
      if (event.type === 'fleet-updated') forgetEnrolled(state, state.view.roster.issued_at_ms);
      return;
    case 'restored':
      applyRestored(state, event);
      return;
    case 'epoch-started':
      state.epochs.set(event.terms.epoch, { terms: event.terms, seats: new Map(), members: [], signatures: new Map() });
      state.numbering.setupsBusyUntilMs = event.busyUntilMs;
      return;
    case 'seat-taken': {
      const seat = seatMessage.decode(event.seat.body);
      epochOf(state, seat.epoch).seats.set(seat.member, { signed: event.seat, seat });
      return;
    }
    case 'epoch-proposed': {
      const epoch = epochOf(state, event.epoch);
      epoch.body = event.body;
      epoch.members = epochMessage.decode(event.body).members.map((member) => member.id);
      return;
    }
    case 'epoch-signed': {
      const epoch = epochOf(state, event.epoch);
      epoch.signatures.set(event.member, event.signature);
      if (epoch.body && epoch.signatures.size === epoch.members.length) {
        epoch.verified = deriveEpoch({
          body: epoch.body,
          signatures: epoch.members.map((member) => epoch.signatures.get(member) as Uint8Array),
        });
        if (!state.epoch || state.epoch.body.epoch < event.epoch) state.epoch = epoch.verified;
      }
      return;
    }
    case 'epochs-released':
      for (const epoch of event.epochs) state.epochs.delete(epoch);
      return;
    case 'round-announced': {
      const config = roundConfigMessage.decode(event.announcement.body);
      const epoch = epochOf(state, config.epoch).verified;
      if (!epoch) throw new SecaggError('internal', 'a round was announced in an epoch that is not complete');
      const round = deriveRound(state.view, epoch, event.announcement);
      state.rounds.set(round.key, {
        verified: round,
        documents: state.view.documents,
        phase: 'collecting',
        accepted: new Map(),
        sums: Array.from({ length: config.groups }, () => round.cipher().newSum()),
        headers: [],
        reports: new Map(),
        votes: new Map(),
        transfers: new Map(),
        answers: new Map(),
        pieces: new Map(),
        liars: new Set(),
        outcomes: new Map(),
      });
      chargeAnnounced(state, round);
      applyAnnounced(state, config);
      noteAnnounced(state, { verified: round });
      state.latestRound.set(config.cluster, Math.max(config.round, state.latestRound.get(config.cluster) ?? 0));
      return;
    }
    case 'round-released':
      state.rounds.delete(event.key);
      return;
    case 'outcome-attested':
      roundOf(state, event.key).outcomes.set(event.member, event.outcome);
      return;
    case 'misbehaviour-proven':
      applyMisbehaviour(state, event);
      return;
    case 'enrolment-asked':
      applyEnrolment(state, event);
      return;
    default: {
      const round = roundOf(state, event.key);
      evolveRound(state, round, event);
      noteOutcome(state, round);
      noteVectorOutcome(state, round, 'atMs' in event ? event.atMs : undefined);
    }
  }
}

type RoundEvent = Exclude<
  Extract<CoordinatorEvent, { key: string }>,
  { type: 'round-released' } | { type: 'outcome-attested' }
>;

function evolveRound(state: CoordinatorState, round: RoundState, event: RoundEvent): void {
  switch (event.type) {
    case 'contribution-accepted': {
      const { checked, contribution } = event.checked ?? acceptedContribution(event.bytes);
      round.sums?.[checked.header.group].addPacked(contribution.ciphertext);
      round.accepted.set(event.router, checked);
      return;
    }
    case 'contributions-listed':
      round.sums = undefined;
      for (const signed of event.headers) {
        const checked = acceptedHeader(signed);
        round.accepted.set(checked.header.router, checked);
      }
      return;
    case 'round-closed':
      if (!isDecidedBefore(round)) moveTo(round, 'checking');
      round.closedAtMs = event.atMs;
      round.headers = [...round.accepted.values()].sort((a, b) => (a.header.router < b.header.router ? -1 : 1));
      round.headersRoot = headersRoot(round.headers);
      return;
    case 'report-received': {
      const report = reportMessage.decode(event.report.body);
      round.reports.set(report.member, { signed: event.report, report });
      return;
    }
    case 'round-proposed': {
      const proposal = proposalMessage.decode(event.proposal.body);
      const reports = proposal.reports.map((report) => reportMessage.decode(report.body));
      const set = deriveSet(round.verified, round.headers, reports);
      const votedBytes = voteBodyMessage.encode(readyBody(round.verified, set, proposal.reports));
      round.proposal = { signed: event.proposal, proposal, set, votedBytes };
      if (!isDecidedBefore(round)) moveTo(round, 'voting');
      return;
    }
    case 'abort-proposed':
      if (!isDecidedBefore(round)) moveTo(round, 'aborting');
      round.abortReason = event.reason;
      round.abortRequest = event.request;
      return;
    case 'vote-received':
      round.votes.set(event.vote.member, { vote: event.vote, body: voteBodyMessage.decode(event.vote.body) });
      countVotes(round, event.atMs);
      settleDecided(state, round, event.atMs);
      return;
    case 'transfer-received': {
      const transfer = transferMessage.decode(event.transfer.body);
      round.transfers.set(`${transfer.from}>${transfer.to}`, { signed: event.transfer, transfer });
      return;
    }
    case 'answer-received':
      applyAnswer(round, event.bytes, event.atMs);
      return;
    case 'presence-opened':
      applyPresence(round, event);
      return;
    case 'round-published':
      moveTo(round, 'published');
      round.result = [...event.sums];
      for (const sum of round.sums ?? []) sum.wipe();
      return;
    case 'round-undecided':
      if (!isDecidedBefore(round)) moveTo(round, 'undecided');
  }
}

/**
 * Returns whether the round was already aborted. An earlier release counted abort votes separately by reason, so its
 * journals can contain further events for a round after the decision.
 */
const isDecidedBefore = ({ phase }: RoundState): boolean => phase === 'aborted';

function moveTo(round: RoundState, phase: RoundState['phase']): void {
  if (round.phase !== phase) checkTransition(round.verified.key, roundTransitions, round.phase, phase);
  round.phase = phase;
}

function countVotes(round: RoundState, atMs: number): void {
  if (round.decision) return;
  const votes = [...round.votes.values()].map(({ vote }) => vote);
  const decision = decisionOf(round.verified, votes);
  if (!decision) return;
  round.decision = decision;
  round.decidedAtMs = atMs;
  moveTo(round, decision.body.kind === 'ready' ? 'answering' : 'aborted');
}

function applyAnswer(round: RoundState, bytes: Uint8Array, atMs: number): void {
  // The state retains nearly all of these bytes, so copying the piece sums would save no memory.
  const body = answerBodyMessage.view(bytes);
  const answer = answerMessage.decode(body.answer.body);
  const hashes = indexHashes(answer);
  round.answers.set(answer.member, { body: { answer: body.answer, pieces: [] }, atMs, hashes });
  for (const { group, piece, words } of body.pieces) {
    const key = pieceKey(group, piece);
    const state = round.pieces.get(key) ?? { group, piece, words: new Map() };
    state.words.set(hashes.get(key) as string, words);
    round.pieces.set(key, state);
  }
  // A member whose hash for a piece contradicts t other members has answered incorrectly.
  for (const key of hashes.keys()) {
    const agreed = resolvedHash(round, key);
    if (agreed === undefined) continue;
    for (const [member, other] of round.answers) {
      const claimed = other.hashes.get(key);
      if (claimed !== undefined && claimed !== agreed) round.liars.add(member);
    }
  }
}

/**
 * The allowed phase transitions of a round at the coordinator. A test compares this table with docs/design/protocol.md,
 * "States".
 */
const roundTransitions: Transitions<RoundPhase> = {
  collecting: ['checking', 'aborting', 'aborted', 'undecided'],
  checking: ['voting', 'aborting', 'aborted'],
  voting: ['answering', 'aborting', 'aborted', 'undecided'],
  aborting: ['answering', 'aborted', 'undecided'],
  answering: ['published', 'undecided'],
  undecided: ['answering', 'aborted'],
  published: [],
  aborted: [],
};
