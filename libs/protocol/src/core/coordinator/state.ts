/**
 * The coordinator's state and events. Only `evolve` changes the state. The message handlers (`receive*`, `tick`) return
 * the events to persist and a reply, which may be sent only once those events are durable. After a crash, replaying the
 * persisted events rebuilds the state. role.ts lists the allowed phase transitions.
 */
import { type CiphertextSum } from '@secagg/crypto/internal/suites/vector-cipher';
import { type LedgerState } from '@secagg/dp-noise';
import {
  type AbortReason,
  type AnswerBody,
  type Bytes,
  type Contribution,
  type Enrolment,
  type Invitation,
  type MemberIndex,
  type PartyId,
  type Proposal,
  type Report,
  type RoundPhase,
  type Seat,
  SecaggError,
  type SeedTransfer,
  type Signed,
  type Transcript,
  type Vote,
  type VoteBody,
} from '@secagg/schema';
import { type SpanSchedule } from '../round/span-schedule';
import { type VerifiedEpoch } from '../epoch/verified-epoch';
import { type Misbehaviour } from '../../accountability/evidence/verify-evidence';
import { type FleetDocuments, type FleetView } from '../fleet/fleet-view';
import { type FreshnessTaken, type VerifiedFreshness } from '../fleet/freshness';
import { type FleetUpdated } from '../fleet/update-fleet';
import { type CheckedHeader, type ContributionSet, type VerifiedDecision } from '../round/decision';
import { type VerifiedRound } from '../round/verified-round';
import { type Identity } from '../wire/documents';
import { type ExactRound, type SampledRounds } from '../round/budget';

/** How long the coordinator waits for members before continuing without them, in milliseconds. */
export interface CoordinatorTimings {
  /** How long after the close to wait for further reports once the required number has arrived. */
  readonly reportGraceMs: number;
  /** How long to wait for a member's answer before requesting its pieces from the next holder. */
  readonly answerGraceMs: number;
  /** How long after the close to wait for enough reports before requesting an abort. */
  readonly proposalTimeoutMs: number;
  /** How long after the close to wait for a decision before giving the round up as undecided. */
  readonly undecidedTimeoutMs: number;
}

export interface CoordinatorContext {
  readonly identity: Identity;
  readonly timings: CoordinatorTimings;
}

export interface EpochTerms {
  readonly epoch: number;
  readonly policy_version: number;
  readonly roster_version: number;
  readonly threshold: number;
  readonly sealing_suite: Seat['sealing_suite'];
  readonly not_after_ms: number;
  /** The candidates asked for a seat, sorted by id. */
  readonly candidates: readonly PartyId[];
}

export interface EpochState {
  readonly terms: EpochTerms;
  readonly seats: Map<PartyId, { readonly signed: Signed; readonly seat: Seat }>;
  /** The proposed epoch body. Set once enough seats are taken. */
  body?: Bytes;
  members: readonly PartyId[];
  readonly signatures: Map<PartyId, Bytes>;
  /** Set once all members have signed. */
  verified?: VerifiedEpoch;
}

export interface PieceState {
  readonly group: number;
  readonly piece: number;
  /** The piece sums received, indexed by their hex-encoded hash. */
  readonly words: Map<string, Bytes>;
}

