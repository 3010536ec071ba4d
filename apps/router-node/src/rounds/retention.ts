/** Deletes data that is past its retention period, also while the coordinator is unreachable. */
import { pause } from '@secagg/client';
import { type CoordinatorContact } from '../connection/coordinator-contact';
import { CLEANUP_INTERVAL_MS } from '../retention-limits';
import { bindingBudget } from './budget';
import { type Router } from './router';

/** How often the node checks whether its first request to the coordinator has finished. */
const STARTUP_POLL_MS = 1000;

type Contact = Pick<CoordinatorContact, 'isClockConfirmed' | 'clockOffsetSeconds' | 'lastContactMs' | 'lastProblem'>;

/** A standalone node keeps time like a node whose coordinator is unreachable. */
const NO_CONTACT: Contact = {
  isClockConfirmed: false,
  clockOffsetSeconds: undefined,
  lastContactMs: undefined,
  lastProblem: 'no coordinator',
};

/**
 * The clock used to expire data. A system clock that jumps ahead must not make all data look old, so this clock
 * advances only as fast as the monotonic clock unless the coordinator confirms the system time.
 */
export class RetentionClock {
  /** The most recent trusted time, minus the monotonic time at that moment. */
  private originMs: number | undefined;

  constructor(
    private readonly contact: Contact,
    private readonly systemMs: () => number,
    private readonly monotonicMs: () => number = () => performance.now(),
  ) {}

  /** Returns the time, or undefined until the first request to the coordinator has succeeded or failed. */
  now(): number | undefined {
    const { isClockConfirmed, clockOffsetSeconds = 0, lastContactMs, lastProblem } = this.contact;
    if (lastContactMs === undefined && lastProblem === undefined) return undefined;
    const [systemMs, monotonicMs] = [this.systemMs(), this.monotonicMs()];
    if (isClockConfirmed) this.originMs = systemMs - monotonicMs;
    // After startup, the system clock is the only source of time until the coordinator responds.
    this.originMs ??= (lastContactMs ?? systemMs) + Math.min(0, 1000 * clockOffsetSeconds) - monotonicMs;
    return Math.min(systemMs, this.originMs + monotonicMs);
  }
}

export async function enforceRetention(router: Router, signal: AbortSignal): Promise<void> {
  const { config, contact, observations, store, log, now } = router;
  const clock = new RetentionClock(config.standalone ? NO_CONTACT : contact, now);
  for (;;) {
    const nowMs = clock.now();
    try {
      if (nowMs !== undefined) await observations.dropOld(nowMs);
      if (contact.isClockConfirmed && store.journal.hasBegun) {
        await store.unlocked();
        store.budgetHistory.compact(store.journal.state.ledger, bindingBudget(router), now());
      }
    } catch (error) {
      if (!signal.aborted) log.warn({ error }, 'failed to delete expired data; retrying later');
    }
    await pause(nowMs === undefined ? STARTUP_POLL_MS : CLEANUP_INTERVAL_MS, signal);
  }
}
