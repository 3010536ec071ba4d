/** Tracks one call to one model: its timing, its timeouts and its outcome. */
import { type Candidate } from './options';
import { type CallPlan } from './planner';
import { type CallOptions, type GenerateResult } from './sdk-types';

export type Outcome =
  | { readonly kind: 'answered'; readonly result: GenerateResult }
  | { readonly kind: 'failed'; readonly error: unknown }
  /** The caller stopped waiting (`abandoned`), or is still waiting for the first content (`pending`). */
  | { readonly kind: 'abandoned' | 'pending' };

/** When to report an attempt that has produced nothing, so that the node notices a silent model without a timeout. */
const PENDING_REPORT_DELAYS_MS = [30_000, 120_000, 480_000];
const ABORT_ERRORS: readonly unknown[] = ['AbortError', 'ResponseAborted'];

type Timer = ReturnType<typeof setTimeout>;

export class Attempt {
  readonly id: string = crypto.randomUUID();
  readonly startedAtMs = Date.now();
  firstContentAtMs: number | undefined;
  lastContentAtMs: number | undefined;
  private hasFinished = false;
  private firstTokenTimer: Timer | undefined;

  /** @param onOutcome receives any number of `pending` outcomes, and then one final outcome */
  constructor(
    readonly plan: CallPlan,
    readonly candidate: Candidate,
    readonly isStream: boolean,
    private readonly onOutcome: (attempt: Attempt, outcome: Outcome) => void,
  ) {}

  /**
   * Runs `start`, which must resolve once there is a response or the first content of a stream.
   * @throws the model's error, or an error named `AttemptTimeout` or `FirstTokenTimeout`
   */
  async run<T>(start: (call: CallOptions) => Promise<T>): Promise<T> {
    const { name, attemptTimeoutMs, firstTokenTimeoutMs } = this.candidate;
    const controller = new AbortController();
    const timers = PENDING_REPORT_DELAYS_MS.map((ms) =>
      setTimeout(() => this.onOutcome(this, { kind: 'pending' }), ms),
    );
    // Timers outside Node.js have no `unref`.
    for (const timer of timers) timer.unref?.();
    // The timeouts also apply to a model that ignores the abort signal.
    const expired = new Promise<never>((_, reject) => {
      const limit = (errorName: string, ms: number) => {
        const timer = setTimeout(() => {
          const error = createTimeoutError(errorName, `${name} did not respond within ${ms} ms`);
          reject(error);
          controller.abort(error);
        }, ms);
        timers.push(timer);
        return timer;
      };
      if (attemptTimeoutMs) limit('AttemptTimeout', attemptTimeoutMs);
      if (firstTokenTimeoutMs && this.isStream) this.firstTokenTimer = limit('FirstTokenTimeout', firstTokenTimeoutMs);
    });
    const { call } = this.plan;
    const hasTimeout = attemptTimeoutMs || this.firstTokenTimer;
    try {
      return await Promise.race([start(hasTimeout ? addSignal(call, controller.signal) : call), expired]);
    } finally {
      timers.forEach(clearTimeout);
    }
  }

  /** Some models announce that they are reasoning, and then send nothing until they have finished. */
  recordReasoningStart(): void {
    clearTimeout(this.firstTokenTimer);
  }

  recordContent(): void {
    this.lastContentAtMs = Date.now();
    this.firstContentAtMs ??= this.lastContentAtMs;
  }

  /** Only the first outcome counts. */
  finish(outcome: Outcome): void {
    if (this.hasFinished) return;
    this.hasFinished = true;
    this.onOutcome(this, outcome.kind === 'failed' && this.isAborted(outcome.error) ? { kind: 'abandoned' } : outcome);
  }

  /** Returns true if the error results from the caller's own abort or timeout. */
  isAborted(error: unknown): boolean {
    return this.plan.call.abortSignal?.aborted === true || ABORT_ERRORS.includes((error as Error | undefined)?.name);
  }
}

/** The name is not `TimeoutError`, because the AI SDK would mistake that for the caller's own abort. */
const createTimeoutError = (name: string, message: string): Error =>
  Object.assign(new Error(message), { name, statusCode: 408 });

const addSignal = (call: CallOptions, signal: AbortSignal): CallOptions => ({
  ...call,
  abortSignal: call.abortSignal ? AbortSignal.any([call.abortSignal, signal]) : signal,
});