export interface RoundState {
  readonly verified: VerifiedRound;
  /** The policy and roster that the round was announced under. */
  readonly documents: FleetDocuments;
  phase: RoundPhase;
  readonly accepted: Map<PartyId, CheckedHeader>;
  /**
   * The running sum of the accepted ciphertexts in each group. Undefined after a `contributions-listed` event, which
   * carries no ciphertexts.
   */
  sums: readonly CiphertextSum[] | undefined;
  closedAtMs?: number;
  /** The accepted headers, sorted by router id. These and their Merkle root are set when the round closes. */
  headers: readonly CheckedHeader[];
  headersRoot?: Bytes;
  readonly reports: Map<MemberIndex, { signed: Signed; report: Report }>;
  proposal?: { signed: Signed; proposal: Proposal; set: ContributionSet; votedBytes: Bytes };
  abortReason?: AbortReason;
  /** The signed abort request sent to members. If it is missing, the next tick signs it. */
  abortRequest?: Signed;
  readonly votes: Map<MemberIndex, { vote: Vote; body: VoteBody }>;
  decision?: VerifiedDecision;
  decidedAtMs?: number;
  /** Seed transfers, indexed by sender and recipient. */
  readonly transfers: Map<string, { signed: Signed; transfer: SeedTransfer }>;
  readonly answers: Map<MemberIndex, { body: AnswerBody; atMs: number; hashes: Map<string, string> }>;
  /** Piece sums, indexed by group and piece. */
  readonly pieces: Map<string, PieceState>;
  /** The members that signed a hash contradicted by t others. */
  readonly liars: Set<MemberIndex>;
  /**
   * The latest completed opening of a round with a minimum of routers per pair, other than the last. Once it is set,
   * `answers` and `pieces` belong to the next opening.
   */
  presence?: {
    /** The number of completed openings. */
    readonly completed: number;
    readonly parts: Pick<Transcript, 'answers' | 'pieces' | 'sums'>;
    /** The members that answered correctly, in the order of their answers. */
    readonly answerers: readonly MemberIndex[];
    atMs: number | undefined;
  };
  result?: { group: number; words: Bytes }[];
  /** Signed attestations from members that have recomputed the result. */
  readonly outcomes: Map<MemberIndex, Signed>;
}

export interface CheckedContribution {
  readonly checked: CheckedHeader;
  readonly contribution: Contribution;
}

/**
 * Tracks the round and epoch numbers that may have been used before a restore, and the rate limits (see
 * numbering.ts and setup-limit.ts).
 */
export interface Numbering {
  /** For each cluster, the highest round number that may have been used but is not recorded in this state. */
  readonly skippedTo: Map<string, number>;
  /** The fallback for clusters that are not in `skippedTo`. */
  skipped: number;
  epochsSkippedTo: number;
  /**
   * Each cluster's token bucket for announcements, represented as the time at which it will be full again, in Unix
   * milliseconds.
   */
  readonly busyUntilMs: Map<string, number>;
  /** The fallback for clusters that are not in `busyUntilMs`. */
  busyFromMs: number;
  /** The token bucket for epoch setups, in the same form. Undefined if the latest setup did not record it. */
  setupsBusyUntilMs?: number | undefined;
  /** When this state was last restored from a backup. */
  restoredAtMs?: number;
}

/**
 * Why a round produced no usable result: too few routers took part, no decision was reached, or every model–task pair
 * was withheld.
 */
export type Fruitless = 'too_few_routers' | 'no_decision' | 'all_withheld';

