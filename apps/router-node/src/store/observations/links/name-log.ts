/**
 * Stores the hashed names of reports in order of arrival. An index on disk would write one random page for each name,
 * so the index is in memory and is rebuilt at startup. Every hit is checked against its row, so a rollback needs no
 * undo.
 *
 * A span has up to ten names, and the index needs eight bytes for each. For the same reason, any other index that
 * every report writes should start with the report's id or time.
 */
import { type Database } from '@secagg/journal/sqlite';
import { nextId } from '@secagg/node-feature/sealed-rows';
import { clamp } from '@secagg/schema/internal/clamp';
import { IdFilter } from './id-filter';
import { FORMAT_MARKER } from './name-hasher';
import { NameIndex } from './name-index';

const ROWS_PER_READ = 250;
const MAX_BUCKETS = 2 ** 23;
const MIN_BUCKETS = 2 ** 16;
/** That is 32 bits per request. With a typical span's four ids, a full generation mistakes 4% of new ids. */
const FILTER_BYTES_PER_BUCKET = 2;

type NameRow = readonly [id: number, observation: number, names: string];
type DatedRow = readonly [...NameRow, atMs: number, scoreNames: number | null];

/** The hashed names that one batch has stored for one request. Names must not contain commas. */
export interface NameEntry {
  readonly observation: number;
  readonly atMs: number;
  readonly names: readonly string[];
  /** The number of the first names that a score can use. Defaults to all. */
  readonly scoreNames?: number | undefined;
}

/** All methods that write run in the caller's transaction. */
export class NameLog {
  private readonly index: NameIndex;
  private readonly ids: IdFilter;
  private lastLegacyRow: number | undefined;

  /**
   * @param expectedRequests determines the size of the index, and is not a limit
   * @param minObservation the lowest id to index. After an upgrade or a lowered limit, older names may not fit in memory.
   */
  constructor(
    private readonly database: Database,
    expectedRequests = 0,
    minObservation = 0,
    private readonly table: 'request_names' | 'retained_names' = 'request_names',
  ) {
    const buckets = clamp(2 * expectedRequests, MIN_BUCKETS, MAX_BUCKETS);
    this.index = new NameIndex(buckets);
    this.ids = new IdFilter(FILTER_BYTES_PER_BUCKET * buckets);
    this.rebuildIndex(minObservation);
  }

  /** Whether some names are stored in the format of earlier releases. */
  get hasLegacyNames(): boolean {
    return this.lastLegacyRow !== undefined;
  }

  append(entries: readonly NameEntry[]): void {
    if (entries.length === 0) return;
    const first = nextId(this.database, this.table);
    const rows = entries.map(({ observation, names, atMs, scoreNames }, i) => {
      for (const name of names) this.addToIndex(name, first + i);
      return [first + i, observation, names.join(), atMs, scoreNames ?? null];
    });
    this.database.insertAll(this.table, ['id', 'observation', 'names', 'at_ms', 'score_names'], rows);
  }

  /** Returns false only if no row has this name. It reads only the index. */
  mayContain(name: string): boolean {
    return this.index.find(name, () => true) !== undefined;
  }

  /** Returns false only if no name in the current format has this id. It is much faster than {@link find}. */
  mayContainId(idPrefix: string): boolean {
    return this.ids.mayContain(idPrefix);
  }

  /** Returns the observation id of the latest row with each name. Ignores ids below `minObservation`. */
  find(names: readonly string[], minObservation = 0): (number | undefined)[] {
    // The first candidate is almost always right, so one statement usually reads all rows.
    const candidates = names.map((name) => this.index.find(name, () => true));
    const rows = new Map(this.read(candidates.filter((id) => id !== undefined)).map((row) => [row[0], row]));
    const readRow = (id: number): NameRow | undefined => rows.get(id) ?? this.read([id]).at(0);
    return names.map((name, i) => {
      if (candidates[i] === undefined) return undefined;
      const id = this.index.find(name, (candidate) => {
        const row = readRow(candidate);
        return row !== undefined && row[1] >= minObservation && row[2].split(',').includes(name);
      });
      return id === undefined ? undefined : readRow(id)?.[1];
    });
  }

  move(from: number, to: number): void {
    this.database.run(`UPDATE ${this.table} SET observation = ? WHERE observation = ?`, to, from);
  }

  delete(observation: number): void {
    this.database.run(`DELETE FROM ${this.table} WHERE observation = ?`, observation);
  }

  /**
   * Forgets some of the requests that have a row from before `beforeMs`. Their later rows go too, because those must not
   * outlive what the store knows about an evicted request.
   * @returns whether none remain
   */
  deleteChunkOlderThan(beforeMs: number, limit: number): boolean {
    const expired = `SELECT observation FROM ${this.table} WHERE at_ms < ? LIMIT ?`;
    return this.database.run(`DELETE FROM ${this.table} WHERE observation IN (${expired})`, beforeMs, limit) < limit;
  }

  /** Deletes and returns up to `limit` rows of the observations below `beforeId`, starting with the lowest. */
  takeChunkBefore(beforeId: number, limit: number): NameEntry[] {
    const lowest = `FROM ${this.table} WHERE observation < ? ORDER BY observation, id LIMIT ?`;
    const sql = `SELECT json_group_array(json_array(id, observation, names, at_ms, score_names)) FROM (SELECT * ${lowest})`;
    const rows = JSON.parse(this.database.get(sql, beforeId, limit)?.[0] as string) as DatedRow[];
    if (rows.length > 0)
      this.database.run(`DELETE FROM ${this.table} WHERE id IN (SELECT id ${lowest})`, beforeId, limit);
    return rows.map(([, observation, names, atMs, scoreNames]) => ({
      observation,
      atMs,
      names: names.split(','),
      scoreNames: scoreNames ?? undefined,
    }));
  }

  /** Frees the memory of deleted rows. It does nothing in a transaction, because a rollback could restore them. */
  trimIndex(): void {
    if (this.database.inTransaction) return;
    const firstRow = (this.database.get(`SELECT min(id) FROM ${this.table}`)?.[0] as number | null) ?? Infinity;
    this.index.dropBefore(firstRow);
    this.ids.dropBefore(firstRow);
    if (firstRow > (this.lastLegacyRow ?? 0)) this.lastLegacyRow = undefined;
  }

  private addToIndex(name: string, row: number): void {
    this.index.add(name, row);
    this.ids.add(name, row);
    if (!name.startsWith(FORMAT_MARKER)) this.lastLegacyRow = Math.max(row, this.lastLegacyRow ?? 0);
  }

  private rebuildIndex(minObservation: number): void {
    for (let last = 0; ;) {
      const rows = this.select(`id > ? ORDER BY id LIMIT ${ROWS_PER_READ}`, last);
      if (rows.length === 0) return;
      for (const [id, observation, names] of rows) {
        last = id;
        if (observation < minObservation) continue;
        for (const name of names.split(',')) this.addToIndex(name, id);
      }
    }
  }

  private read(ids: readonly number[]): NameRow[] {
    return ids.length === 0 ? [] : this.select('id IN (SELECT value FROM json_each(?))', JSON.stringify(ids));
  }

  /** Reads a single JSON value, which is much cheaper than having the driver return each row. */
  private select(condition: string, value: string | number): NameRow[] {
    const sql = `SELECT json_group_array(json_array(id, observation, names))
                 FROM (SELECT id, observation, names FROM ${this.table} WHERE ${condition})`;
    return JSON.parse(this.database.get(sql, value)?.[0] as string) as NameRow[];
  }
}
