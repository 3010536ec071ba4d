/** Lists and counts the observations for sampling and for the account. It never reads a row's values. */
import { type Database } from '@secagg/journal/sqlite';
import { type DrawnRow } from '@secagg/schema/internal/layout/select-rows';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { IS_COMPARISON } from '../sample/draws';

export interface ReadyObservation {
  readonly id: number;
  readonly requester: string | null;
}

/** The keys or the served keys that a round claims. Null in a round with a period, which claims every key. */
export type ClaimedKeys = readonly string[] | { readonly served: readonly string[] } | null;

const ROWS_PER_READ = 2000;

/**
 * An SQL expression for the highest id of the claims that cover every key and whose rows are not all assigned yet, or 0.
 * With quotas, reports and status requests continue during that time, and must treat such rows as claimed.
 */
export const LAST_CLAIMED_ID = "(SELECT coalesce(max(until_id), 0) FROM claim WHERE unmarked_keys = 'null')";
/** An SQL condition on a row of the table `observation`. */
export const IS_UNCLAIMED = `taken_by IS NULL AND id > ${LAST_CLAIMED_ID}`;

/**
 * Returns an SQL condition for the rows that a round with these keys may use. Releases before 0.5 accepted requests
 * under the reserved keys. Such rows wait until they expire, because a round would count them as verdicts.
 */
export function matchUsableRows(claimed: NonNullable<ClaimedKeys>): { sql: string; values: string[] } {
  const isByServedKey = 'served' in claimed;
  const column = isByServedKey ? 'coalesce(served_key, key)' : 'key';
  const keys = isByServedKey ? claimed.served : claimed;
  const hasKey = `${column} IN (SELECT value FROM json_each(?))`;
  return {
    sql: `${hasKey} AND (${IS_COMPARISON} OR NOT ${hasKey})`,
    values: [JSON.stringify(keys), JSON.stringify(keys.filter(isWatchKey))],
  };
}

export class WaitingRows {
  constructor(private readonly database: Database) {}

  /** The value of {@link LAST_CLAIMED_ID}. */
  get lastClaimedId(): number {
    return this.database.get(`SELECT ${LAST_CLAIMED_ID}`)?.[0] as number;
  }

  /** Returns the claim that covers every row up to an id, if none of its rows is assigned yet. */
  findUnassignedClaim(): { readonly roundKey: string; readonly until: number } | undefined {
    const sql =
      "SELECT round_key AS roundKey, until_id AS until FROM claim WHERE unmarked_keys = 'null' AND after_id = 0";
    return this.database.rows<{ roundKey: string; until: number }>(sql).at(0);
  }

  /** Returns the waiting observations of these keys that have the lowest draws, in ascending order of draws. */
  ready(keys: readonly string[], limit = -1): ReadyObservation[] {
    const usable = matchUsableRows(keys);
    // Return a single JSON value, which is much cheaper than having the driver return one row per observation.
    const [json] = this.database.get(
      `SELECT json_group_array(json_object('id', id, 'requester', requester)) FROM (
         SELECT id, requester FROM observation INDEXED BY observation_waiting
         WHERE taken_by IS NULL AND ${usable.sql} ORDER BY draw LIMIT ?
       )`,
      ...usable.values,
      limit,
    ) as [string];
    return JSON.parse(json) as ReadyObservation[];
  }

