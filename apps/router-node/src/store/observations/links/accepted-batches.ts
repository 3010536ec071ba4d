import { createHash } from 'node:crypto';
import { type Database } from '@secagg/journal/sqlite';
import { type RowSeal } from '@secagg/node-feature/sealed-rows';
import { SecaggError } from '@secagg/schema';
import { type StoredRow } from '../rows/observations';

export interface Accepted {
  readonly accepted: number;
  /** The number of rows discarded because the catalogue lacks their keys and the quota for such rows is full. */
  readonly unlisted: number;
}

/** Batches that were accepted under an idempotency key. */
export class AcceptedBatches {
  constructor(
    private readonly database: Database,
    private readonly sealed: RowSeal,
  ) {}

  /**
   * Returns the earlier result for the same batch, if there is one.
   * @throws SecaggError `duplicate` if the idempotency key was used for a different batch
   */
  find(idempotencyKey: string, rows: readonly StoredRow[]): Accepted | undefined {
    const before = this.database.get(
      'SELECT digest, accepted, skipped FROM accepted_batch WHERE idempotency_key = ?',
      idempotencyKey,
    );
    if (!before) return undefined;
    const [digest, accepted, unlisted] = before as [Uint8Array, number, number];
    if (!this.computeDigest(rows).equals(digest))
      throw new SecaggError('duplicate', 'a different batch was already accepted under this idempotency key');
    return { accepted, unlisted };
  }

  /** Records a batch, in the transaction that adds its rows. */
  put(idempotencyKey: string, rows: readonly StoredRow[], { accepted, unlisted }: Accepted, nowMs: number): void {
    const outcome = { digest: this.computeDigest(rows), accepted, skipped: unlisted };
    this.database.insert('accepted_batch', { idempotency_key: idempotencyKey, ...outcome, at_ms: nowMs });
  }

  deleteOlderThan(beforeMs: number): void {
    this.database.run('DELETE FROM accepted_batch WHERE at_ms < ?', beforeMs);
  }

  private computeDigest(rows: readonly StoredRow[]): Buffer {
    const text = JSON.stringify(rows.map(({ body, requester }) => (requester === null ? body : [body, requester])));
    return Buffer.from(this.sealed.keyedDigest(createHash('sha256').update(text).digest()));
  }
}
