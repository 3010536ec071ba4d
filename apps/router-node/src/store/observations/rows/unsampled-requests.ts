/**
 * Remembers requests that are not in the sample, so that a later score still counts in the node's own priors. These
 * requests never enter a round.
 */
import { type Database, type SqlValue } from '@secagg/journal/sqlite';
import { type ScoredRequest } from '@secagg/node-feature/core-types';
import { type RowSeal } from '@secagg/node-feature/sealed-rows';

export interface UnsampledRequest {
  readonly key: string;
  readonly quality: number | undefined;
  readonly caller: string | null;
  /** True if the request may never have an ordinary row (../sample/excluded-requests.ts). Its column is `is_routed`. */
  readonly isExcluded: boolean;
}

export interface UnsampledEntry {
  readonly id: number;
  readonly receivedAtMs: number;
  readonly request: UnsampledRequest;
}

const ROWS_PER_STEP = 5000;

export class UnsampledRequests {
  constructor(
    private readonly database: Database,
    private readonly sealed: RowSeal,
  ) {}

  add(entries: readonly UnsampledEntry[]): void {
    this.database.insertAll(
      'unsampled_request',
      ['id', 'key', 'received_at_ms', 'body', 'caller', 'is_routed'],
      entries.map(({ id, receivedAtMs, request: { key, quality, caller, isExcluded } }) => [
        id,
        key,
        receivedAtMs,
        this.seal(id, quality),
        caller,
        isExcluded ? 1 : 0,
      ]),
    );
  }

  /** Sets the quality of a request. @returns the previous state, or undefined if the request is unknown */
  score(id: number, quality: number): ScoredRequest | undefined {
    const request = this.find(id);
    if (request) this.database.run('UPDATE unsampled_request SET body = ? WHERE id = ?', this.seal(id, quality), id);
    return request;
  }

  /**
   * Deletes some of the requests that arrived before `beforeMs` or have an id below `beforeId`. Ids follow the order of
   * arrival, so only the lowest ids are examined.
   * @returns whether none remain
   */
  deleteChunkOlderThan(beforeMs: number, beforeId: number): boolean {
    const sql = `DELETE FROM unsampled_request WHERE id IN (
                   SELECT id FROM (SELECT id, received_at_ms FROM unsampled_request ORDER BY id LIMIT ?)
                   WHERE received_at_ms < ? OR id < ?
                 )`;
    return this.database.run(sql, ROWS_PER_STEP, beforeMs, beforeId) < ROWS_PER_STEP;
  }

  /** Deletes up to `limit` requests whose id is below `beforeId`. */
  deleteChunkBeforeId(beforeId: number, limit: number): void {
    const sql = 'DELETE FROM unsampled_request WHERE id IN (SELECT id FROM unsampled_request WHERE id < ? LIMIT ?)';
    this.database.run(sql, beforeId, limit);
  }

  /** Forgets a request that turned out to be a duplicate. @returns its last state, or undefined if it is unknown */
  withdraw(id: number): ScoredRequest | undefined {
    const request = this.find(id);
    this.database.run('DELETE FROM unsampled_request WHERE id = ?', id);
    return request;
  }

  /** Renames all keys in one statement, because the new name of one key may be the old name of another. */
  rename(getNewKey: (key: string) => string): void {
    const changes = (this.database.all('SELECT DISTINCT key FROM unsampled_request') as [string][])
      .map(([key]) => [key, getNewKey(key)] as const)
      .filter(([key, newKey]) => newKey !== key);
    if (changes.length === 0) return;
    this.database.run(
      `WITH change AS MATERIALIZED (SELECT key AS old_key, value AS new_key FROM json_each(?))
       UPDATE unsampled_request SET key = new_key FROM change WHERE key = old_key`,
      JSON.stringify(Object.fromEntries(changes)),
    );
  }

  clear(): void {
    this.database.run('DELETE FROM unsampled_request');
  }

  find(id: number): ScoredRequest | undefined {
    const row = this.database.get('SELECT key, received_at_ms, body, caller FROM unsampled_request WHERE id = ?', id);
    if (!row) return undefined;
    const [key, receivedAtMs, body, caller] = row as [string, number, SqlValue, string | null];
    const before = body === null ? undefined : Number(this.sealed.open(body, 'unsampled_request', id));
    return { key, receivedAtMs, caller, before };
  }

  private seal(id: number, quality: number | undefined): SqlValue {
    return quality === undefined ? null : this.sealed.seal(String(quality), 'unsampled_request', id);
  }
}
