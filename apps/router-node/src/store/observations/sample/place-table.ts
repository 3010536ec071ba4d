/**
 * Stores the places of a sample with quotas (docs/design/privacy-analysis.md, "Quotas").
 *
 * A place outlives its row, so the code that withdraws or deletes rows needs no hook. Places are stored in lists, each
 * of which belongs to one pair, and either waits or has been claimed. A claim therefore changes only the lists. A pair
 * has several waiting lists after an aborted round.
 *
 * A place that has been trimmed has no draw. It remains only until its row has been evicted.
 */
import { type Database } from '@secagg/journal/sqlite';
import { CHUNK, type IdRange } from '../rows/observations';

export interface Place {
  /** The id of the row, which may no longer exist. */
  readonly id: number;
  readonly draw: number;
  readonly atMs: number;
}

/** The places of one pair that wait, or that one round has claimed. */
export interface PlaceGroup {
  /** The round's key, or null. */
  readonly claim: string | null;
  readonly pair: string;
}

/** Counts the places of a waiting list. */
export interface ListSize {
  readonly list: number;
  readonly pair: string;
  readonly ranked: number;
  readonly trimmed: number;
}

/** SQL conditions on a place. The arguments of the first are the fields of a {@link PlaceGroup}. */
const IN_GROUP = 'list IN (SELECT id FROM place_list WHERE claim IS ?1 AND pair = ?2)';
const HAS_CLAIM = 'list IN (SELECT id FROM place_list WHERE claim IS ?)';

/** Places are much smaller than rows, so one step can delete more of them. */
const PLACES_PER_STEP = 10 * CHUNK;

/** All methods that write run in the caller's transaction. */
export class PlaceTable {
  constructor(private readonly database: Database) {}

  /** The number of places per signed pair with which the stored places were ranked, or undefined if there was none. */
  get placesPerPair(): number | undefined {
    return (this.database.get('SELECT places_per_pair FROM period_state')?.[0] as number | null) ?? undefined;
  }

  set placesPerPair(places: number) {
    this.database.run('UPDATE period_state SET places_per_pair = ?', places);
  }

  /** Returns the id of a new waiting list. */
  addList(pair: string): number {
    this.database.insert('place_list', { pair });
    return this.database.get('SELECT last_insert_rowid()')?.[0] as number;
  }

  /** Gives places to stored rows. */
  add(idsByList: ReadonlyMap<number, readonly number[]>): void {
    this.database.run(
      `INSERT INTO place SELECT CAST(list.key AS INTEGER), observation.id, draw, received_at_ms
       FROM json_each(?) AS list CROSS JOIN json_each(list.value) AS entry
       CROSS JOIN observation NOT INDEXED ON observation.id = entry.value`,
      JSON.stringify(Object.fromEntries(idsByList)),
    );
  }

  countWaiting(): ListSize[] {
    return this.database.rows<ListSize>(
      `SELECT place_list.id AS list, pair, count(draw) AS ranked, count(place.id) - count(draw) AS trimmed
       FROM place_list LEFT JOIN place ON list = place_list.id WHERE claim IS NULL GROUP BY place_list.id`,
    );
  }

  /** Counts each pair's places in a claim, including the trimmed ones. */
  countClaimed(roundKey: string): { pair: string; places: number }[] {
    const size = 'SELECT count(*) FROM place WHERE list = place_list.id';
    return this.database.rows(
      `SELECT pair, sum((${size})) AS places FROM place_list WHERE claim = ? GROUP BY pair`,
      roundKey,
    );
  }

  listGroups(): PlaceGroup[] {
    return this.database.rows<PlaceGroup>('SELECT DISTINCT claim, pair FROM place_list');
  }

  /** Lists the ids of all places, including the trimmed ones. */
  listIds({ claim, pair }: PlaceGroup): number[] {
    const [json] = this.database.get(`SELECT json_group_array(id) FROM place WHERE ${IN_GROUP}`, claim, pair) as [
      string,
    ];
    return JSON.parse(json) as number[];
  }

  /** Lists the places that have not been trimmed. */
  list({ claim, pair }: PlaceGroup): Place[] {
    // Reading JSON values is much cheaper than having the driver return each row.
    const sql = `SELECT json_group_array(id), json_group_array(draw), json_group_array(at_ms)
                 FROM place WHERE ${IN_GROUP} AND draw IS NOT NULL`;
    const columns = this.database.get(sql, claim, pair) as string[];
    const [ids, draws, times] = JSON.parse(`[${columns.join()}]`) as number[][];
    return ids.map((id, i) => ({ id, draw: draws[i], atMs: times[i] }));
  }

