/**
 * Stores the totals that stayed encrypted, until one later round carries them (docs/design/protocol.md, "Carried
 * totals"). A round's row is written with its contribution, and can be read only after the node has verified the result.
 * Deleting a value is what prevents a third attempt, so it happens in the transaction that settles the claim.
 */
import { type Database, type SqlValue } from '@secagg/journal/sqlite';
import { nextId, type RowSeal } from '@secagg/node-feature/sealed-rows';
import { roundKey as getRoundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type RoundConfig } from '@secagg/schema';
import { omitSpentValues, type RetainedTotals } from '@secagg/schema/internal/layout/carried-totals';
import { nameFields } from '@secagg/schema/internal/layout/fields';
import { type KeyedLayout } from '@secagg/schema/internal/layout/presence';
import { listSpentValues, MAX_CARRY_MS } from '@secagg/schema/internal/layout/spans';
import { type Carried, MAX_CARRIED_ROUNDS } from '@secagg/schema/internal/messages/carried';
import { type ClaimOutcome } from './claims';

/** The verified sums of a round that included this node. */
export interface PublishedSums {
  readonly layout: KeyedLayout;
  readonly sums: Float64Array;
}

/** A stored round without its totals. It depends only on announcements and outcomes. */
export interface RetainedRound {
  readonly roundKey: string;
  readonly round: number;
  readonly timeMs: number;
  /** The result of `nameFields`. */
  readonly fields: string;
  readonly isVerified: boolean;
}

/** A round whose totals are stored, and which awaits its outcome. */
export interface PendingRound {
  /** Absent if the round carries nothing. */
  readonly carried?: Carried;
  /** The keys to which `carried` refers. */
  readonly keys: readonly string[];
}

const readPending = (text: SqlValue): PendingRound =>
  text === null ? { keys: [] } : (JSON.parse(text as string) as PendingRound);

const TABLE = 'carried_totals';

/** All methods that write run in the caller's transaction. */
export class CarriedTotals {
  constructor(
    private readonly database: Database,
    private readonly sealed: RowSeal,
  ) {}

  /** Stores the totals of a round that awaits its outcome. */
  put({ cluster, round, round_time_ms: timeMs, layout, carried }: RoundConfig, totals: RetainedTotals): void {
    const id = nextId(this.database, TABLE);
    this.database.insert(TABLE, {
      id,
      round_key: getRoundKey(cluster, round),
      round,
      time_ms: timeMs,
      fields: nameFields(layout.fields),
      carried: carried ? JSON.stringify({ carried, keys: layout.keys } satisfies PendingRound) : null,
      body: this.sealed.seal(JSON.stringify(totals), TABLE, id),
    });
  }

  /** Whether a round that carries totals awaits its outcome. It may yet open them. */
  get isCarrying(): boolean {
    return this.database.get(`SELECT 1 FROM ${TABLE} WHERE carried IS NOT NULL`) !== undefined;
  }

  /** Returns what a round with these fields may carry of an earlier round. */
  get(roundKey: string, { fields }: KeyedLayout, nowMs: number): RetainedTotals | undefined {
    const sql = `SELECT id, body FROM ${TABLE} WHERE round_key = ? AND is_verified AND fields = ? AND time_ms >= ?`;
    const row = this.database.get(sql, roundKey, nameFields(fields), nowMs - MAX_CARRY_MS);
    return row && this.open(row);
  }

  /** Returns undefined if the round has been settled, or if the node retains nothing of it. */
  getPending(roundKey: string): PendingRound | undefined {
    const row = this.database.get(`SELECT carried FROM ${TABLE} WHERE round_key = ? AND NOT is_verified`, roundKey);
    return row && readPending(row[0]);
  }

  /** Returns the stored rounds, oldest first. */
  list(): RetainedRound[] {
    const columns = 'round_key AS roundKey, round, time_ms AS timeMs, fields, is_verified AS isVerified';
    const rows = this.database.rows<RetainedRound>(`SELECT ${columns} FROM ${TABLE} ORDER BY id`);
    return rows.map((row) => ({ ...row, isVerified: Boolean(row.isVerified) }));
  }

  /**
   * Applies a round's outcome. Later calls have no effect.
   * @param published undefined unless the node has verified that the round included its contribution
   */
  settle(roundKey: string, outcome: ClaimOutcome, published: PublishedSums | undefined): void {
    const row = this.database.get(`SELECT id, carried FROM ${TABLE} WHERE round_key = ? AND NOT is_verified`, roundKey);
    if (!row) return;
    const [id, carried] = row as [number, string | null];
    if (outcome === 'published' && published) return this.deleteSpentValues(id, carried, published);
    // Without a result, the round may have opened everything that it carried.
    if (outcome !== 'unused' && carried !== null) return this.clear();
    this.database.run(`DELETE FROM ${TABLE} WHERE id = ?`, id);
  }

  deleteExpired(nowMs: number): void {
    this.database.run(`DELETE FROM ${TABLE} WHERE time_ms < ?`, nowMs - MAX_CARRY_MS);
  }

  /** Deletes the totals that have other fields, or all totals if there are no such fields. */
  retainOnly(fields: KeyedLayout['fields'] | undefined): void {
    const sql = `SELECT 1 FROM ${TABLE} WHERE fields IS NOT ?`;
    // Deleting only some rounds could remove the record of a round that carries the others.
    if (this.database.get(sql, fields ? nameFields(fields) : null)) this.clear();
  }

  clear(): void {
    this.database.run(`DELETE FROM ${TABLE}`);
  }

  private deleteSpentValues(ownId: number, carried: string | null, { layout, sums }: PublishedSums): void {
    const { database } = this;
    const spent = listSpentValues({ layout, carried: readPending(carried).carried }, sums);
    database.run(`UPDATE ${TABLE} SET is_verified = 1, carried = NULL WHERE id = ?`, ownId);
    const latest = `SELECT id FROM ${TABLE} WHERE is_verified ORDER BY id DESC LIMIT ${MAX_CARRIED_ROUNDS}`;
    database.run(`DELETE FROM ${TABLE} WHERE is_verified AND id NOT IN (${latest})`);
    // Read one round at a time, because a large catalogue has a megabyte of totals in each.
    for (const [id] of database.all(`SELECT id FROM ${TABLE} WHERE id <= ?`, ownId)) {
      const before = this.open(database.get(`SELECT id, body FROM ${TABLE} WHERE id = ?`, id) as SqlValue[]);
      const body = this.sealed.seal(JSON.stringify(omitSpentValues(before, spent)), TABLE, id as number);
      database.run(`UPDATE ${TABLE} SET body = ? WHERE id = ?`, body, id);
    }
  }

  private open([id, body]: readonly SqlValue[]): RetainedTotals {
    return JSON.parse(this.sealed.open(body, TABLE, id as number)) as RetainedTotals;
  }
}
