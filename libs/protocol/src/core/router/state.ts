/**
 * A router's state and events.
 *
 * Handlers return events, and each event must be durable before the reply is sent. The `contribution-prepared` event
 * carries the charge, the selected observations and the bytes together, so that one durable write commits all three
 * before anything is sent (docs/design/protocol.md, "Contribution" and "Privacy cost and ledger").
 */
import { type LedgerEvent, type LedgerState } from '@secagg/dp-noise';
import { emptyLedger } from '@secagg/dp-noise/internal/ledger/state';
import { type Bytes, type EpochCertificate, type Signed } from '@secagg/schema';
import { type ExtendedReach, type ReachExtended } from '../epoch/verified-epoch';
import { type FleetView } from '../fleet/fleet-view';
import { type FreshnessTaken, type VerifiedFreshness } from '../fleet/freshness';
import { type FleetUpdated } from '../fleet/update-fleet';
import { type Identity } from '../wire/documents';
import { type ExactRound, type SampledRounds, type RouterLimits } from '../round/budget';

/** The number of settled rounds retained for the operator to inspect. */
export const MAX_SETTLED_ROUNDS = 20;

export interface RouterContext {
  readonly identity: Identity;
  readonly limits: RouterLimits;
  /** Set if the caller enforces each period from the router's own claims, and selects no requests by `start_ms`. */
  readonly enforcesOwnPeriod?: boolean;
}

/**
 * How a round ended for this router. `undecided` means that no outcome arrived until long after the round's epoch
 * expired.
 */
export type RoundOutcome = 'included' | 'left_out' | 'aborted' | 'undecided';

export interface Participation {
  readonly cluster: string;
  readonly round: number;
  readonly announcement: Signed;
  readonly epochCertificate: EpochCertificate;
  readonly headerHash: Bytes;
  /** The number of requests in the contribution, for the operator. Absent in data from earlier releases. */
  readonly observations?: number;
  /** When the round claimed the router's data, on the router's clock. Absent in data from earlier releases. */
  readonly claimedAtMs?: number;
  /** The encoded contribution, retained until a receipt arrives. */
  bytes?: Bytes;
  receipt?: Signed;
  /** Set once a quorum has decided to open the round, which means that an outcome can be requested. */
  isOpened?: true;
  outcome?: RoundOutcome;
}

/** A quarantine as reported by the coordinator (docs/design/protocol.md, "Checks by a router"). */
export interface ToldQuarantine {
  /** The round in which the contribution was rejected. */
  readonly round: number;
  /** The last round of the quarantine, according to the coordinator. */
  readonly untilRound: number;
}

export interface RouterState extends ExtendedReach {
  view: FleetView;
  /** The latest freshness statement for the policy and roster. */
  freshness?: VerifiedFreshness;
  highestEpoch: number;
  readonly highestRound: Map<string, number>;
  readonly participations: Map<string, Participation>;
  ledger: LedgerState;
  /** The latest round without noise that may have published this router's data. */
  exact?: ExactRound;
  /** Present if this router has contributed to a sampled round. */
  sampled?: SampledRounds;
  /** The reported quarantine in each cluster. An entry is removed when the router next contributes. */
  readonly quarantines: Map<string, ToldQuarantine>;
  /**
   * When this state was restored from a backup. The router may already have contributed to rounds announced before
   * then.
   */
  restoredAtMs?: number;
  /** The time of the latest round that has left `participations` and may have published this router's data. */
  consumedUntilMs?: number;
  /** When that round claimed the router's data, on the router's clock. */
  claimedAtMs?: number;
  /** The published rounds that included this router without a charge in its ledger, lowest first. */
  forgotten?: readonly { readonly cluster: string; readonly round: number; readonly foundAtMs: number }[];
}

export type RouterEvent =
  | FleetUpdated
  | FreshnessTaken
  | ReachExtended
  | { readonly type: 'epoch-seen'; readonly epoch: number }
  /** The state was restored from a backup. Up to `units` of budget may have been spent since the backup was made. */
  | {
      readonly type: 'restored';
      readonly atMs: number;
      readonly units: number;
      /** The date of the charge, if it is not `atMs`. */
      readonly datedMs?: number;
    }
  | {
      readonly type: 'contribution-prepared';
      readonly key: string;
      readonly cluster: string;
      readonly round: number;
      readonly announcement: Signed;
      readonly epochCertificate: EpochCertificate;
      readonly headerHash: Bytes;
      readonly bytes: Bytes;
      readonly observations?: number;
      readonly claimedAtMs?: number;
      readonly charge?: LedgerEvent;
    }
  /** A published round includes a contribution from this router that this state did not record. */
  | {
      readonly type: 'forgotten-round-charged';
      readonly announcement: Signed;
      /** The round's actual cost. */
      readonly units: number;
      /** The time after which the round could no longer be opened. */
      readonly endMs: number;
      readonly atMs: number;
    }
  | { readonly type: 'receipt-received'; readonly key: string; readonly receipt: Signed }
  | { readonly type: 'opening-shown'; readonly key: string }
  | ({ readonly type: 'quarantine-told'; readonly cluster: string } & ToldQuarantine)
  | {
      readonly type: 'round-settled';
      readonly key: string;
      readonly outcome: RoundOutcome;
      readonly ledger?: LedgerEvent;
    };

export const emptyRouter = (view: FleetView): RouterState => ({
  view,
  highestEpoch: 0,
  highestRound: new Map(),
  participations: new Map(),
  ledger: emptyLedger(),
  quarantines: new Map(),
});
