/** A router's role for the journal engine: its initial state, its event handling and its snapshot format. */
import { type LedgerEvent } from '@secagg/dp-noise';
import { applyLedgerEvent, assumeSpent } from '@secagg/dp-noise/internal/ledger/state';
import { type EpochCertificate } from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { epochMessage } from '@secagg/schema/internal/messages/epoch';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { type FleetDocuments } from '../fleet/fleet-view';
import { beginWith, evolveDocuments, restoredProof, restoreView, storedProof, storedView } from '../fleet/update-fleet';
import { type ExactRound, type SampledRounds, restoredLedger, storedLedger, type StoredLedger } from '../round/budget';
import { chargeEndMs, withNoise } from '../round/privacy';
import { addSampledRound } from '../../stored-rounds/sampled-ledger';
import { checkTransition, type Role, type Transitions } from '../role';
import { getClaimTime } from './elapsed-period';
import { applyForgottenRound } from './forgotten-rounds';
import { getConsumedUntil } from './mark';
import {
  emptyRouter,
  MAX_SETTLED_ROUNDS,
  type Participation,
  type RoundOutcome,
  type RouterEvent,
  type RouterState,
  type ToldQuarantine,
} from './state';

interface RouterSnapshot {
  documents: FleetDocuments[];
  /** The encoded freshness proof. Absent if there is none, and in snapshots from earlier releases. */
  freshness?: Uint8Array;
  highestEpoch: number;
  reachFrom?: number;
  highestRound: [string, number][];
  participations: [string, Participation][];
  /** Absent in snapshots from earlier releases. */
  quarantines?: [string, ToldQuarantine][];
  ledger: StoredLedger;
  /** Absent if there has been no round without noise, and in snapshots from earlier releases. */
  exact?: ExactRound;
  sampled?: SampledRounds;
  restoredAtMs?: number;
  consumedUntilMs?: number;
  claimedAtMs?: number;
  forgotten?: RouterState['forgotten'];
}

/**
 * Creates a router's role.
 * @param authorityKey The Ed25519 public key that must have signed the stored fleet documents.
 */
export function routerRole(authorityKey: Uint8Array): Role<RouterState, RouterEvent> {
  checkBytes('authorityKey', authorityKey);
  return {
    transitions: { participation: participationTransitions },
    evolve: evolveRouter,
    begin: beginWith(authorityKey, emptyRouter),
    snapshot: (state): RouterSnapshot => {
      forgetSettled(state);
      return {
        documents: storedView(state.view),
        ...storedProof(state),
        highestEpoch: state.highestEpoch,
        ...(state.reachFrom !== undefined && { reachFrom: state.reachFrom }),
        highestRound: [...state.highestRound],
        participations: [...state.participations],
        quarantines: [...state.quarantines],
        ledger: storedLedger(state.ledger),
        ...(state.exact ? { exact: state.exact } : {}),
        ...(state.sampled && { sampled: state.sampled }),
        restoredAtMs: state.restoredAtMs,
        ...(state.consumedUntilMs !== undefined && { consumedUntilMs: state.consumedUntilMs }),
        ...(state.claimedAtMs !== undefined && { claimedAtMs: state.claimedAtMs }),
        ...(state.forgotten && { forgotten: state.forgotten }),
      };
    },
    restore: (value) => {
      const snapshot = value as RouterSnapshot;
      return {
        view: restoreView(authorityKey, snapshot.documents),
        ...restoredProof(snapshot),
        highestEpoch: snapshot.highestEpoch,
        ...(snapshot.reachFrom !== undefined && { reachFrom: snapshot.reachFrom }),
        highestRound: new Map(snapshot.highestRound),
        participations: new Map(snapshot.participations),
        ledger: restoredLedger(snapshot.ledger),
        exact: snapshot.exact,
        ...(snapshot.sampled && { sampled: snapshot.sampled }),
        quarantines: new Map(snapshot.quarantines),
        restoredAtMs: snapshot.restoredAtMs,
        ...(snapshot.consumedUntilMs !== undefined && { consumedUntilMs: snapshot.consumedUntilMs }),
        ...(snapshot.claimedAtMs !== undefined && { claimedAtMs: snapshot.claimedAtMs }),
        ...(snapshot.forgotten && { forgotten: snapshot.forgotten }),
      };
    },
  };
}

/** Drops the oldest settled rounds. Their lasting effects are in the ledger, the mark and the highest round number. */
function forgetSettled(state: RouterState): void {
  const settled = [...state.participations].filter(([, participation]) => participation.outcome);
  for (const [key, participation] of settled.slice(0, Math.max(0, settled.length - MAX_SETTLED_ROUNDS))) {
    state.consumedUntilMs = Math.max(state.consumedUntilMs ?? 0, getConsumedUntil(participation));
    state.claimedAtMs = Math.max(state.claimedAtMs ?? 0, getClaimTime(participation));
    state.participations.delete(key);
  }
}