export interface PastRounds {
  /** The highest announced round. `announcedAtMs` is its announcement time. */
  readonly announced: number;
  readonly announcedAtMs: number;
  /** When the first round was announced. Absent if an earlier release recorded that round. */
  readonly firstAtMs?: number;
  /** Set until a round produces a usable result. Absent if an earlier release recorded the first round. */
  readonly awaitsFirstResult?: true;
  /** The latest round that was published without noise. */
  readonly exact?: ExactRound;
  /** Present if a sampled round has been announced. */
  readonly sampled?: SampledRounds;
  /** The latest published round that had a period. */
  readonly period?: { readonly endMs: number; readonly participants: number };
  /** The request counts of the latest published round. Present if that round had a minimum of routers per pair. */
  readonly traffic?: {
    readonly endMs: number;
    readonly lengthMs: number;
    /** The time between the previous published round and the start of this period, whose requests were lost. */
    readonly gapMs: number;
    /** A pair opened if its presence exceeded this many requests. */
    readonly threshold: number;
    /**
     * Present if the round hid its counts and opened no pair, although some count exceeded the noise. The schedule and
     * the status are visible to readers, so they use nothing else of a hidden count.
     */
    readonly hasHiddenRequests?: true;
    /** Omits the watched pairs, and those that have neither a count above the noise nor a `failure`. */
    readonly pairs: readonly {
      readonly key: string;
      /** The count of an open pair, or the presence of a closed one, which is 0 if the round hid it. */
      readonly requests: number;
      readonly isOpen: boolean;
      /** Whether the routers' limit per pair may have lowered the count. */
      readonly isAtLimit: boolean;
      /** A recent period that left the pair closed, although `dailyRequests` predicted that it would open. */
      readonly failure?: { readonly endMs: number; readonly lengthMs: number; readonly dailyRequests: number };
    }[];
  };
  /** Present if the latest published round let its routers retain totals. */
  readonly spans?: SpanSchedule;
  /** The highest finished round. */
  readonly ended: number;
  /**
   * The number of consecutive rounds, up to `ended`, that produced no usable result. `why` is the reason for the last
   * of them.
   */
  readonly fruitless: number;
  readonly why?: Fruitless;
  /** The number of routers in round `ended`. Absent unless that round was published. */
  readonly participants?: number;
  /** Present if the committee certified the abort of round `ended`. */
  readonly aborted?: {
    readonly atMs: number;
    /** An upper bound on the number of usable contributions. */
    readonly contributions: number;
    /** Whether the previous round also ended without a decision to open it, although it had enough routers. */
    readonly followsFailure: boolean;
    /** The routers that sent no contribution to a round with too few of them. `ids` lists at most 20. */
    readonly absent?: { readonly count: number; readonly ids: readonly string[] };
  };
  /** Present if a vector round has been announced. Rounds that an earlier release recorded may be missing. */
  readonly vectors?: {
    /** The number of published vector rounds. */
    readonly published: number;
    /** The announced rounds that may still be published. A round is counted when it leaves this list. */
    readonly pending: readonly number[];
    /** When a vector round was last published or aborted. */
    readonly endedAtMs: number;
  };
}

/** A pending request for a certificate. */
export interface WaitingEnrolment {
  /** The encoded request, exactly as received. */
  readonly request: Bytes;
  readonly atMs: number;
  readonly enrolment: Enrolment;
  /** Absent for a renewal. */
  readonly invitation?: Invitation;
}

export interface CoordinatorState {
  view: FleetView;
  /** The latest freshness statement for the policy and roster. */
  freshness?: VerifiedFreshness;
  readonly epochs: Map<number, EpochState>;
  /** The latest complete epoch. */
  epoch?: VerifiedEpoch;
  readonly rounds: Map<string, RoundState>;
  /** The highest round number used in each cluster. */
  readonly latestRound: Map<string, number>;
  readonly numbering: Numbering;
  /** The coordinator's privacy ledger for each cluster, used for planning. */
  readonly ledgers: Map<string, LedgerState>;
  /** The round history of each cluster. */
  readonly pastRounds: Map<string, PastRounds>;
  /**
   * The first proven misbehaviour of each kind for each party and key, with its evidence. `id` identifies the evidence
   * in the HTTP API.
   */
  readonly misbehaviour: Map<
    string,
    { readonly id: string; readonly proven: Misbehaviour; readonly evidence: Bytes; readonly atMs: number }
  >;
  /** The latest pending certificate request of each party. */
  readonly enrolments: Map<PartyId, WaitingEnrolment>;
}

