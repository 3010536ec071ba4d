/** Tracks whether the coordinator is reachable and what its clock shows, to inform the operator and to time retries. */
import { SecaggError } from '@secagg/schema';
import { backoffDelay, waitAfter } from '@secagg/coordinator-api/http/backoff';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { ClockMonitor } from './clock-monitor';
import { RetryWaits } from './retry-waits';

/** Caps the wait that the coordinator requests, so that setting the clock back cannot stall the node indefinitely. */
const MAX_REQUESTED_WAIT_MS = 121_000;

/** Stored data expires only if the clock offset, and the time since it was measured, are both within this limit. */
const CLOCK_TOLERANCE_MS = HOUR_MS;

export class ContactTracker {
  readonly clock = new ClockMonitor(() => this.now());
  readonly waits = new RetryWaits(() => this.now());
  reachable = false;
  lastContactMs: number | undefined;
  lastProblem: string | undefined;
  /** How far the clock of the coordinator, or of its proxy, was ahead of this node's in the last response. */
  clockOffsetSeconds: number | undefined;
  /** The earliest time at which the coordinator allows a retry. */
  private notBeforeMs = 0;

  constructor(
    private readonly now: () => number,
    private readonly retryMaxMs: number,
    private readonly network?: { recordRequest(kind: string, error?: SecaggError): void },
  ) {}

  /** Records the outcome of a call. Any response from the coordinator counts as contact, even a rejection. */
  async track<T>(call: Promise<T>, what = 'latest'): Promise<T> {
    try {
      const result = await call;
      this.recordContact();
      this.lastProblem = undefined;
      this.network?.recordRequest(what);
      return result;
    } catch (error) {
      if (error instanceof SecaggError) {
        if (error.details.unreachable === true) this.reachable = false;
        else this.recordContact();
        this.lastProblem = `${error.code}: ${error.message}`;
        this.network?.recordRequest(what, error);
        // eslint-disable-next-line no-restricted-properties -- jitter
        this.notBeforeMs = Math.max(this.notBeforeMs, this.now() + waitAfter(error, 0, Math.random()));
      }
      throw error;
    }
  }

  /** @param atMs the `Date` header of the response that just arrived, truncated to whole seconds */
  recordResponseDate(atMs: number): void {
    this.clockOffsetSeconds = (atMs + 500 - this.now()) / 1000;
    this.clock.recordResponseDate(atMs);
  }

  /** Estimates the time on the coordinator's clock. The estimate is unsigned, so use it only to time requests. */
  get coordinatorNowMs(): number {
    return this.now() + 1000 * Math.trunc(this.clockOffsetSeconds ?? 0);
  }

  /** Whether this node's clock agrees with the coordinator's. False until the coordinator has responded. */
  get isClockConfirmed(): boolean {
    const { clockOffsetSeconds = Infinity, lastContactMs = -Infinity } = this;
    const off = [clockOffsetSeconds * 1000, this.now() - lastContactMs];
    return off.every((ms) => Math.abs(ms) <= CLOCK_TOLERANCE_MS);
  }

  /**
   * Waits before a retry. The delay grows with `attempt` (counted from 1), and honours Retry-After within the limits of
   * {@link RetryWaits}.
   * @param beforeMs the deadline for the retry
   */
  backOff(attempt: number, signal: AbortSignal, beforeMs?: number): Promise<void> {
    // eslint-disable-next-line no-restricted-properties -- jitter
    const ownMs = backoffDelay({ firstMs: 100, mostMs: this.retryMaxMs }, attempt, Math.random());
    const requestedMs = Math.min(MAX_REQUESTED_WAIT_MS, this.notBeforeMs - this.now());
    return this.waits.wait(Math.max(ownMs, requestedMs), signal, beforeMs);
  }

  private recordContact(): void {
    this.reachable = true;
    this.lastContactMs = this.now();
  }
}
