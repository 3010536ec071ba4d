/** Stores this node's observations from the time they are accepted until a round publishes them. */
import { type Database, type SqlValue } from '@secagg/journal/sqlite';
import { type ScoredRequest } from '@secagg/node-feature/core-types';
import { nextId, type RowSeal, unsealed } from '@secagg/node-feature/sealed-rows';
import { type Correction } from '@secagg/node-feature/worker';
import { type RewardObservation, signalKey } from '@secagg/schema';
import { createDraws, IS_TRIAL_OR_COMPARISON, isOrdinaryDraw } from '../sample/draws';
import { type DeletedRow, type ReportOutcome, type ReportTally } from './report-tally';
import { encodeBody, type HeldObservation } from './row-body';
import { type RequesterHash } from './requester-hash';
import { NO_SERVED_KEY, type ServedColumns, ServedKeys } from './served-keys';
import { type UnsampledEntry, type UnsampledRequest, UnsampledRequests } from './unsampled-requests';
import { type ClaimedKeys, IS_UNCLAIMED, matchUsableRows, WaitingRows } from './waiting-rows';

export type PairName = Pick<HeldObservation, 'model' | 'task'>;

export interface StoredRow extends ServedColumns {
  readonly key: string;
  /** Keyed hash of the requester, or null if the report names none. */
  readonly requester: string | null;
  readonly body: string;
  /**
   * Secret random number that orders rows for sampling, lowest first. Its range is the kind of row
   * (../sample/draws.ts).
   */
  readonly draw: number;
  /** Keyed hash of the caller, for the node's own statistics. Rounds ignore it. */
  readonly caller: string | null;
}

type WaitingRequest = Omit<ScoredRequest, 'before'> & { readonly observation: HeldObservation };

export interface ObservationCounts {
  readonly waiting: number;
  readonly taken: number;
}

/** A range of observation ids that excludes `after` and includes `until`. */
export interface IdRange {
  readonly after: number;
  readonly until: number;
}

/** The number of rows with one served key that arrived in one step of time. */
export type ArrivalCount = readonly [key: string, stepStartMs: number, rows: number];

/** Maximum number of rows that one step of a long job changes. */
export const CHUNK = 2000;
const COLUMNS = ['id', 'key', 'body', 'requester', 'received_at_ms', 'draw', 'caller', 'served_key', 'key_is_answer'];
/** SQL condition whose argument is a JSON array of ids. */
const HAS_ID = 'id IN (SELECT value FROM json_each(?))';

/** SQL expressions for the arguments of {@link decodeBody}, because JSON cannot contain a blob. */
const BODY_AS_JSON = "typeof(body) = 'blob', iif(typeof(body) = 'blob', hex(body), body)";
const decodeBody = (isSealed: number, body: string): SqlValue => (isSealed ? Buffer.from(body, 'hex') : body);

/** Splits ids into chunks in ascending order, so that each page is visited once. */
function* splitIds(ids: readonly number[]): Generator<number[]> {
  const sorted = Float64Array.from(ids).sort();
  for (let at = 0; at < sorted.length; at += CHUNK) yield Array.from(sorted.subarray(at, at + CHUNK));
}

const selectOldRows = (state: string): string =>
  `SELECT id FROM observation WHERE taken_by ${state} AND received_at_ms < ? LIMIT ?`;

export class ObservationTable {
  readonly unsampled: UnsampledRequests;
  readonly served: ServedKeys;
  readonly waiting: WaitingRows;

  /**
   * @param hash hashes a requester or caller id before it is stored
   * @param draw returns the secret random number of a new report
   */
  constructor(
    private readonly database: Database,
    readonly hash: RequesterHash,
    private readonly tally: ReportTally,
    private readonly sealed: RowSeal = unsealed,
    readonly draw: () => number = createDraws(),
  ) {
    this.unsampled = new UnsampledRequests(database, sealed);
    this.served = new ServedKeys(database);
    this.waiting = new WaitingRows(database);
  }

  buildRow(
    observation: RewardObservation,
    draw = this.draw(),
    { servedKey, keyIsAnswer }: ServedColumns = NO_SERVED_KEY,
    caller: string | null = null,
  ): StoredRow {
    const { model, task, requester } = observation;
    return {
      key: signalKey(model, task),
      body: encodeBody(observation),
      requester: requester === undefined ? null : this.hash(requester),
      draw,
      caller,
      servedKey,
      keyIsAnswer,
    };
  }

