/** A committee member's role for the journal engine: its initial state, its event handling and its snapshot format. */
import { type EpochCertificate, type Signed, type Vote } from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { reportMessage } from '@secagg/schema/internal/messages/round';
import { wipe } from '@secagg/crypto';
import { type FleetDocuments } from '../fleet/fleet-view';
import { beginWith, evolveDocuments, restoredProof, restoreView, storedProof, storedView } from '../fleet/update-fleet';
import { checkTransition, type Role, type Transitions } from '../role';
import {
  emptyMember,
  type EpochSecrets,
  type MemberEvent,
  type MemberRound,
  type MemberSeat,
  type MemberState,
} from './state';
import { ofRoundKey } from '../round/verified-round';
import { append } from '../collections';

/** Snapshots never contain secret keys. */
interface MemberSnapshot {
  documents: FleetDocuments[];
  /** The encoded freshness proof. Absent if there is none, and in snapshots from earlier releases. */
  freshness?: Uint8Array;
  highestEpoch: number;
  reachFrom?: number;
  /** Absent in snapshots from earlier releases. */
  epochCertificate?: EpochCertificate;
  seats: [number, Omit<MemberSeat, 'secrets'>][];
  /** Absent in snapshots from earlier releases. */
  usedEpochs?: number[];
  rounds: [string, { epoch: number; report?: Signed; vote?: Vote; proposal?: Signed; answered?: Uint8Array }][];
}

/**
 * Creates a committee member's role for the journal engine.
 * @param authorityKey The Ed25519 public key that must have signed the stored fleet documents.
 */
export function memberRole(authorityKey: Uint8Array): Role<MemberState, MemberEvent> {
  checkBytes('authorityKey', authorityKey);
  return {
    transitions: { seat: seatTransitions, round: memberRoundTransitions },
    evolve: evolveMember,
    begin: beginWith(authorityKey, emptyMember),
    record: withoutSecrets,
    snapshot: (state): MemberSnapshot => ({
      documents: storedView(state.view),
      ...storedProof(state),
      highestEpoch: state.highestEpoch,
      ...(state.reachFrom !== undefined && { reachFrom: state.reachFrom }),
      ...(state.epochCertificate && { epochCertificate: state.epochCertificate }),
      seats: [...state.seats].map(([epoch, { secrets: _secrets, ...seat }]) => [epoch, seat]),
      usedEpochs: [...state.usedEpochs],
      rounds: [...state.rounds].map(([key, { epoch, report, vote, proposal, answered }]) => [
        key,
        { epoch, answered, proposal, report: report?.signed, vote },
      ]),
    }),
    restore: (value) => {
      const snapshot = value as MemberSnapshot;
      return {
        view: restoreView(authorityKey, snapshot.documents),
        ...restoredProof(snapshot),
        highestEpoch: snapshot.highestEpoch,
        ...(snapshot.reachFrom !== undefined && { reachFrom: snapshot.reachFrom }),
        ...(snapshot.epochCertificate && { epochCertificate: snapshot.epochCertificate }),
        usedEpochs: new Set(snapshot.usedEpochs),
        seats: new Map(snapshot.seats),
        rounds: new Map(snapshot.rounds.map(([key, round]) => [key, restoreRound(round)])),
      };
    },
  };
}

function restoreRound({ epoch, answered, report, vote, proposal }: MemberSnapshot['rounds'][number][1]): MemberRound {
  // Snapshots from earlier releases record only that the member answered, and not the decision hash.
  return {
    epoch,
    proposal,
    answered: answered instanceof Uint8Array ? answered : undefined,
    report: report && { signed: report, report: reportMessage.decode(report.body) },
    vote,
  };
}

/**
 * Strips the secret keys from an event before it is journalled. They are encrypted and stored in a separate table, and
 * must be added back to the seat after a replay.
 */
function withoutSecrets(event: MemberEvent): unknown {
  if (event.type !== 'seat-made') return event;
  const { secrets: _secrets, ...rest }: MemberEvent & { secrets: EpochSecrets } = event;
  return rest;
}

/** The maximum number of epoch numbers remembered for seats that were erased without being certified. */
const MAX_USED_EPOCHS = 4096;

