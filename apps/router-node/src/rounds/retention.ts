/** Deletes data that is past its retention period, also while the coordinator is unreachable. */
import { pause } from '@secagg/coordinator-api/http/backoff';
import { type Node } from '../node';
import { CLEANUP_INTERVAL_MS } from '../store/retention-limits';
import { type RouterStore } from '../store/router/router-store';
import { TASKS } from '../tasks';
import { type ObservationStore } from '../worker/observation-store';
import { bindingBudget } from './budget';
import { RetentionClock } from '../connection/retention-clock';

/** How often the node checks whether its first request to the coordinator has finished. */
const STARTUP_POLL_MS = 1000;
const RETRY_MS = 30_000;

interface RetentionParts extends Pick<Node, 'config' | 'contact' | 'context' | 'now' | 'tasks'> {
  readonly observations: ObservationStore;
  readonly store: RouterStore;
}

export async function enforceRetention(router: RetentionParts, signal: AbortSignal): Promise<void> {
  const { config, contact, observations, store, tasks, now } = router;
  const clock = new RetentionClock(config.standalone ? undefined : contact, now);
  for (;;) {
    const nowMs = clock.now();
    const deleteExpired = async (): Promise<void> => {
      if (nowMs !== undefined) await observations.deleteExpired(nowMs);
      if (contact.isClockConfirmed && store.journal.hasBegun) {
        await store.unlocked();
        store.budgetHistory.compact(store.journal.state.ledger, bindingBudget(router), now());
      }
    };
    const intervalMs = (await tasks.attempt(TASKS.retention, deleteExpired, { signal }))
      ? CLEANUP_INTERVAL_MS
      : RETRY_MS;
    await pause(nowMs === undefined ? STARTUP_POLL_MS : intervalMs, signal);
  }
}
