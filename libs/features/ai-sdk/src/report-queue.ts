/** Delivers rows to one of the node's ingest routes in the background. A row stays queued until the node responds. */
import { type NodeConnection, NodeError, type Path } from './node-connection';

export const MAX_QUEUED_ROWS = 10_000;
const MAX_QUEUED_CHARACTERS = 32_000_000;
const ROWS_PER_BATCH = 200;
/** A character needs up to three bytes, and the node accepts 16 MiB. */
const CHARACTERS_PER_BATCH = 4_000_000;
const REQUEST_TIMEOUT_MS = 10_000;
const RETRY_DELAYS_MS = [250, 500, 1000, 2000, 5000];

export class ReportQueue {
  private readonly rows: string[] = [];
  private characters = 0;
  private isSending = false;
  private isFull = false;
  private failures = 0;
  private retryTimer: ReturnType<typeof setTimeout> | undefined;
  private readonly emptyListeners = new Set<() => void>();

  /** @param noun what warnings call the rows */
  constructor(
    private readonly node: Pick<NodeConnection, 'post' | 'warn'>,
    private readonly path: Path,
    private readonly noun: string,
  ) {}

  /** Drops the row if the queue is full. */
  add(row: object): void {
    const encoded = JSON.stringify(row);
    if (this.rows.length >= MAX_QUEUED_ROWS || this.characters + encoded.length > MAX_QUEUED_CHARACTERS) {
      if (!this.isFull) this.node.warn(`the queue is full, so new ${this.noun} are dropped`);
      this.isFull = true;
      return;
    }
    this.rows.push(encoded);
    this.characters += encoded.length;
    if (this.retryTimer === undefined) void this.send();
  }

  /** Resolves to whether the queue became empty in time. */
  flush(timeoutMs: number): Promise<boolean> {
    if (this.rows.length === 0) return Promise.resolve(true);
    void this.send();
    return new Promise((resolve) => {
      const finish = () => {
        clearTimeout(timer);
        this.emptyListeners.delete(finish);
        resolve(this.rows.length === 0);
      };
      const timer = setTimeout(finish, timeoutMs);
      this.emptyListeners.add(finish);
    });
  }

  /** Rows that arrive during a request form the next batch. */
  private async send(): Promise<void> {
    if (this.isSending) return;
    clearTimeout(this.retryTimer);
    this.retryTimer = undefined;
    this.isSending = true;
    try {
      while (this.rows.length > 0) await this.sendBatch();
      for (const listener of this.emptyListeners) listener();
    } catch (error) {
      if (this.failures === 0) this.node.warn(`the node is not accepting ${this.noun}, so they are queued`, error);
      const delayMs = RETRY_DELAYS_MS[Math.min(this.failures++, RETRY_DELAYS_MS.length - 1)];
      this.retryTimer = setTimeout(() => void this.send(), delayMs);
      // Retries must not keep the process alive. Timers outside Node.js have no `unref`.
      this.retryTimer.unref?.();
    } finally {
      this.isSending = false;
    }
  }

  private async sendBatch(): Promise<void> {
    let characters = 0;
    const batch = this.rows
      .slice(0, ROWS_PER_BATCH)
      .filter((row, index) => (characters += row.length) <= CHARACTERS_PER_BATCH || index === 0);
    try {
      const answer = await this.node.post(this.path, `[${batch.join(',')}]`, REQUEST_TIMEOUT_MS);
      const { rejected = [] } = answer as { rejected?: { message: string }[] };
      if (rejected.length > 0) this.node.warn(`the node rejected ${rejected.length} ${this.noun}`, rejected[0]);
    } catch (error) {
      if (!(error instanceof NodeError && error.isInvalidRequest)) throw error;
      this.node.warn(`the node rejected ${batch.length} ${this.noun}`, error);
    }
    for (const row of this.rows.splice(0, batch.length)) this.characters -= row.length;
    this.failures = 0;
    this.isFull = false;
  }
}
