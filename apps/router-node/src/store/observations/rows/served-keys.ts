/**
 * A row's served key has the model behind the gateway's label. Rounds with signed pairs use it, and everything else uses
 * the row's key. Every node stores it, because the coordinator decides when a node learns that its fleet signs pairs.
 *
 * Priors, breakers and trials use the label, because a gateway routes by it, and one label can have several models.
 */
import { aliasedKey, type Aliases } from '@secagg/gateway-formats/aliases';
import { type ReportedRow } from '@secagg/gateway-formats/rows';
import { type Database } from '@secagg/journal/sqlite';
import { splitSignalKey } from '@secagg/schema';
import { isSignalKey, joinKey } from '@secagg/schema/internal/signal/key';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { IS_UNCLAIMED, LAST_CLAIMED_ID } from './waiting-rows';

const IS_WAITING = 'taken_by IS NULL AND served_key IS NOT NULL';

export interface ServedCount {
  readonly key: string;
  readonly servedKey: string;
  readonly keyIsAnswer?: 0 | 1;
  readonly waiting: number;
}

export interface ServedColumns {
  readonly servedKey: string | null;
  /** 1 if the row's own key names the model that answered, as in an OpenInference span that an earlier release stored. */
  readonly keyIsAnswer: 0 | 1;
}

export const NO_SERVED_KEY: ServedColumns = { servedKey: null, keyIsAnswer: 0 };

export const readServedColumns = (row: ReportedRow): ServedColumns => ({
  servedKey: findServedKey(row),
  keyIsAnswer: 0,
});

/** Returns null if the report names no other model than its label, or one that cannot form a key. */
function findServedKey({ servedModel, observation: { model, task } }: ReportedRow): string | null {
  if (servedModel === undefined || servedModel === model) return null;
  const key = joinKey(servedModel, task);
  return isSignalKey(key) ? key : null;
}

/**
 * Applies new aliases. An alias of the label takes precedence over the model behind it. An alias of the answering model
 * does not, because it would move a model's successes without its failures.
 */
export function renameServedKey(aliases: Aliases, { key, servedKey, keyIsAnswer }: ServedCount): string | null {
  if (!keyIsAnswer && aliases.hasModel(splitSignalKey(key).model)) return null;
  const renamed = aliasedKey(aliases, servedKey);
  return isWatchKey(renamed) ? servedKey : renamed;
}

export class ServedKeys {
  private cached: { readonly changes: number; readonly counts: readonly ServedCount[] } | undefined;

  constructor(private readonly database: Database) {}

  /** Counts all waiting rows. A row without a served key has its own key in that place. */
  countWaiting(): readonly ServedCount[] {
    // A rollback does not change `total_changes`, so a transaction must bypass the cache.
    if (this.database.inTransaction) return this.readCounts();
    const changes = this.database.get('SELECT total_changes()')?.[0] as number;
    if (this.cached?.changes !== changes) this.cached = { changes, counts: this.readCounts() };
    return this.cached.counts;
  }

  private readCounts(): ServedCount[] {
    // The stored counts include a claim's rows until they are assigned, and few rows can have arrived since the claim.
    if (this.database.get(`SELECT ${LAST_CLAIMED_ID}`)?.[0] !== 0)
      return this.database.rows<ServedCount>(
        `SELECT key, coalesce(served_key, key) AS servedKey, key_is_answer AS keyIsAnswer, count(*) AS waiting
         FROM observation NOT INDEXED WHERE ${IS_UNCLAIMED} GROUP BY 1, 2, 3`,
      );
    return this.database.rows<ServedCount>(
      `SELECT key, served_key AS servedKey, key_is_answer AS keyIsAnswer, waiting FROM served_count
       UNION ALL
       SELECT key, key, 0, sum(waiting)
       FROM (SELECT key, waiting FROM observation_count UNION ALL SELECT key, -waiting FROM served_count)
       GROUP BY key HAVING sum(waiting) > 0`,
    );
  }

  /**
   * Renames in the caller's transaction. It first collects all ids in one scan, because no index starts with the keys,
   * and because the new name of one key may be the old name of another.
   */
  rename(aliases: Aliases): void {
    const groups = this.database.rows<ServedCount & { ids: string }>(
      `SELECT key, served_key AS servedKey, key_is_answer AS keyIsAnswer, count(*) AS waiting, json_group_array(id) AS ids
       FROM observation WHERE ${IS_WAITING} AND (key <> served_key OR key_is_answer = 1) GROUP BY 1, 2, 3`,
    );
    const sql = 'UPDATE observation SET served_key = ? WHERE id IN (SELECT value FROM json_each(?))';
    for (const group of groups) {
      const renamed = renameServedKey(aliases, group);
      if (renamed !== group.servedKey) this.database.run(sql, renamed, group.ids);
    }
  }
}
