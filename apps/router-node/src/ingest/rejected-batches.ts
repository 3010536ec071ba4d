/**
 * Remembers the latest batch that the node rejected as a whole. Record only the batches of a sender that may report,
 * because the verdict would otherwise let a stranger degrade the node, or learn that it is idle. A wrong token is recorded
 * separately for any sender, and causes only a note.
 */

export interface RejectedBatch {
  readonly atMs: number;
  /** The error code of the rejection. */
  readonly code: string;
}

export class RejectedBatches {
  private latest: RejectedBatch | undefined;
  /** When a report last had a wrong token or none, unless a later report had the right token. */
  badTokenAtMs: number | undefined;

  constructor(private readonly now: () => number) {}

  record(code: string): void {
    this.latest = { atMs: this.now(), code };
  }

  recordToken(isValid: boolean): void {
    this.badTokenAtMs = isValid ? undefined : this.now();
    if (isValid && this.latest?.code === 'bad_token') this.latest = undefined;
  }

  /** Returns the latest rejection, unless the node has accepted a request since. */
  findSince(lastArrivalMs: number | null): RejectedBatch | undefined {
    return this.latest && this.latest.atMs > (lastArrivalMs ?? 0) ? this.latest : undefined;
  }
}
