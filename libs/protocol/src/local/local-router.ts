/** A router that runs in memory, without network or disk. */
import { type DayTotal } from '@secagg/dp-noise';
import { type Bytes, type RandomBytes, type Signed, type Transcript } from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { roundConfigMessage, voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { attestedOutcomeMessage, inclusionProofMessage } from '@secagg/schema/internal/messages/transcript';
import { openRoundMessage } from '@secagg/schema/internal/messages/work';
import { type PreviousSignal } from '@secagg/schema/internal/signal/declarations';
import { type Identity } from '../core/wire/documents';
import { type FleetView } from '../core/fleet/fleet-view';
import { type VerifiedRound } from '../core/round/verified-round';
import { verifyInclusionProof } from '../accountability/proofs/inclusion-proof';
import { type OpenedSums } from '../core/result/audited-round';
import { emptyRouter, type RouterEvent, type RouterState } from '../core/router/state';
import { routerRole } from '../core/router/role';
import { type RouterLimits } from '../core/round/budget';
import { LocalParty } from './local-party';
import { checkRound } from '../core/router/check-round';
import { contribute, receiveReceipt } from '../core/router/contribute';
import {
  answeredRound,
  participationOf,
  settleAborted,
  settleAttested,
  type SettledRound,
  settlePublished,
} from '../core/router/settle';
import { type LocalCoordinator } from './local-coordinator';

/** The latest signal that a router contributed. */
export interface LastSignal {
  readonly roundKey: string;
  /** The signal's `period_start`, if it has one. */
  readonly startMs?: number;
  readonly endMs: number;
  /** When the router contributed the signal, by its own clock. Absent in keys from earlier releases. */
  readonly claimedMs?: number;
  /** The signal's own `aggregation_round`. */
  readonly sequence?: number;
  /** The end of the signal before it, which applies again if this round publishes nothing of this router. */
  readonly previousEndMs?: number;
  readonly previousSequence?: number;
  readonly previousClaimedMs?: number;
}

/** Records the costs that a ledger has inherited from one sequence of earlier keys, so that none is added twice. */
export interface Inheritance {
  readonly publicKeys: readonly Bytes[];
  readonly costs: readonly (readonly [day: number, total: DayTotal])[];
  /** The delta at which the earlier keys reported epsilon. */
  readonly deltaInverse?: number | undefined;
}

export class LocalRouter extends LocalParty<RouterState, RouterEvent> {
  lastSignal: LastSignal | undefined;
  /** The shortest period of the high-level API, or 0 if it has none. */
  periodMs = 0;
  /** The sorted pairs that the high-level API sends. For a round's other pairs, it sends only noise. */
  catalogue: readonly string[] | undefined;
  /** The `cluster_hash` of signals and results, if it differs from the cluster's name in messages. */
  clusterHash: string | undefined;
  /** Set if the coordinator derives each round's cost from its own record of the remaining budget. */
  hasDecay: true | undefined;
  inheritances: readonly Inheritance[] | undefined;
  /** Whether any of the ledger came from saved keys, to which a restart would return unless each charge is saved. */
  isRestored = false;

  constructor(
    view: FleetView,
    readonly identity: Identity,
    readonly limits: RouterLimits,
    private readonly random: RandomBytes,
  ) {
    super(routerRole(view.authorityKey), emptyRouter(view));
  }

  /** The high-level API calls `checkWait` and `checkSignalPeriod`, which tolerate a clock that is behind. */
  get enforcesOwnPeriod(): boolean {
    return this.periodMs > 0;
  }

  /** Returns the latest signal that a round has published or may still publish. */
  findPreviousSignal(): (PreviousSignal & { readonly claimedMs: number }) | undefined {
    const { lastSignal: last, state } = this;
    if (!last) return undefined;
    const outcome = state.participations.get(last.roundKey)?.outcome;
    const { endMs, sequence, claimedMs } =
      outcome === 'aborted' || outcome === 'left_out'
        ? { endMs: last.previousEndMs, sequence: last.previousSequence, claimedMs: last.previousClaimedMs }
        : last;
    return endMs === undefined ? undefined : { endMs, sequence, claimedMs: claimedMs ?? endMs };
  }

  /** Returns the inverse of the delta in this router's latest round, or undefined if it has never contributed. */
  findDeltaInverse(): number | undefined {
    const latest = [...this.state.participations.values()].at(-1);
    if (!latest) return this.inheritances?.at(-1)?.deltaInverse;
    return roundConfigMessage.decode(latest.announcement.body).privacy.delta_inverse;
  }

  /** Checks the open round and builds a contribution from a vector of clipped integers. */
  contribution(coordinator: LocalCoordinator, key: string, vector: Float64Array, nowMs: number): Bytes {
    return this.build(this.check(coordinator.open(key), nowMs), vector, nowMs);
  }

  check(open: Bytes, nowMs: number): VerifiedRound {
    checkBytes('open', open);
    return checkRound(this.state, this, openRoundMessage.decode(open), nowMs);
  }

  /**
   * Builds and records a contribution to a verified round.
   * @param carriedUnits The most that any request in the vector has already been charged.
   */
  build(round: VerifiedRound, vector: Float64Array, nowMs: number, carriedUnits = 0): Bytes {
    return this.commit(contribute(this.state, this, round, vector, this.random, nowMs, carriedUnits));
  }

  send(coordinator: LocalCoordinator, key: string, bytes: Bytes): void {
    checkBytes('bytes', bytes);
    this.keepReceipt(key, coordinator.contribute(key, bytes));
  }

  keepReceipt(key: string, receipt: Signed): void {
    this.commit(receiveReceipt(this.state, this, key, receipt));
  }

  forget(key: string): void {
    this.state.participations.delete(key);
  }

  settle(coordinator: LocalCoordinator, key: string, nowMs: number): SettledRound | undefined {
    return this.settleBy(coordinator.transcript(key), key, nowMs);
  }

  /** Settles a round from its attested outcome instead of its full transcript. */
  settleAttested(outcome: Bytes, inclusion: Bytes, key: string, nowMs: number): OpenedSums {
    checkBytes('outcome', outcome);
    checkBytes('inclusion', inclusion);
    const round = answeredRound(this.state.view, participationOf(this.state, key));
    const place = verifyInclusionProof(round, this.identity.id, inclusionProofMessage.decode(inclusion));
    return this.commit(settleAttested(this.state, key, attestedOutcomeMessage.decode(outcome), place, nowMs));
  }

  /** Verifies a transcript and settles this router's participation. Returns undefined if the round was aborted. */
  settleBy(transcript: Transcript, key: string, nowMs: number): SettledRound | undefined {
    if (voteBodyMessage.decode(transcript.decision.body).kind === 'abort') {
      this.commit(settleAborted(this.state, key, transcript.decision, nowMs));
      return undefined;
    }
    return this.commit(settlePublished(this.state, key, transcript, nowMs));
  }
}
