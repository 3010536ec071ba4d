/**
 * A coordinator that runs in process, without network or disk, for the high-level API, the simulator and tests. Every
 * message still passes through its wire encoding. The services run the same logic on persistent stores.
 */
import {
  type Bytes,
  type EpochSignature,
  type MemberIndex,
  type PartyId,
  SecaggError,
  type Signed,
  type Transcript,
  transcriptMessage,
  type Vote,
} from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { memberViewsMessage } from '@secagg/schema/internal/messages/round';
import { attestedOutcomeMessage, inclusionProofMessage } from '@secagg/schema/internal/messages/transcript';
import { openRoundMessage, workMessage } from '@secagg/schema/internal/messages/work';
import { ProvenMisbehaviour, verifyEvidence } from '../accountability/evidence/verify-evidence';
import { evidenceOfDisputes } from '../core/coordinator/disputes';
import { recordMisbehaviour } from '../core/coordinator/standing';
import { receiveContribution } from '../core/coordinator/receive-contribution';
import { assemblePresence, buildTranscript } from '../core/coordinator/transcripts';
import { storedCiphertext, storedParts } from '../core/coordinator/round-helpers';
import { receiveEpochSignature, receiveSeat } from '../core/coordinator/epochs';
import { coordinatorRole } from '../core/coordinator/role';
import {
  attestedOutcome,
  publishRound,
  receiveAnswer,
  receiveOutcome,
  receiveTransfer,
} from '../core/coordinator/open-sums';
import {
  encodeMemberViews,
  showContribution,
  type ShownContribution,
  signClosing,
} from '../core/coordinator/member-views';
import { receiveReport, receiveVote, tickRound } from '../core/coordinator/decide-round';
import {
  type CoordinatorContext,
  type CoordinatorEvent,
  type CoordinatorState,
  type CoordinatorTimings,
  emptyCoordinator,
  roundOf,
} from '../core/coordinator/state';
import { workFor } from '../core/coordinator/work';
import { type Identity } from '../core/wire/documents';
import { type FleetView } from '../core/fleet/fleet-view';
import { inclusionProof, listOfTranscript } from '../accountability/proofs/inclusion-proof';
import { LocalParty } from './local-party';

/** Whether the coordinator rejected an invalid contribution, or accepted it until a member proved it invalid. */
export type InvalidInput = 'rejected' | 'disputed';

/** The rounds at which the next period may start. */
export interface RecentRounds {
  /** The times of the latest rounds, in ascending order. Those between the first and the last were aborted. */
  readonly timesMs: readonly number[];
  /** Whether the last round was aborted too, so that its period may be repeated. */
  readonly isAborted: boolean;
}

export class LocalCoordinator extends LocalParty<CoordinatorState, CoordinatorEvent> {
  readonly context: CoordinatorContext;
  /** The number of events applied so far. */
  steps = 0;
  /** The shortest period of the high-level API, or 0 if it has none. */
  periodMs = 0;
  recentRounds: RecentRounds | undefined;
  private readonly stored = new Map<string, Map<PartyId, Bytes>>();
  /** Cached member views of closed rounds, retained until each round finishes. */
  private readonly shown = new Map<string, ReadonlyMap<PartyId, ShownContribution>>();

  private readonly invalid = new Map<string, Map<string, InvalidInput>>();

  constructor(view: FleetView, identity: Identity, timings: CoordinatorTimings) {
    super(coordinatorRole(view.authorityKey), emptyCoordinator(view));
    this.context = { identity, timings };
  }

  /** Returns the accepted contributions of a round, indexed by router. */
  contributions(key: string): ReadonlyMap<PartyId, Bytes> {
    return this.stored.get(key) ?? new Map<PartyId, Bytes>();
  }

  /** Returns the routers that have provably sent an invalid contribution to a round. */
  listInvalidSenders(key: string): ReadonlyMap<string, InvalidInput> {
    return this.invalid.get(key) ?? new Map<string, InvalidInput>();
  }

  protected override before(event: CoordinatorEvent): void {
    if (event.type === 'round-published' || event.type === 'round-undecided') this.shown.delete(event.key);
    if (event.type === 'contribution-accepted') {
      const stored = this.stored.get(event.key) ?? new Map<PartyId, Bytes>();
      this.stored.set(event.key, stored.set(event.router, event.bytes));
    }
    this.steps++;
    super.before(event);
  }

  /** Advances every round to `nowMs`, until no further events are due. */
  tick(nowMs: number): void {
    for (const key of this.state.rounds.keys()) {
      let events: readonly CoordinatorEvent[];
      do {
        events = tickRound(this.state, this.context, key, nowMs);
        if (events.length === 0)
          events = publishRound(this.state, key, this.contributions(key)).map((event) =>
            event.type === 'presence-opened' ? { ...event, atMs: nowMs } : event,
          );
        this.commit({ events, reply: undefined });
      } while (events.length > 0);
    }
  }