  /** The id that the next row receives. A sealed body is bound to its id, so ids are chosen before the insert. */
  get nextId(): number {
    return nextId(this.database, 'observation');
  }

  /**
   * Adds rows under consecutive ids, in the caller's transaction. Null uses up an id, and stores nothing.
   * @returns the id of the first row
   */
  add(rows: readonly (StoredRow | UnsampledRequest | null)[], receivedAtMs: number): number {
    const first = this.nextId;
    const stored: SqlValue[][] = [];
    const unsampled: UnsampledEntry[] = [];
    rows.forEach((row, index) => {
      const id = first + index;
      if (row === null) return;
      if ('body' in row) {
        const body = this.sealed.seal(row.body, 'observation', id);
        const { key, requester, draw, caller, servedKey, keyIsAnswer } = row;
        stored.push([id, key, body, requester, receivedAtMs, draw, caller, servedKey, keyIsAnswer]);
      } else unsampled.push({ id, receivedAtMs, request: row });
    });
    this.database.insertAll('observation', COLUMNS, stored);
    this.unsampled.add(unsampled);
    if (stored.length < rows.length) this.reserveIdsBelow(first + rows.length);
    return first;
  }

  /** Advances {@link nextId}. Other tables share the sequence, which SQLite advances only for the observation table. */
  reserveIdsBelow(id: number): void {
    this.database.run("DELETE FROM sqlite_sequence WHERE name = 'observation'");
    this.database.run("INSERT INTO sqlite_sequence VALUES ('observation', CAST(? AS INTEGER))", id - 1);
  }

  /**
   * Sets the quality of a waiting row.
   * @returns the previous state, or undefined if the row does not wait
   */
  score(id: number, quality: number): ScoredRequest | undefined {
    const found = this.findWaiting(id);
    if (!found) return undefined;
    const { observation, ...request } = found;
    this.rewrite(id, { ...observation, quality });
    return { ...request, before: observation.quality };
  }

  /**
   * Replaces the values of a waiting row with those of a report that has the other outcome. The row retains its score,
   * and everything by which a round selects it.
   * @returns undefined if nothing has changed
   */
  correct(id: number, reported: HeldObservation, options: { requiresSameModel: boolean }): Correction | undefined {
    const found = this.findWaiting(id);
    if (!found || found.observation.success === reported.success) return undefined;
    const { observation: before, ...request } = found;
    if (options.requiresSameModel && before.model !== reported.model) return undefined;
    const after = { ...reported, model: before.model, task: before.task, quality: before.quality };
    this.rewrite(id, after);
    return { request, before, after };
  }

  /** Removes a waiting observation that turned out to be a duplicate. Returns undefined if it is not waiting. */
  withdraw(id: number): WaitingRequest | undefined {
    const found = this.findWaiting(id);
    if (found) this.delete([id]);
    return found;
  }

  private findWaiting(id: number): WaitingRequest | undefined {
    const sql = `SELECT body, key, received_at_ms, caller FROM observation WHERE id = ? AND ${IS_UNCLAIMED}`;
    const row = this.database.get(sql, id) as [SqlValue, string, number, string | null] | undefined;
    if (!row) return undefined;
    const [body, key, receivedAtMs, caller] = row;
    return { key, receivedAtMs, caller, observation: this.open(id, body) };
  }

  /** Returns the number of waiting observations for each key, largest first. */
  waitingByKey(limit: number): [key: string, waiting: number][] {
    return this.database.all(
      'SELECT key, waiting FROM observation_count ORDER BY waiting DESC, key LIMIT ?',
      limit,
    ) as unknown as [string, number][];
  }

  counts(): ObservationCounts {
    const [waiting, taken] = this.database.get('SELECT waiting, taken FROM observation_total') as [number, number];
    return { waiting, taken };
  }

  countArrivals(ids: readonly number[], stepMs: number): ArrivalCount[] {
    const sql = `SELECT json_group_array(json_array(name, step, rows)) FROM (
                   SELECT coalesce(served_key, key) AS name, received_at_ms - received_at_ms % ? AS step, count(*) AS rows
                   FROM observation NOT INDEXED WHERE ${HAS_ID} GROUP BY 1, 2
                 )`;
    return [...splitIds(ids)].flatMap(
      (chunk) => JSON.parse(this.database.get(sql, stepMs, JSON.stringify(chunk))?.[0] as string) as ArrivalCount[],
    );
  }