export type CoordinatorEvent =
  | FleetUpdated
  | FreshnessTaken
  /**
   * The state was restored from a backup. Round and epoch numbers up to the given values may have been used since the
   * backup was made.
   */
  | {
      readonly type: 'restored';
      readonly atMs: number;
      /** The highest possibly used round number of each cluster. `otherRounds` applies to all other clusters. */
      readonly rounds: readonly (readonly [cluster: string, round: number])[];
      readonly otherRounds: number;
      readonly epochs: number;
    }
  | {
      readonly type: 'epoch-started';
      readonly terms: EpochTerms;
      /** The token bucket for setups after this one. Absent in the events of release 0.12.0 and earlier. */
      readonly busyUntilMs?: number;
    }
  | { readonly type: 'seat-taken'; readonly seat: Signed }
  | { readonly type: 'epoch-proposed'; readonly epoch: number; readonly body: Bytes }
  | { readonly type: 'epoch-signed'; readonly epoch: number; readonly member: PartyId; readonly signature: Bytes }
  /** Removes inactive epochs that no round refers to from memory. */
  | { readonly type: 'epochs-released'; readonly epochs: readonly number[] }
  | { readonly type: 'round-announced'; readonly announcement: Signed }
  | {
      readonly type: 'contribution-accepted';
      readonly key: string;
      readonly router: PartyId;
      readonly bytes: Bytes;
      /** The decoded bytes, cached from validation. Never persisted. */
      readonly checked?: CheckedContribution;
    }
  /**
   * Records the headers of contributions that were stored outside the journal. The caller is responsible for summing
   * their ciphertexts.
   */
  | { readonly type: 'contributions-listed'; readonly key: string; readonly headers: readonly Signed[] }
  | { readonly type: 'round-closed'; readonly key: string; readonly atMs: number }
  | { readonly type: 'report-received'; readonly key: string; readonly report: Signed }
  | { readonly type: 'round-proposed'; readonly key: string; readonly proposal: Signed }
  | { readonly type: 'abort-proposed'; readonly key: string; readonly reason: AbortReason; readonly request?: Signed }
  | { readonly type: 'vote-received'; readonly key: string; readonly vote: Vote; readonly atMs: number }
  | { readonly type: 'transfer-received'; readonly key: string; readonly transfer: Signed }
  | { readonly type: 'answer-received'; readonly key: string; readonly bytes: Bytes; readonly atMs: number }
  | {
      readonly type: 'presence-opened';
      readonly key: string;
      /** The time from which members are asked for their next answers. */
      readonly atMs?: number;
      readonly sums: readonly { readonly group: number; readonly words: Bytes }[];
    }
  | {
      readonly type: 'round-published';
      readonly key: string;
      /** The time of publication. Absent in the events of earlier releases and of in-process fleets. */
      readonly atMs?: number;
      readonly sums: readonly { readonly group: number; readonly words: Bytes }[];
    }
  | {
      readonly type: 'outcome-attested';
      readonly key: string;
      readonly member: MemberIndex;
      readonly outcome: Signed;
    }
  | { readonly type: 'round-undecided'; readonly key: string }
  /** Removes a finished round from memory. Its ledger entries remain. */
  | { readonly type: 'round-released'; readonly key: string }
  | { readonly type: 'misbehaviour-proven'; readonly evidence: Bytes; readonly atMs: number }
  | { readonly type: 'enrolment-asked'; readonly request: Bytes; readonly atMs: number };

export const emptyCoordinator = (view: FleetView): CoordinatorState => ({
  view,
  epochs: new Map(),
  rounds: new Map(),
  latestRound: new Map(),
  numbering: { skippedTo: new Map(), skipped: 0, epochsSkippedTo: 0, busyUntilMs: new Map(), busyFromMs: 0 },
  ledgers: new Map(),
  pastRounds: new Map(),
  misbehaviour: new Map(),
  enrolments: new Map(),
});

/**
 * Returns the state of an epoch.
 * @throws SecaggError `wrong_epoch` if this coordinator does not know the epoch.
 */
export function epochOf(state: CoordinatorState, epoch: number): EpochState {
  const found = state.epochs.get(epoch);
  if (!found) throw new SecaggError('wrong_epoch', `unknown epoch ${epoch}`);
  return found;
}

/**
 * Returns the state of a round.
 * @throws SecaggError `no_round` if this coordinator does not know the round.
 */
export function roundOf(state: CoordinatorState, key: string): RoundState {
  const found = state.rounds.get(key);
  if (!found) throw new SecaggError('no_round', `unknown round ${key}`);
  return found;
}
