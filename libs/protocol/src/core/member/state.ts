/**
 * A committee member's state and events. Handlers return events, and each event must be durable before the reply is
 * sent. In particular, a member's single vote in a round is durable before it is sent.
 */
import { type Bytes, type EpochCertificate, type Report, type Signed, type Vote } from '@secagg/schema';
import { type ExtendedReach, type ReachExtended } from '../epoch/verified-epoch';
import { type FleetView } from '../fleet/fleet-view';
import { type FreshnessTaken, type VerifiedFreshness } from '../fleet/freshness';
import { type FleetUpdated } from '../fleet/update-fleet';
import { type Identity } from '../wire/documents';

/**
 * The secret keys of a seat. They travel in the `seat-made` event, are stored separately from the journal, are never
 * backed up, and are erased by `epoch-erased` (docs/design/protocol.md, "Epochs").
 */
export interface EpochSecrets {
  readonly kemSecret: Bytes;
  readonly voteSecret: Bytes;
}

export interface MemberSeat {
  readonly seat: Signed;
  /** When the seat was taken. Absent in data from earlier releases. */
  readonly madeAtMs?: number;
  secrets?: EpochSecrets;
  /** The one epoch body that this member has signed for the epoch. */
  signedBody?: Bytes;
  /**
   * When the member learned that a later epoch had replaced this one, and the deadline of this epoch's last known
   * round, or 0. The grace period starts at the later time.
   */
  replaced?: { readonly atMs: number; readonly deadlineMs: number };
}

export interface MemberRound {
  readonly epoch: number;
  readonly report?: { readonly signed: Signed; readonly report: Report };
  readonly vote?: Vote;
  /**
   * The proposal that the member voted `ready` on. Together with a second proposal, it is evidence against the
   * coordinator.
   */
  readonly proposal?: Signed;
  /** The hash of the one decision that this member answered. */
  readonly answered?: Bytes;
}

export interface MemberState extends ExtendedReach {
  view: FleetView;
  /** The latest freshness statement for the policy and roster. */
  freshness?: VerifiedFreshness;
  readonly seats: Map<number, MemberSeat>;
  /**
   * The rounds of the epochs in `seats`, plus markers for rounds of erased epochs, in the order in which this member
   * first took part in them.
   */
  readonly rounds: Map<string, MemberRound>;
  /** The highest epoch for which a valid certificate has been seen. */
  highestEpoch: number;
  /** The certificate of `highestEpoch`, for a coordinator that has lost it. Absent in data from earlier releases. */
  epochCertificate?: EpochCertificate;
  /** The epoch numbers above `highestEpoch` whose seats were erased. The member never takes a second seat in them. */
  readonly usedEpochs: Set<number>;
}

export type MemberEvent =
  | FleetUpdated
  | FreshnessTaken
  | ReachExtended
  | { readonly type: 'epoch-seen'; readonly epoch: number; readonly certificate?: EpochCertificate }
  | {
      readonly type: 'seat-made';
      readonly epoch: number;
      readonly seat: Signed;
      readonly secrets: EpochSecrets;
      readonly atMs?: number;
    }
  | { readonly type: 'epoch-body-signed'; readonly epoch: number; readonly body: Bytes }
  | { readonly type: 'reported'; readonly key: string; readonly epoch: number; readonly report: Signed }
  | {
      readonly type: 'voted';
      readonly key: string;
      readonly epoch: number;
      readonly vote: Vote;
      readonly proposal?: Signed;
    }
  | { readonly type: 'answered'; readonly key: string; readonly epoch: number; readonly decision: Bytes }
  | { readonly type: 'epoch-replaced'; readonly epoch: number; readonly atMs: number; readonly deadlineMs: number }
  | { readonly type: 'epoch-erased'; readonly epoch: number };

export interface MemberContext {
  readonly identity: Identity;
}

export const emptyMember = (view: FleetView): MemberState => ({
  view,
  seats: new Map(),
  rounds: new Map(),
  highestEpoch: 0,
  usedEpochs: new Set(),
});
