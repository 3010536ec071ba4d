/** Without `hint.retried`, the node treats the coordinator's unsigned responses as final. */
import * as shipped from '../../../../src/fleet/unsigned-responses';
import { isSwitchedOff } from '../../../../../../libs/protocol/test/support/disabled-checks';

export const { getRejectionDelayMs, pollRoundStatus, isReportedFinished, ElapsedBackoff } = shipped;

/** Trusts the first rejection. */
export const isRejectionFinal = (count: number, leftMs: number): boolean =>
  isSwitchedOff('hint.retried') || shipped.isRejectionFinal(count, leftMs);

/** Advances permanently past any rejected announcement. */
export class RoundCursor extends shipped.RoundCursor {
  override recordRejected(round: number, isAnnounced: boolean): void {
    super.recordRejected(round, isAnnounced || isSwitchedOff('hint.retried'));
  }

  override reset(): void {
    if (!isSwitchedOff('hint.retried')) super.reset();
  }
}

/** Never resends a message. */
export class SeenWork extends shipped.SeenWork {
  private kept: string | undefined;

  override handled(hash: string): void {
    super.handled(hash);
    this.kept = hash;
  }

  override take(): string | undefined {
    const once = super.take();
    return isSwitchedOff('hint.retried') ? this.kept : once;
  }
}
