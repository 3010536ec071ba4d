/** Helps specs to avoid a missed send slot, or to recover from one. */
import { eventually } from '@secagg/test-support/wait';
import { type TrialFleet } from './trial-fleet';

/**
 * Settings for a node that must contribute to every round. A node skips a round if its contribution is not ready by its
 * send slot, so the slot must allow for a thread that pauses for two seconds on a busy machine.
 */
export const LATE_SLOT = { SECAGG_PREPARE_MS: '3500', SECAGG_SEND_SPREAD_MS: '0' };

/** Waits until the nodes have released an aborted round's observations, which the next round would otherwise omit. */
export async function waitForRelease(fleet: TrialFleet): Promise<void> {
  for (const id of fleet.ids)
    await eventually(
      `${id} has released its observations`,
      async () => (await fleet.status(id)).observations.taken === 0,
    );
}