  /**
   * Trims all but the `count` places with the lowest draws. Of equal draws, the lower id ranks first.
   * @returns the highest draw that remains, and the number of trimmed places, or undefined if there were too few places
   */
  trim({ claim, pair }: PlaceGroup, count: number): { maxDraw: number; trimmed: number } | undefined {
    const ranked = `FROM place WHERE ${IN_GROUP} AND draw IS NOT NULL`;
    const [json] = this.database.get(`SELECT json_group_array(draw) ${ranked}`, claim, pair) as [string];
    // Sorting a typed array is several times faster than SQLite's sorter.
    const draws = Float64Array.from(JSON.parse(json) as number[]).sort();
    if (draws.length <= count) return undefined;
    const maxDraw = draws[count - 1];
    const retainedTies = count - draws.indexOf(maxDraw);
    const sql = `UPDATE place SET draw = NULL WHERE ${IN_GROUP} AND draw >= ?3
                   AND (draw > ?3 OR id IN (SELECT id ${ranked} AND draw = ?3 ORDER BY id LIMIT -1 OFFSET ?4))`;
    const trimmed = this.database.run(sql, claim, pair, maxDraw, retainedTies);
    this.database.run('UPDATE place_list SET has_overflowed = 1 WHERE claim IS ? AND pair = ?', claim, pair);
    return { maxDraw, trimmed };
  }

  /** Returns true if {@link trim} has ever removed a place from the group. */
  hasOverflowed({ claim, pair }: PlaceGroup): boolean {
    const sql = 'SELECT 1 FROM place_list WHERE claim IS ? AND pair = ? AND has_overflowed';
    return this.database.get(sql, claim, pair) !== undefined;
  }

  /** Deletes the trimmed places in a range of ids, and returns their ids. Without a claim, the places wait. */
  deleteTrimmed({ after, until }: IdRange, claim: string | null = null): number[] {
    const trimmed = `FROM place WHERE ${HAS_CLAIM} AND id > ? AND id <= ? AND draw IS NULL`;
    const [json] = this.database.get(`SELECT json_group_array(id) ${trimmed}`, claim, after, until) as [string];
    this.database.run(`DELETE ${trimmed}`, claim, after, until);
    return JSON.parse(json) as number[];
  }

  hasOlderThan(beforeMs: number): boolean {
    return this.database.get('SELECT 1 FROM place WHERE at_ms < ? LIMIT 1', beforeMs) !== undefined;
  }

  deleteOlderThan(beforeMs: number): void {
    this.database.run('DELETE FROM place WHERE at_ms < ?', beforeMs);
    // Each aborted round can add a list to every pair.
    this.database.run('DELETE FROM place_list WHERE NOT EXISTS (SELECT 1 FROM place WHERE list = place_list.id)');
  }

  /** Lets places follow the rows that have received new ids. */
  move(newIds: ReadonlyMap<number, number>): void {
    if (newIds.size === 0) return;
    const oldIds = [...newIds.keys()];
    const sql = 'SELECT list, id FROM place WHERE list IN (SELECT id FROM place_list) AND id BETWEEN ? AND ?';
    for (const [list, id] of this.database.all(sql, Math.min(...oldIds), Math.max(...oldIds)) as [number, number][]) {
      const newId = newIds.get(id);
      if (newId !== undefined) this.database.run('UPDATE place SET id = ? WHERE list = ? AND id = ?', newId, list, id);
    }
  }

  /** Gives all waiting places to a round. */
  claim(roundKey: string): void {
    this.database.run('UPDATE place_list SET claim = ? WHERE claim IS NULL', roundKey);
  }

  requeue(roundKey: string): void {
    this.database.run('UPDATE place_list SET claim = NULL WHERE claim = ?', roundKey);
  }

  /** Deletes some of a round's places. @returns whether none remain */
  deleteClaimedChunk(roundKey: string): boolean {
    const chunk = 'SELECT list, id FROM place WHERE list IN (SELECT id FROM place_list WHERE claim = ?) LIMIT ?';
    const deleted = this.database.run(`DELETE FROM place WHERE (list, id) IN (${chunk})`, roundKey, PLACES_PER_STEP);
    if (deleted < PLACES_PER_STEP) this.database.run('DELETE FROM place_list WHERE claim = ?', roundKey);
    return deleted < PLACES_PER_STEP;
  }

  clear(): void {
    this.database.run('DELETE FROM place');
    this.database.run('DELETE FROM place_list');
  }
}
