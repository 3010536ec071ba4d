/** Without `timing.slot`, a contribution is sent as soon as it is ready. */
import * as shipped from '../../../../src/rounds/slot';
import { isSwitchedOff } from '../../../../../../libs/protocol/test/support/disabled-checks';

export const { chooseSlot, chooseResumedSlot } = shipped;

export const untilSlot = async (slot: shipped.Slot, nowMs: number, signal: AbortSignal): Promise<void> =>
  isSwitchedOff('timing.slot') ? undefined : shipped.untilSlot(slot, nowMs, signal);

/** How long after its slot the node still sends a contribution, so that a busy machine cannot make it skip a round. */
const GRACE_MS = Number(process.env.TEST_SLOT_GRACE_MS ?? 0);

export const readyBySlot: typeof shipped.readyBySlot = (preparing, slot, ...rest) =>
  isSwitchedOff('timing.slot')
    ? preparing
    : shipped.readyBySlot(preparing, { ...slot, sendAtMs: slot.sendAtMs + GRACE_MS }, ...rest);