  /** Counts the waiting observations whose key is in the catalogue. */
  countListed(): number {
    const sql = 'SELECT coalesce(sum(waiting), 0) FROM catalogue JOIN observation_count USING (key)';
    return this.database.get(sql)?.[0] as number;
  }

  /** Returns the number of waiting observations for each key that is not in the catalogue, largest first. */
  listUnlisted(limit: number): [key: string, waiting: number][] {
    return this.database.all(
      'SELECT key, waiting FROM observation_count WHERE key NOT IN (SELECT key FROM catalogue) ORDER BY waiting DESC, key LIMIT ?',
      limit,
    ) as unknown as [string, number][];
  }

  /**
   * Reads observations in ascending order of their ids. A failed trial request has no score, because a score under its
   * id may describe the answer of a fallback, which private state selected.
   * @param names replaces the model and task of the rows with these ids
   */
  *read(ids: readonly number[], names?: ReadonlyMap<number, PairName>): Generator<HeldObservation> {
    for (const chunk of splitIds(ids)) {
      // Reading a single JSON value takes half as long as reading the rows through the driver.
      const [json] = this.database.get(
        `SELECT json_group_array(json_array(id, ${BODY_AS_JSON}, ${IS_TRIAL_OR_COMPARISON}))
         FROM observation WHERE ${HAS_ID}`,
        JSON.stringify(chunk),
      ) as [string];
      for (const [id, isSealed, body, isTrial] of JSON.parse(json) as [number, number, string, number][]) {
        const held = Object.assign(this.open(id, decodeBody(isSealed, body)), names?.get(id));
        yield isTrial && !held.success ? { ...held, quality: undefined } : held;
      }
    }
  }

  /**
   * Assigns waiting observations to a round, starting at the low end of a range of ids.
   * @param keys the {@link ClaimedKeys} as JSON
   * @returns the highest id that was examined
   */
  assignChunk(keys: string, { after, until }: IdRange, roundKey: string): number {
    const end = this.database.get('SELECT id FROM observation WHERE id > ? ORDER BY id LIMIT 1 OFFSET ?', after, CHUNK);
    const last = Math.min(until, (end?.[0] as number | undefined) ?? until);
    const listed = JSON.parse(keys) as ClaimedKeys;
    const usable = listed ? matchUsableRows(listed) : { sql: 'TRUE', values: [] };
    this.database.run(
      `UPDATE observation NOT INDEXED SET taken_by = ?
       WHERE id > ? AND id <= ? AND taken_by IS NULL AND ${usable.sql}`,
      roundKey,
      after,
      last,
      ...usable.values,
    );
    return last;
  }

  /** Deletes some of a round's observations. @returns whether none remain */
  deleteClaimedChunk(roundKey: string): boolean {
    const chunk = 'id IN (SELECT id FROM observation WHERE taken_by = ? LIMIT ?)';
    return this.deleteWhere(chunk, [roundKey, CHUNK]) < CHUNK;
  }

  /** Returns some of a round's observations to the waiting state. @returns whether none remain */
  requeueClaimedChunk(roundKey: string): boolean {
    const sql =
      'UPDATE observation SET taken_by = NULL WHERE id IN (SELECT id FROM observation WHERE taken_by = ? LIMIT ?)';
    return this.database.run(sql, roundKey, CHUNK) < CHUNK;
  }

  /** Removes waiting rows from the sample. The requests that have an id can still receive a score. */
  evict(ids: readonly number[], outcome?: ReportOutcome): void {
    for (const chunk of splitIds(ids)) {
      const [json] = this.database.get(
        `SELECT json_group_array(json_array(id, ${BODY_AS_JSON}, key, draw, caller, received_at_ms)) FROM observation
         WHERE ${HAS_ID} AND EXISTS (SELECT 1 FROM request_names WHERE observation = observation.id)`,
        JSON.stringify(chunk),
      ) as [string];
      const named = JSON.parse(json) as [number, number, string, string, number, string | null, number][];
      this.unsampled.add(
        named.map(([id, isSealed, body, key, draw, caller, receivedAtMs]) => {
          const { quality } = this.open(id, decodeBody(isSealed, body));
          return { id, receivedAtMs, request: { key, caller, quality, isExcluded: !isOrdinaryDraw(draw) } };
        }),
      );
      this.delete(chunk, outcome);
    }
  }

  hasOlderThan(beforeMs: number, isClaimed: boolean): boolean {
    return this.database.get(selectOldRows(isClaimed ? 'IS NOT NULL' : 'IS NULL'), beforeMs, 1) !== undefined;
  }

