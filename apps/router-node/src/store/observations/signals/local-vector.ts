/** Stores the vectors that were submitted to this node. At most one waits for a round; the others are claimed. */
import { type Database } from '@secagg/journal/sqlite';
import { nextId, type RowSeal } from '@secagg/node-feature/sealed-rows';
import { vectorFromBytes, vectorToBytes } from '@secagg/schema/internal/layout/vector';

export interface LocalVector {
  /** The vector is meant for the first round above this number that has a result. */
  readonly after: number;
  readonly values: Float64Array;
  /** The L2 norm to which the trainer clipped each example, if the vector is a sum of examples. */
  readonly exampleBound?: number | undefined;
}

export type StoredVectorStatus = 'queued' | 'replaced' | 'already_sent';

export class LocalVectorTable {
  constructor(
    private readonly database: Database,
    private readonly sealed: RowSeal,
    private readonly cluster: string,
  ) {}

  /** Durably replaces the waiting vector, unless a round has already claimed a vector with the same `after`. */
  put({ after, values, exampleBound }: LocalVector, nowMs: number): StoredVectorStatus {
    const { database, cluster } = this;
    return database.transaction(() => {
      const claimed = 'SELECT 1 FROM local_vector WHERE cluster = ? AND after_round = ? AND taken_by IS NOT NULL';
      if (database.get(claimed, cluster, after)) return 'already_sent';
      const replaced = database.run('DELETE FROM local_vector WHERE taken_by IS NULL');
      const id = nextId(database, 'local_vector');
      const body = this.sealed.seal(Buffer.from(vectorToBytes(values)).toString('base64'), 'local_vector', id);
      database.insert('local_vector', {
        id,
        cluster,
        after_round: after,
        received_at_ms: nowMs,
        example_bound: exampleBound ?? null,
        body,
      });
      return replaced > 0 ? 'replaced' : 'queued';
    });
  }

  /**
   * Returns the waiting vector if its `after` is at least `minAfter` and below `round`.
   * @param exampleBound if set, the vector must be a sum of examples that were clipped to at most this norm
   */
  waiting(minAfter: number, round: number, exampleBound?: number): Float64Array | undefined {
    const row = this.database.get(
      `SELECT id, body FROM local_vector WHERE taken_by IS NULL AND cluster = ?1 AND after_round >= ?2 AND after_round < ?3
       AND (?4 IS NULL OR example_bound <= ?4)`,
      this.cluster,
      minAfter,
      round,
      exampleBound ?? null,
    );
    return row && vectorFromBytes(Buffer.from(this.sealed.open(row[1], 'local_vector', row[0] as number), 'base64'));
  }

  take(roundKey: string): void {
    this.database.run('UPDATE local_vector SET taken_by = ? WHERE taken_by IS NULL', roundKey);
  }

  /** Returns a round's vector to the waiting state, or deletes it if a newer vector is already waiting. */
  requeue(roundKey: string): void {
    if (this.database.get('SELECT 1 FROM local_vector WHERE taken_by IS NULL')) this.remove(roundKey);
    else this.database.run('UPDATE local_vector SET taken_by = NULL WHERE taken_by = ?', roundKey);
  }

  remove(roundKey: string): void {
    this.database.run('DELETE FROM local_vector WHERE taken_by = ?', roundKey);
  }

  deleteOlderThan(beforeMs: number): void {
    this.database.run('DELETE FROM local_vector WHERE taken_by IS NULL AND received_at_ms < ?', beforeMs);
  }

  clear(): void {
    this.database.run('DELETE FROM local_vector');
  }
}
