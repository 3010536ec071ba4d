/** Starts a round at an operator's request. */
import { setTimeout as pause } from 'node:timers/promises';
import { type OpenRound } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { type ClusterPlan } from '../cluster-config';
import { liveRound, toOpenRound } from '../state/live-rounds';
import { UnstoredRoundError, type UnstoredRounds } from '../rounds/unstored-rounds';
import { type RuntimeState } from '../state/runtime-state';
import { type UsedNonce } from '../store/journal-log';
import { type Marks } from '../planning/periods';
import { createAnnouncementStep } from './start-rounds';

/** The maximum wait for an earlier round's outcome to be stored, and the interval between attempts during that wait. */
const MAX_WAIT_MS = 8000;
const RETRY_MS = 100;

interface StartRequest {
  readonly plan: ClusterPlan;
  readonly nonce: UsedNonce;
  /** Whether to start the round even if another is open. */
  readonly force: boolean;
  readonly marks: Marks;
}

/**
 * Starts a round immediately. If an earlier round has just finished, this first waits until its outcome is stored.
 * @throws SecaggError `unavailable` if that outcome remains unstored, or any error of {@link createAnnouncementStep}
 */
export async function startRound(
  runtime: Pick<RuntimeState, 'journal' | 'context' | 'now'>,
  unstored: UnstoredRounds,
  { plan, nonce, force, marks }: StartRequest,
): Promise<OpenRound> {
  const { journal } = runtime;
  const announce = createAnnouncementStep(runtime, plan, force, marks);
  const deadlineMs = performance.now() + MAX_WAIT_MS;
  for (;;) {
    await unstored.refresh();
    try {
      const announcement = await journal.commit((state) => {
        const earlier = unstored.find(state, plan.cluster);
        if (earlier) throw new UnstoredRoundError(earlier);
        return announce(state);
      }, nonce);
      const { cluster, round } = roundConfigMessage.decode(announcement.body);
      return toOpenRound(liveRound(journal.state, cluster, round));
    } catch (error) {
      const mayWait = !unstored.findOverdue(plan.cluster) && performance.now() < deadlineMs;
      if (!(error instanceof UnstoredRoundError && mayWait)) throw error;
    }
    await pause(RETRY_MS);
  }
}
