/** Stores the verified results of the latest vector rounds, so that a caller that was down can apply each in order. */
import { type VectorRound } from '@secagg/client';
import { type Database } from '@secagg/journal/sqlite';
import { vectorFromBytes, vectorToBytes } from '@secagg/schema/internal/layout/vector';

/** At the maximum length, these sums occupy 51 MB. */
const RETAINED_ROUNDS = 64;

export type VectorDescription = Omit<VectorRound, 'skipped_rounds'>;

export interface StoredVectorResult {
  readonly round: number;
  /** Absent if the sum is implausible. */
  readonly usable?: { readonly description: VectorDescription; readonly sum: Float64Array } | undefined;
}

export class VectorResultTable {
  constructor(private readonly database: Database) {}

  /** Runs in the transaction that settles the round. */
  put(cluster: string, { round, usable }: StoredVectorResult): void {
    const body = usable ? JSON.stringify(usable.description) : null;
    const sum = usable ? vectorToBytes(usable.sum) : null;
    this.database.insert('vector_result', { cluster, round, body, sum }, 'ON CONFLICT DO NOTHING');
    this.database.run(
      `DELETE FROM vector_result WHERE cluster <> ?1
       OR round IN (SELECT round FROM vector_result WHERE cluster = ?1 ORDER BY round DESC LIMIT -1 OFFSET ?2)`,
      cluster,
      RETAINED_ROUNDS,
    );
  }

  /** Returns the highest round that has a result, or 0 if there is none. */
  latestRound(cluster: string): number {
    return this.database.get(
      'SELECT coalesce(max(round), 0) FROM vector_result WHERE cluster = ?',
      cluster,
    )?.[0] as number;
  }

  /** Returns the lowest round above `after` that has a result. */
  nextRound(cluster: string, after: number): number | undefined {
    const row = this.database.get(
      'SELECT min(round) FROM vector_result WHERE cluster = ? AND round > ?',
      cluster,
      after,
    );
    return (row?.[0] as number | null) ?? undefined;
  }

  get(cluster: string, round: number): StoredVectorResult | undefined {
    const row = this.database.get(
      'SELECT body, sum FROM vector_result WHERE cluster = ? AND round = ?',
      cluster,
      round,
    );
    if (!row) return undefined;
    const [body, sum] = row;
    if (body === null) return { round };
    const description = JSON.parse(body as string) as VectorDescription;
    return { round, usable: { description, sum: vectorFromBytes(sum as Uint8Array) } };
  }
}