/** Applies an event. This is the only function that changes a member's state. */
export function evolveMember(state: MemberState, event: MemberEvent): void {
  switch (event.type) {
    case 'fleet-updated':
    case 'freshness-taken':
      evolveDocuments(state, event);
      return;
    case 'reach-extended':
      state.reachFrom = event.from;
      return;
    case 'epoch-seen':
      if (event.certificate && event.epoch > state.highestEpoch) state.epochCertificate = event.certificate;
      state.highestEpoch = Math.max(state.highestEpoch, event.epoch);
      for (const used of state.usedEpochs) if (used <= state.highestEpoch) state.usedEpochs.delete(used);
      return;
    case 'seat-made': {
      const { seat, secrets, atMs } = event;
      checkTransition(`epoch ${event.epoch}`, seatTransitions, seatPhase(state.seats.get(event.epoch)), 'taken');
      state.seats.set(event.epoch, { seat, secrets, madeAtMs: atMs });
      return;
    }
    case 'epoch-body-signed': {
      const seat = state.seats.get(event.epoch);
      checkTransition(`epoch ${event.epoch}`, seatTransitions, seatPhase(seat), 'signed');
      if (seat) seat.signedBody = event.body;
      return;
    }
    case 'reported':
      recordStatement(state, event, {
        report: { signed: event.report, report: reportMessage.decode(event.report.body) },
      });
      return;
    case 'voted':
      recordStatement(state, event, { vote: event.vote, ...(event.proposal ? { proposal: event.proposal } : {}) });
      return;
    case 'answered':
      recordStatement(state, event, { answered: state.rounds.get(event.key)?.answered ?? event.decision });
      return;
    case 'epoch-replaced': {
      const seat = state.seats.get(event.epoch);
      if (seat) seat.replaced = { atMs: event.atMs, deadlineMs: event.deadlineMs };
      return;
    }
    case 'epoch-erased': {
      const seat = state.seats.get(event.epoch);
      if (seat) checkTransition(`epoch ${event.epoch}`, seatTransitions, seatPhase(seat), 'erased');
      if (seat?.secrets) wipe(seat.secrets.kemSecret, seat.secrets.voteSecret);
      state.seats.delete(event.epoch);
      // Never reuse this number, because a second seat would create a different epoch with the same number. Lower
      // numbers remain available.
      if (event.epoch > state.highestEpoch) state.usedEpochs.add(event.epoch);
      for (const oldest of state.usedEpochs) {
        if (state.usedEpochs.size <= MAX_USED_EPOCHS) break;
        state.usedEpochs.delete(oldest);
      }
      forgetErasedRounds(state);
    }
  }
}

/** The number of rounds from erased epochs that a member remembers per cluster. */
const MAX_ERASED_ROUNDS = 4096;

/**
 * Reduces each round of an erased epoch to a marker, which stops the member from voting again if the round is announced
 * in another epoch. The highest round of each cluster retains its vote, for compatibility with earlier releases.
 * Individual markers are used instead of the highest round number, so that one round with a high number cannot block
 * all lower rounds.
 */
function forgetErasedRounds(state: MemberState): void {
  const byCluster = new Map<string, { key: string; round: number; epoch: number }[]>();
  for (const [key, { epoch }] of state.rounds) {
    if (state.seats.has(epoch)) continue;
    const { cluster, round } = ofRoundKey(key);
    append(byCluster, cluster, { key, round, epoch });
  }
  for (const erased of byCluster.values()) {
    const highest = Math.max(...erased.map(({ round }) => round));
    for (const { key, round, epoch } of erased) if (round < highest) state.rounds.set(key, { epoch });
    for (const { key } of erased.slice(0, Math.max(0, erased.length - MAX_ERASED_ROUNDS))) state.rounds.delete(key);
  }
}

function recordStatement(
  state: MemberState,
  { key, epoch }: { key: string; epoch: number },
  what: Omit<MemberRound, 'epoch'>,
): void {
  const before = state.rounds.get(key) ?? { epoch };
  const after = { ...before, ...what };
  const from = memberRoundPhase(before);
  const to = memberRoundPhase(after);
  if (from !== to) checkTransition(key, memberRoundTransitions, from, to);
  state.rounds.set(key, after);
}

/**
 * The phase of a member's seat in an epoch. A test compares the transition tables below with docs/design/protocol.md,
 * "States".
 */
type SeatPhase = 'nothing' | 'taken' | 'signed' | 'erased';

const seatTransitions: Transitions<SeatPhase> = {
  nothing: ['taken'],
  taken: ['signed', 'erased'],
  signed: ['erased'],
  erased: [],
};

const seatPhase = (seat: MemberSeat | undefined): SeatPhase =>
  seat ? (seat.signedBody ? 'signed' : 'taken') : 'nothing';

type MemberRoundPhase = 'nothing' | 'reported' | 'voted' | 'answered';

const memberRoundTransitions: Transitions<MemberRoundPhase> = {
  nothing: ['reported', 'voted', 'answered'],
  reported: ['voted', 'answered'],
  voted: ['answered'],
  answered: [],
};

/** Returns the furthest protocol step that the member has completed in a round. */
const memberRoundPhase = ({ report, vote, answered }: MemberRound): MemberRoundPhase =>
  answered ? 'answered' : vote ? 'voted' : report ? 'reported' : 'nothing';
