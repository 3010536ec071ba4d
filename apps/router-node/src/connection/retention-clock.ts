import { type ContactTracker } from './contact-tracker';

type Contact = Pick<ContactTracker, 'isClockConfirmed' | 'clockOffsetSeconds' | 'lastContactMs' | 'lastProblem'>;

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
    private readonly contact: Contact | undefined,
    private readonly systemMs: () => number,
    private readonly monotonicMs: () => number = () => performance.now(),
  ) {}

  /** Returns the time, or undefined until the first request to the coordinator has succeeded or failed. */
  now(): number | undefined {
    const { isClockConfirmed, clockOffsetSeconds = 0, lastContactMs, lastProblem } = this.contact ?? NO_CONTACT;
    if (lastContactMs === undefined && lastProblem === undefined) return undefined;
    const systemMs = this.systemMs();
    const monotonicMs = this.monotonicMs();
    if (isClockConfirmed) this.originMs = systemMs - monotonicMs;
    // After startup, the system clock is the only source of time until the coordinator responds.
    this.originMs ??= (lastContactMs ?? systemMs) + Math.min(0, 1000 * clockOffsetSeconds) - monotonicMs;
    return Math.min(systemMs, this.originMs + monotonicMs);
  }
}
