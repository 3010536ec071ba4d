/**
 * A group commit: writes that arrive while the disk is busy share the next transaction, and so share one sync. The
 * promise of a write settles only after that transaction has finished.
 *
 * A write that throws may have changed something, so the transaction is rolled back. A `SecaggError`, such as that of a
 * damaged row, concerns only that write, so the others run again. Any other error fails the whole group.
 */
import { type Jobs } from '@secagg/host/threads/jobs';
import { SecaggError } from '@secagg/schema';

/**
 * A commit accepts no further write once it has reached this size, so its last write can exceed the limit. The limit
 * bounds how long other jobs wait behind a commit.
 */
const BYTES_PER_COMMIT = 2 * 1024 * 1024;

/** Runs `work` in a transaction, and returns once that is durable. If it throws, nothing was written. */
type Transact = <T>(work: () => T) => T;

interface PendingWrite {
  readonly bytes: number;
  write(): unknown;
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

export class GroupCommit {
  private readonly pending: PendingWrite[] = [];
  private isScheduled = false;

  constructor(
    private readonly jobs: Pick<Jobs, 'do'>,
    private readonly transact: Transact,
  ) {}

  /**
   * Queues a write, and resolves to its result once it is on disk.
   * @param bytes the approximate size, which counts towards the commit's limit
   * @param write runs inside a transaction, and again if that is rolled back because of another write
   */
  enqueue<T>(bytes: number, write: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.pending.push({ bytes, write, resolve, reject });
      this.schedule();
    });
  }

  /** Starts a job that commits one group per step until no writes remain, unless that job is already waiting. */
  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    void this.jobs.do('routine', () => {
      this.commitGroup();
      this.isScheduled = this.pending.length > 0;
      return this.isScheduled ? undefined : { done: undefined };
    });
  }

  private commitGroup(): void {
    const group: PendingWrite[] = [];
    try {
      const results = this.transact(() => this.writeGroup(group));
      group.forEach(({ resolve }, i) => resolve(results[i]));
    } catch (error) {
      // If the transaction could not begin, reject everything pending. Otherwise the job would never finish.
      const failed = group.length > 0 ? group : this.pending.splice(0);
      for (const { reject } of failed) reject(error);
    }
  }

  /**
   * Runs pending writes until their size reaches the limit, and returns their results.
   * @param group receives the writes that the transaction's outcome settles
   */
  private writeGroup(group: PendingWrite[]): unknown[] {
    const results: unknown[] = [];
    let bytes = 0;
    while (bytes < BYTES_PER_COMMIT) {
      const next = this.pending.shift();
      if (!next) break;
      group.push(next);
      bytes += next.bytes;
      try {
        results.push(next.write());
      } catch (error) {
        if (error instanceof SecaggError) this.pending.unshift(...group.splice(0, group.length - 1));
        throw error;
      }
    }
    return results;
  }
}
