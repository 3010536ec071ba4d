import { DAY_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type ContactTracker } from './contact-tracker';

type Contact = Pick<ContactTracker, 'isClockConfirmed' | 'clockOffsetSeconds' | 'lastContactMs' | 'lastProblem'>;

/** A standalone node keeps time like a node whose coordinator is unreachable. */
const NO_CONTACT: Contact = {
  isClockConfirmed: false,
  clockOffsetSeconds: undefined,
  lastContactMs: undefined,
  lastProblem: 'no coordinator',
};

/** The longest wait for the coordinator's first response, which a malicious coordinator could trickle for days. */
const MAX_STARTUP_WAIT_MS = MINUTE_MS;
/** How long the coordinator's unsigned time can hold back this clock. The owner has this long to fix the system clock. */
const MAX_CORRECTION_MS = DAY_MS;

/**
 * The clock used to expire data. A system clock that jumps ahead must not make all data look old, so this clock
 * advances only as fast as the monotonic clock unless the coordinator confirms the system time.
 */
export class RetentionClock {
  /** The most recent trusted time, minus the monotonic time at that moment. */
  private originMs: number | undefined;
  /** How far the coordinator's clock was behind the system clock at startup. */
  private correctionMs = 0;
  private readonly startedMs: number;

  constructor(
    private readonly contact: Contact | undefined,
    private readonly systemMs: () => number,
    private readonly monotonicMs: () => number = () => performance.now(),
  ) {
    this.startedMs = monotonicMs();
  }

  /** Returns the time, or undefined while the node waits for its first request to the coordinator to finish. */
  now(): number | undefined {
    const { isClockConfirmed, clockOffsetSeconds = 0, lastContactMs, lastProblem } = this.contact ?? NO_CONTACT;
    const systemMs = this.systemMs();
    const monotonicMs = this.monotonicMs();
    const uptimeMs = monotonicMs - this.startedMs;
    if (lastContactMs === undefined && lastProblem === undefined && uptimeMs < MAX_STARTUP_WAIT_MS) return undefined;
    if (this.originMs === undefined) {
      // After startup, the system clock is the only source of time until the coordinator responds.
      this.originMs = (lastContactMs ?? systemMs) - monotonicMs;
      this.correctionMs = Math.max(0, -1000 * clockOffsetSeconds);
    }
    if (isClockConfirmed) this.originMs = systemMs - monotonicMs;
    if (isClockConfirmed || uptimeMs >= MAX_CORRECTION_MS) this.correctionMs = 0;
    return Math.min(systemMs, this.originMs + monotonicMs - this.correctionMs);
  }
}