  /** Lists the waiting rows above `afterId` under their served keys, in ascending order of ids. */
  listDraws(afterId = 0, withRequesters = false, usesServedKeys = true): DrawnRow[] {
    const sql = `SELECT json_group_array(id), json_group_array(key), json_group_array(draw),
                   ${withRequesters ? 'json_group_array(requester)' : "'[]'"}
                 FROM (
                   SELECT id, ${usesServedKeys ? 'coalesce(served_key, key)' : 'key'} AS key, draw, requester
                   FROM observation INDEXED BY observation_waiting WHERE taken_by IS NULL AND id > ? ORDER BY id LIMIT ?
                 )`;
    const rows: DrawnRow[] = [];
    // Rows share one copy of each key, which saves memory.
    const sharedKeys = new Map<string, string>();
    for (;;) {
      const columns = this.database.get(sql, rows.at(-1)?.id ?? afterId, ROWS_PER_READ) as string[];
      const [ids, keys, draws, requesters] = JSON.parse(`[${columns.join()}]`) as [
        number[],
        string[],
        number[],
        (string | null)[],
      ];
      keys.forEach((key, i) => {
        if (!sharedKeys.has(key)) sharedKeys.set(key, key);
        rows.push({ id: ids[i], key: sharedKeys.get(key) as string, draw: draws[i], requester: requesters[i] });
      });
      if (ids.length < ROWS_PER_READ) return rows;
    }
  }

  /** Lists the ids and served keys of the waiting rows from `firstId` on. */
  listKeysFrom(firstId: number): [id: number, key: string][] {
    const sql = `SELECT json_group_array(json_array(id, coalesce(served_key, key)))
                 FROM observation INDEXED BY observation_waiting WHERE taken_by IS NULL AND id >= ?`;
    return JSON.parse(this.database.get(sql, firstId)?.[0] as string) as [number, string][];
  }

  /** Returns those of the rows that exist and are not assigned to a round, under their served keys. */
  listByIds(ids: readonly number[]): (ReadyObservation & { readonly key: string })[] {
    if (ids.length === 0) return [];
    const [json] = this.database.get(
      `SELECT json_group_array(json_array(id, coalesce(served_key, key), requester))
       FROM observation INDEXED BY observation_waiting
       WHERE taken_by IS NULL AND id IN (SELECT value FROM json_each(?))`,
      JSON.stringify(ids),
    ) as [string];
    const rows = JSON.parse(json) as [number, string, string | null][];
    return rows.map(([id, key, requester]) => ({ id, key, requester }));
  }

  /** Lists the ids of the rows that have one of these served keys, and are not assigned to a round. */
  listByServedKeys(keys: readonly string[]): number[] {
    if (keys.length === 0) return [];
    const sql = `SELECT json_group_array(id) FROM observation INDEXED BY observation_waiting
                 WHERE taken_by IS NULL AND coalesce(served_key, key) IN (SELECT value FROM json_each(?))`;
    return JSON.parse(this.database.get(sql, JSON.stringify(keys))?.[0] as string) as number[];
  }

  /** Returns the id of the waiting row that follows `afterId` and `skipped` further rows, if there is one. */
  findLaterId(afterId: number, skipped: number): number | undefined {
    const sql = `SELECT id FROM observation INDEXED BY observation_waiting
                 WHERE taken_by IS NULL AND id > ? ORDER BY id LIMIT 1 OFFSET ?`;
    return this.database.get(sql, afterId, skipped)?.[0] as number | undefined;
  }

  /** Lists the ids above `afterId` of the waiting rows that arrived before `startMs`. */
  listEarlier(afterId: number, startMs: number): number[] {
    const sql = `SELECT json_group_array(id) FROM (${this.selectEarlier('?')}) WHERE id > ?`;
    return JSON.parse(this.database.get(sql, startMs, afterId)?.[0] as string) as number[];
  }

  /** Returns how many of the rows without a round belong to a claim, given the number of all those rows. */
  countUnassigned(withoutRound: number): number {
    if (this.lastClaimedId === 0) return 0;
    const sql = `SELECT count(*) FROM observation INDEXED BY observation_waiting WHERE ${IS_UNCLAIMED}`;
    return withoutRound - (this.database.get(sql)?.[0] as number);
  }

  countEarlier(startMs: number): number {
    return this.database.get(`SELECT count(*) FROM (${this.selectEarlier('?')})`, startMs)?.[0] as number;
  }