  open(key: string): Bytes {
    const { verified: round } = roundOf(this.state, key);
    return openRoundMessage.encode({ announcement: round.announcement, epoch_certificate: round.epoch.certificate });
  }

  contribute(key: string, bytes: Bytes): Signed {
    checkBytes('bytes', bytes);
    try {
      return this.commit(receiveContribution(this.state, this.context, key, bytes));
    } catch (error) {
      if (error instanceof ProvenMisbehaviour && error.code === 'bad_proof')
        this.recordEvidence(key, error.evidence, 'rejected');
      throw error;
    }
  }

  private recordEvidence(key: string, evidence: Bytes, how: InvalidInput): void {
    const { round_time_ms } = roundOf(this.state, key).verified.config;
    const proven = verifyEvidence(this.state.view.authorityKey, evidence);
    this.commit({ events: recordMisbehaviour(this.state, evidence, round_time_ms, proven), reply: undefined });
    if (proven.kind === 'invalid-input') this.invalid.set(key, new Map(this.invalid.get(key)).set(proven.party, how));
  }

  /**
   * Returns the encoded work for a member.
   * @param service Whether the member also attests outcomes and checks contributions as they arrive.
   */
  work(member: PartyId, nowMs: number, service = false): Bytes {
    return workMessage.encode(
      workFor(this.state, this.context, member, nowMs, { outcomes: service, arrivals: service }),
    );
  }

  takeSeat(seat: Signed, nowMs: number): void {
    this.commit(receiveSeat(this.state, seat, nowMs));
  }

  takeEpochSignature(signature: EpochSignature, nowMs: number): void {
    this.commit(receiveEpochSignature(this.state, signature, nowMs));
  }

  takeReport(key: string, report: Signed): void {
    this.commit(receiveReport(this.state, key, report));
    for (const evidence of evidenceOfDisputes(roundOf(this.state, key), this.contributions(key)))
      this.recordEvidence(key, evidence, 'disputed');
  }

  takeVote(key: string, vote: Vote, nowMs: number): void {
    this.commit(receiveVote(this.state, key, vote, nowMs));
  }

  takeTransfer(key: string, transfer: Signed): void {
    this.commit(receiveTransfer(this.state, key, transfer));
  }

  takeAnswer(key: string, body: Bytes, nowMs: number): void {
    checkBytes('body', body);
    this.commit(receiveAnswer(this.state, key, body, nowMs));
  }

  views(key: string, member: MemberIndex): Bytes {
    const round = roundOf(this.state, key);
    const shown =
      this.shown.get(key) ??
      new Map([...this.contributions(key)].map(([router, bytes]) => [router, showContribution(bytes)]));
    this.shown.set(key, shown);
    const getShown = (router: PartyId) => shown.get(router) as ShownContribution;
    return encodeMemberViews(round, member, getShown, signClosing(round, this.context));
  }

  /** Returns the encoded transcript of the first opening of a round with a minimum of routers per pair. */
  presence(key: string): Bytes {
    const stored = this.contributions(key);
    return transcriptMessage.encode(assemblePresence(this.state, key, (router) => storedCiphertext(stored, router)));
  }

  takeOutcome(key: string, outcome: Signed): void {
    this.commit(receiveOutcome(this.state, key, outcome));
  }

  /**
   * Returns the encoded attested outcome, which lets routers settle without reading the transcript.
   * @throws SecaggError `not_found` until t members have attested it.
   */
  outcome(key: string, terms = false): Bytes {
    const attested = attestedOutcome(roundOf(this.state, key), terms);
    if (!attested) throw new SecaggError('not_found', 'too few members have attested the outcome');
    return attestedOutcomeMessage.encode(attested);
  }

  inclusion(key: string, router: PartyId): Bytes {
    return inclusionProofMessage.encode(inclusionProof(listOfTranscript(this.transcript(key)), router));
  }

  arrivals(key: string, member: MemberIndex, from: number): Bytes {
    const { verified, phase, accepted } = roundOf(this.state, key);
    const { cluster, round } = verified.config;
    if (phase !== 'collecting') throw new SecaggError('stale_round', 'the round is closed');
    const views = [...accepted.values()].slice(from).map(({ signed: header, header: { router } }) => {
      const { commitments, boxes } = storedParts(this.contributions(key), router);
      return { header, commitments, box: boxes[member] };
    });
    return memberViewsMessage.encode({ cluster, round, member, views });
  }

  publish(key: string): Bytes {
    return transcriptMessage.encode(buildTranscript(this.state, key, this.contributions(key)));
  }

  transcript(key: string): Transcript {
    return transcriptMessage.view(this.publish(key));
  }

  forget(key: string): void {
    this.state.rounds.delete(key);
    this.shown.delete(key);
    this.stored.delete(key);
    this.invalid.delete(key);
  }
}
