/** Tracks whether the coordinator is reachable, to inform the operator and to schedule retries. */
import { backoffDelay, pause, waitAfter } from '@secagg/client';
import { type NotReady, type ProblemCode, SecaggError } from '@secagg/schema';
import { contactProblem, type ContactReason, createNoResponseProblem, failpoint } from '@secagg/host';
import { type NetworkWarnings } from './network-warnings';

const TRANSIENT = new Set<ProblemCode>(['unavailable', 'overloaded', 'too_slow', 'internal', 'stale_documents']);

/** Caps the wait that the coordinator requests, so that setting the clock back cannot stall the node indefinitely. */
const MAX_REQUESTED_WAIT_MS = 121_000;
/** Stored data expires only if the clock offset, and the time since it was measured, are both within this limit. */
const CLOCK_TOLERANCE_MS = 3_600_000;
/** A poll counts as failed once it has been failing for this many times the maximum retry delay. */
const PAUSES_UNTIL_FAILED = 3;

/**
 * Returns true if a retry may succeed: the coordinator is unreachable or has an internal problem, or newer documents
 * are expected. A proxy's own error is also transient, because many proxies return 404 while a service restarts.
 */
export const isTransient = (error: unknown): boolean =>
  error instanceof SecaggError && (TRANSIENT.has(error.code) || error.details.foreign === true);

/** Throws the abort reason if the signal is aborted, and rethrows any error that is not a SecaggError. */
export function assertSecaggError(error: unknown, signal: AbortSignal): asserts error is SecaggError {
  signal.throwIfAborted();
  if (!(error instanceof SecaggError)) throw error;
}

export class CoordinatorContact {
  reachable = false;
  lastContactMs: number | undefined;
  lastProblem: string | undefined;
  /** How far the clock of the coordinator, or of its proxy, was ahead of this node's in the last response. */
  clockOffsetSeconds: number | undefined;
  readonly polls: Polls;
  /** The earliest time at which the coordinator allows a retry. */
  private notBeforeMs = 0;

  constructor(
    private readonly now: () => number,
    private readonly retryMaxMs: number,
    private readonly network?: NetworkWarnings,
  ) {
    this.polls = new Polls(PAUSES_UNTIL_FAILED * retryMaxMs);
  }

  /** Like {@link ask}, but for recurring polls, whose outcome affects readiness. */
  async poll<T>(name: Poll, what: string, call: () => Promise<T>): Promise<T> {
    try {
      const result = await this.ask(what, call);
      this.polls.succeeded(name);
      return result;
    } catch (error) {
      if (error instanceof SecaggError) this.polls.failed(name, error);
      throw error;
    }
  }

  /** Like {@link track}, with failpoints before and after the call. */
  async ask<T>(what: string, call: () => Promise<T>): Promise<T> {
    failpoint(`before-send:${what}`);
    const reply = await this.track(call(), what);
    failpoint(`after-send:${what}`);
    return reply;
  }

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
        this.notBeforeMs = Math.max(this.notBeforeMs, this.now() + waitAfter(error, 0, Math.random()));
      }
      throw error;
    }
  }

  /** @param atMs the `Date` header of the response that just arrived, truncated to whole seconds */
  recordResponseDate(atMs: number): void {
    this.clockOffsetSeconds = (atMs + 500 - this.now()) / 1000;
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
   * Waits before a retry. The delay grows with `attempt` (counted from 1) and honours the coordinator's retry delay.
   * @param beforeMs the deadline for the retry. If the coordinator's delay would miss it, the retry happens at a random
   * point in the second half of the remaining time.
   */
  backOff(attempt: number, signal: AbortSignal, beforeMs = Infinity): Promise<void> {
    const nowMs = this.now();
    const ownMs = backoffDelay({ firstMs: 100, mostMs: this.retryMaxMs }, attempt, Math.random());
    const askedMs = Math.min(MAX_REQUESTED_WAIT_MS, this.notBeforeMs - nowMs);
    return pause(computeRetryDelay(ownMs, askedMs, beforeMs - nowMs, Math.random()), signal);
  }

  private recordContact(): void {
    this.reachable = true;
    this.lastContactMs = this.now();
  }
}

/**
 * Returns the delay before a retry. All times are in milliseconds from now.
 * @param uniform a random number in [0, 1)
 */
export function computeRetryDelay(ownMs: number, askedMs: number, leftMs: number, uniform: number): number {
  const inTime = leftMs > 0 && askedMs > leftMs ? leftMs * (0.5 + uniform / 2) : askedMs;
  return Math.max(ownMs, inTime);
}

/** The recurring polls: for fleet documents until the node has them, for rounds, and for committee work. */
type Poll = 'documents' | 'rounds' | 'work';

const ATTEMPTS = 3;

interface PollFailure {
  readonly sinceMs: number;
  readonly attempts: number;
  readonly problem: NotReady<ContactReason>;
}

/** Tracks failing polls. A poll counts as failed after repeated errors, or immediately if it has never succeeded. */
export class Polls {
  private readonly failing = new Map<Poll, PollFailure>();
  private readonly succeededOnce = new Set<Poll>();

  /** @param monotonicMs a monotonic clock, unaffected by changes to the system time */
  constructor(
    private readonly forMs: number,
    private readonly monotonicMs: () => number = () => performance.now(),
  ) {}

  succeeded(poll: Poll): void {
    this.succeededOnce.add(poll);
    this.failing.delete(poll);
  }

  failed(poll: Poll, error: SecaggError): void {
    const { sinceMs = this.monotonicMs(), attempts = 0 } = this.failing.get(poll) ?? {};
    this.failing.set(poll, { sinceMs, attempts: attempts + 1, problem: contactProblem(error) });
  }

  /** Forgets a poll that has stopped because the roster no longer gives this node the corresponding role. */
  ended(poll: Poll): void {
    this.failing.delete(poll);
  }

  problems(): NotReady<ContactReason>[] {
    const bad = [...this.failing].filter(
      ([poll, { attempts, sinceMs }]) =>
        !this.succeededOnce.has(poll) || (attempts >= ATTEMPTS && this.monotonicMs() - sinceMs >= this.forMs),
    );
    if (bad.length === 0 && this.succeededOnce.size === 0) return [createNoResponseProblem()];
    const byReason = new Map(bad.map(([, { problem }]) => [problem.reason, problem]));
    return [...byReason.values()];
  }
}