  /**
   * Counts rows by their key and their span, which is the number of the times that they did not precede.
   * @param roundKey selects the rows of a claim. Null selects the waiting rows that precede the last time.
   */
  countByArrival(
    roundKey: string | null,
    timesMs: readonly number[],
    usesServedKeys: boolean,
  ): [span: number, key: string, rows: number][] {
    const span = ['0', ...timesMs.map((_, i) => `(received_at_ms >= ?${i + 2})`)].join(' + ');
    const columns = `${span} AS span, ${usesServedKeys ? 'coalesce(served_key, key)' : 'key'} AS name`;
    const unassigned = this.findUnassignedClaim();
    if (usesServedKeys && unassigned?.roundKey === roundKey)
      return this.countFromTotals(unassigned.until, columns, timesMs);
    const rows =
      roundKey === null
        ? `SELECT ${columns} ${this.fromEarlier('?1')}`
        : `SELECT ${columns} FROM observation WHERE taken_by = ?1 UNION ALL
           SELECT ${columns} FROM claim CROSS JOIN observation NOT INDEXED
           WHERE round_key = ?1 AND unmarked_keys = 'null' AND id > after_id AND id <= until_id AND taken_by IS NULL`;
    const sql = `SELECT span, name, count(*) FROM (${rows}) GROUP BY 1, 2`;
    return this.database.all(sql, roundKey ?? timesMs.at(-1) ?? 0, ...timesMs) as [number, string, number][];
  }

  /** Divides the waiting rows above `afterId` into those before a period, and those within it. */
  countByPeriod(afterId: number, startMs: number): Record<'earlier' | 'current', number> {
    const [earlier, all] = this.database.get(
      `SELECT total(id IN (${this.selectEarlier('?1')})), count(*)
       FROM observation INDEXED BY observation_waiting WHERE taken_by IS NULL AND id > ?2`,
      startMs,
      afterId,
    ) as [number, number];
    return { earlier, current: all - earlier };
  }

  /**
   * Counts an unassigned claim like {@link countByArrival}. The stored totals still include its rows, so this method
   * reads only the rows that precede the last time, and those that have followed the claim.
   */
  private countFromTotals(untilId: number, columns: string, timesMs: readonly number[]): [number, string, number][] {
    const sql = `WITH earlier AS MATERIALIZED (
                   SELECT ${columns}, count(*) AS rows FROM observation INDEXED BY observation_by_age
                   WHERE taken_by IS NULL AND id <= ?1 AND received_at_ms < ?${timesMs.length + 2} GROUP BY 1, 2
                 )
                 SELECT * FROM earlier UNION ALL
                 SELECT ${timesMs.length}, key, sum(waiting) FROM (
                   SELECT key, waiting FROM observation_count
                   UNION ALL SELECT key, -waiting FROM served_count
                   UNION ALL SELECT served_key, waiting FROM served_count
                   UNION ALL SELECT name, -rows FROM earlier
                   UNION ALL SELECT coalesce(served_key, key), -1 FROM observation NOT INDEXED WHERE taken_by IS NULL AND id > ?1
                 ) GROUP BY key HAVING sum(waiting) > 0`;
    return this.database.all(sql, untilId, ...timesMs, timesMs.at(-1) ?? 0) as [number, string, number][];
  }

  private selectEarlier(time: string): string {
    return `SELECT id ${this.fromEarlier(time)}`;
  }

  /**
   * Returns the SQL that follows SELECT, for the waiting rows that arrived before a time. The index by age still has a
   * claim's unassigned rows, so it is then faster to read the few rows that have followed the claim.
   */
  private fromEarlier(time: string): string {
    const index = this.lastClaimedId === 0 ? 'INDEXED BY observation_by_age' : 'NOT INDEXED';
    return `FROM observation ${index} WHERE ${IS_UNCLAIMED} AND received_at_ms < ${time}`;
  }
}
