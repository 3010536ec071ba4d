/**
 * Lets a round's slow steps continue in the background. Otherwise, a member would not poll during a long download, so it
 * would count as unresponsive and miss its seat in the next epoch and its steps in later rounds.
 *
 * A job is the list of steps that one response requests for one round. Jobs of the same round never overlap.
 */

/** How long the member waits for a job before it continues with other work. An epoch's setup allows five times as long. */
const FOREGROUND_MS = 3000;
/** Each job can hold the views of a round in memory. */
const MAX_JOBS = 8;

/** Ends a poll for work, because a background job has failed or deferred work has become possible. */
export class PollInterrupted extends Error {}

export class RoundJobs {
  /** The promises never reject. */
  private readonly running = new Map<string, Promise<void>>();
  private readonly errors: unknown[] = [];
  private hasDeferredWork = false;
  private interrupter = new AbortController();

  get isIdle(): boolean {
    return this.running.size === 0;
  }

  /** Aborts with {@link PollInterrupted} if the member must handle its work again, even if that work is unchanged. */
  get interruption(): AbortSignal {
    return this.interrupter.signal;
  }

  isRunning(key: string): boolean {
    return this.running.has(key);
  }

  /**
   * Starts a job, and waits until it finishes or moves to the background. Defers the job if its round already has one,
   * or if too many are running.
   * @param key the round's key
   * @throws the job's error, if it fails in the foreground
   */
  async run(key: string, job: () => Promise<void>): Promise<void> {
    if (this.running.has(key) || this.running.size >= MAX_JOBS) return this.recordDeferredWork();
    let isInBackground = false;
    const result = job().finally(() => this.running.delete(key));
    const finish = (errors: unknown[]): void => {
      if (!isInBackground) return;
      this.errors.push(...errors);
      if (errors.length > 0 || this.hasDeferredWork) this.interrupter.abort(new PollInterrupted());
    };
    this.running.set(
      key,
      result.then(
        () => finish([]),
        (error: unknown) => finish([error]),
      ),
    );
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<void>((resolve) => {
      timer = setTimeout(() => {
        isInBackground = true;
        resolve();
      }, FOREGROUND_MS);
    });
    await Promise.race([result, timeout]).finally(() => clearTimeout(timer));
  }

  /** Requests an interruption when the next background job finishes. */
  recordDeferredWork(): void {
    this.hasDeferredWork = true;
  }

  /** Resets {@link interruption}, and returns the errors of the background jobs since the last call. */
  resume(): unknown[] {
    this.interrupter = new AbortController();
    this.hasDeferredWork = false;
    return this.errors.splice(0);
  }

  async untilFinished(): Promise<void> {
    await Promise.all(this.running.values());
  }
}