  /** Counts the waiting rows that the next call of {@link deleteChunkOlderThan} deletes, by key. */
  countChunkOlderThan(beforeMs: number, usesServedKeys: boolean): [key: string, rows: number][] {
    const sql = `SELECT ${usesServedKeys ? 'coalesce(served_key, key)' : 'key'}, count(*) FROM observation NOT INDEXED
                 WHERE id IN (${selectOldRows('IS NULL')}) GROUP BY 1`;
    return this.database.all(sql, beforeMs, CHUNK) as [string, number][];
  }

  /**
   * Deletes some of the observations that arrived before `beforeMs`. This includes those of a round whose outcome the
   * node has not learned, because the node already built that round's contribution.
   * @param onClaimed called with the number of rows that each claim loses
   * @returns whether none remain
   */
  deleteChunkOlderThan(beforeMs: number, onClaimed?: (roundKey: string, rows: number) => void): boolean {
    const deleted = ['IS NULL', 'IS NOT NULL'].map((state) => {
      const old = selectOldRows(state);
      const byClaim = `SELECT taken_by, count(*) FROM observation NOT INDEXED WHERE id IN (${old}) GROUP BY taken_by`;
      for (const [roundKey, rows] of this.database.all(byClaim, beforeMs, CHUNK))
        if (roundKey !== null) onClaimed?.(roundKey as string, rows as number);
      return this.deleteWhere(`id IN (${old})`, [beforeMs, CHUNK], 'expired');
    });
    return deleted.every((count) => count < CHUNK);
  }

  /**
   * Renames some of the waiting observations. Each renamed row receives a new id and retains its draw.
   * @param names the new name of each key. One scan covers all keys, because no index starts with the key.
   * @param until the highest id to rename
   * @returns the new id for each old id. It is empty if no rows remain.
   */
  renameChunk(names: ReadonlyMap<string, PairName>, until: number): Map<number, number> {
    const rows = this.database.rows<Omit<StoredRow, 'body'> & { id: number; body: SqlValue; receivedAtMs: number }>(
      `SELECT id, key, body, requester, caller, served_key AS servedKey, key_is_answer AS keyIsAnswer, received_at_ms AS receivedAtMs, draw
       FROM observation INDEXED BY observation_waiting
       WHERE key IN (SELECT value FROM json_each(?)) AND taken_by IS NULL AND id <= ? ORDER BY id LIMIT ?`,
      JSON.stringify([...names.keys()]),
      until,
      CHUNK,
    );
    this.delete(rows.map(({ id }) => id));
    const newIds = new Map<number, number>();
    for (const row of rows) {
      const { id, key, body, requester, caller, receivedAtMs, draw } = row;
      // The stored requester is already hashed.
      const renamed = { ...this.buildRow({ ...this.open(id, body), ...names.get(key) }, draw, row, caller), requester };
      newIds.set(id, this.add([renamed], receivedAtMs));
    }
    return newIds;
  }

  clear(): void {
    this.deleteWhere('TRUE', []);
    this.unsampled.clear();
  }

  /** Unlike {@link evict}, this retains nothing of the requests. */
  delete(ids: readonly number[], outcome?: ReportOutcome): void {
    this.deleteWhere(HAS_ID, [JSON.stringify(ids)], outcome);
  }

  /** Every deletion must use this method, so that the tally learns of it. Returns the number of deleted rows. */
  private deleteWhere(condition: string, values: readonly SqlValue[], outcome: ReportOutcome = 'other'): number {
    const selectRows = `SELECT json_group_array(json_array(id, key, served_key, taken_by)) FROM observation WHERE ${condition}`;
    // A restore deletes all rows before the first report, and must not read them into memory.
    const json = this.tally.hasStoredAny ? (this.database.get(selectRows, ...values)?.[0] as string) : '[]';
    const deleted = this.database.run(`DELETE FROM observation WHERE ${condition}`, ...values);
    this.tally.recordDeletion(JSON.parse(json) as DeletedRow[], outcome);
    return deleted;
  }

  private rewrite(id: number, observation: HeldObservation): void {
    const body = this.sealed.seal(encodeBody(observation), 'observation', id);
    this.database.run('UPDATE observation SET body = ? WHERE id = ?', body, id);
  }

  private open(id: number, body: SqlValue): HeldObservation {
    return JSON.parse(this.sealed.open(body, 'observation', id)) as HeldObservation;
  }
}
