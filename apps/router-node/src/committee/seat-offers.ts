/** Tracks the seat that this member last rejected. Offers are unsigned, so the result is only a hint for the status. */
import { type MemberState } from '@secagg/protocol/internal/core/member/state';
import { type Epoch } from '@secagg/schema';
import { type WorkItem } from '@secagg/schema/internal/messages/work';
import { type RejectedSeat } from '../conditions/number-conditions';

type KnownState = Pick<MemberState, 'view' | 'highestEpoch'>;

export class SeatOffers {
  private rejected: RejectedSeat | undefined;
  private isOffered = false;
  /** Whether the latest work showed that the coordinator and this member agree on a full committee. */
  private hasFullCommittee = false;

  /** @param epochs the epochs whose certificates came with the work */
  recordWork(items: readonly WorkItem[], epochs: readonly Epoch[], { view, highestEpoch }: KnownState): void {
    const { size } = view.policy.committee;
    const isAgreed = ({ epoch, members }: Epoch): boolean => epoch === highestEpoch && members.length === size;
    this.isOffered = items.some(({ kind }) => kind === 'seat');
    // The active epoch comes first. The others belong to unfinished rounds.
    this.hasFullCommittee = epochs.slice(0, 1).some(isAgreed);
    if (this.rejected && highestEpoch >= this.rejected.epoch && epochs.some(isAgreed)) this.rejected = undefined;
  }

  recordNoWork(): void {
    this.isOffered = false;
  }

  recordTaken(): void {
    this.rejected = undefined;
  }

  recordRejected(seat: RejectedSeat): void {
    this.rejected = seat;
  }

  /** Returns the rejected seat, unless the committee is full and the coordinator has withdrawn the offer. */
  findRejected(): RejectedSeat | undefined {
    // The rejection stays recorded, because its setup may still complete with an empty seat.
    return this.hasFullCommittee && !this.isOffered ? undefined : this.rejected;
  }
}