/** Adds the end time to a charge from an earlier release, which did not record it. */
const withEnd = (charge: LedgerEvent, { body }: EpochCertificate): LedgerEvent =>
  charge.kind === 'charged' ? { endMs: chargeEndMs(epochMessage.decode(body)), ...charge } : charge;

/** Applies an event. This is the only function that changes a router's state. */
export function evolveRouter(state: RouterState, event: RouterEvent): void {
  switch (event.type) {
    case 'fleet-updated':
    case 'freshness-taken':
      evolveDocuments(state, event);
      return;
    case 'reach-extended':
      state.reachFrom = event.from;
      return;
    case 'epoch-seen':
      state.highestEpoch = Math.max(state.highestEpoch, event.epoch);
      return;
    case 'restored':
      state.restoredAtMs = Math.max(event.atMs, state.restoredAtMs ?? 0);
      // A date in the future must not postpone the router's own charges.
      state.ledger =
        event.datedMs === undefined
          ? assumeSpent(state.ledger, event.units, event.atMs)
          : { ...assumeSpent(state.ledger, event.units, event.datedMs), latestDay: state.ledger.latestDay };
      return;
    case 'contribution-prepared': {
      const { type: _type, key, charge, ...participation } = event;
      checkTransition(key, participationTransitions, getPhase(state.participations.get(key)), 'prepared');
      state.participations.set(key, { ...participation });
      state.highestRound.set(event.cluster, Math.max(event.round, state.highestRound.get(event.cluster) ?? 0));
      if (charge) state.ledger = applyLedgerEvent(state.ledger, withEnd(charge, event.epochCertificate));
      noteSampled(state, event);
      // A router contributes only after its quarantine has ended or the policy has dropped it.
      state.quarantines.delete(event.cluster);
      return;
    }
    case 'forgotten-round-charged':
      applyForgottenRound(state, event);
      return;
    case 'receipt-received':
      updateParticipation(state, event.key, { receipt: event.receipt });
      return;
    case 'opening-shown': {
      const participation = state.participations.get(event.key);
      if (participation) participation.isOpened = true;
      return;
    }
    case 'quarantine-told':
      state.quarantines.set(event.cluster, { round: event.round, untilRound: event.untilRound });
      return;
    case 'round-settled':
      noteExact(state, event);
      updateParticipation(state, event.key, { outcome: event.outcome });
      if (event.ledger) state.ledger = applyLedgerEvent(state.ledger, event.ledger);
  }
}

function noteSampled(state: RouterState, event: RouterEvent & { type: 'contribution-prepared' }): void {
  const config = roundConfigMessage.decode(event.announcement.body);
  const sampled = addSampledRound(state.sampled, config, chargeEndMs(epochMessage.decode(event.epochCertificate.body)));
  if (sampled) state.sampled = sampled;
}

function noteExact(state: RouterState, { key, outcome }: RouterEvent & { type: 'round-settled' }): void {
  const participation = state.participations.get(key);
  if (!participation || outcome === 'aborted' || outcome === 'left_out') return;
  const config = roundConfigMessage.decode(participation.announcement.body);
  const { round, round_time_ms: atMs } = config;
  if (!withNoise(config) && atMs > (state.exact?.atMs ?? 0)) state.exact = { round, atMs };
}

/**
 * Records a receipt or an outcome. In both cases the contribution is never resent, so its bytes are dropped. Rounds
 * that are no longer retained are ignored.
 */
function updateParticipation(state: RouterState, key: string, what: Pick<Participation, 'receipt' | 'outcome'>): void {
  const participation = state.participations.get(key);
  if (!participation) return;
  const from = getPhase(participation);
  const to = getPhase({ ...participation, ...what });
  if (from !== to) checkTransition(key, participationTransitions, from, to);
  Object.assign(participation, what);
  delete participation.bytes;
}

/**
 * The phase of a router's participation in a round. A test compares the transition table with docs/design/protocol.md,
 * "States".
 */
type ParticipationPhase = 'nothing' | 'prepared' | 'acknowledged' | RoundOutcome;

const participationTransitions: Transitions<ParticipationPhase> = {
  nothing: ['prepared'],
  prepared: ['acknowledged', 'included', 'left_out', 'aborted', 'undecided'],
  acknowledged: ['included', 'left_out', 'aborted', 'undecided'],
  undecided: ['included', 'left_out', 'aborted'],
  included: [],
  left_out: [],
  aborted: [],
};

const getPhase = (participation: Participation | undefined): ParticipationPhase =>
  participation ? (participation.outcome ?? (participation.receipt ? 'acknowledged' : 'prepared')) : 'nothing';
