/** Without `timing.slot`, a contribution is sent as soon as it is ready. */
import * as shipped from '../../../../src/rounds/slot';
import { isSwitchedOff } from '../../../../../../libs/protocol/test/support/disabled-checks';

export const { chooseSlot, chooseResumedSlot } = shipped;

export const untilSlot = async (slot: shipped.Slot, nowMs: number, signal: AbortSignal): Promise<void> =>
  isSwitchedOff('timing.slot') ? undefined : shipped.untilSlot(slot, nowMs, signal);

export const readyBySlot: typeof shipped.readyBySlot = (preparing, ...rest) =>
  isSwitchedOff('timing.slot') ? preparing : shipped.readyBySlot(preparing, ...rest);
