/** Without `hint.retried`, a round is finished as soon as the coordinator reports it as finished. */
import { RoundFollower as Shipped } from '../../../../src/rounds/follow-round';
import { isSwitchedOff } from '../../../../../../libs/protocol/test/support/disabled-checks';

export class RoundFollower extends Shipped {
  private isOver = false;

  override isSettled(): boolean {
    return this.isOver || super.isSettled();
  }

  protected override async settle(...args: Parameters<Shipped['settle']>): Promise<void> {
    await super.settle(...args);
    this.isOver = isSwitchedOff('hint.retried');
  }
}
