/**
 * Lets a score find a stored row, however many reports have followed it. Otherwise, one request would shift the limit
 * of `maxRememberedRequests` for every score that arrives exactly there (docs/design/privacy-analysis.md, "Quotas").
 *
 * The names of a forgotten request move here if its row still exists. That depends on the time of an eviction, so these
 * names serve only scores: a row that may or may not have been evicted enters no round, and neither does its score.
 *
 * These invariants hold for the names that a score can use, until they expire:
 *
 * 1. If the latest request with a name has a stored row, `find` returns that request.
 * 2. `find` never returns an earlier request with the name, even if the latest one has no row. With the first invariant,
 *    this means that the time of an eviction never decides which row receives a score.
 * 3. A request without a row is added only if its name may hide an earlier entry. Such entries, and those whose rows are
 *    evicted later, are deleted once no entry with a row precedes them.
 */
import { type Database } from '@secagg/journal/sqlite';
import { NameCache } from './name-cache';
import { type NameEntry, NameLog } from './name-log';
import { type RequesterHash } from '../rows/requester-hash';

const CHUNK = 5000;

/** All methods that write run in the caller's transaction. */
export class RetainedNames {
  private readonly log: NameLog;

  /** @param expectedRequests determines the size of the index, and is not a limit */
  constructor(
    private readonly database: Database,
    private readonly hash: RequesterHash,
    expectedRequests: number,
  ) {
    this.log = new NameLog(database, expectedRequests, 0, 'retained_names');
  }

  /**
   * Receives the names of forgotten requests, oldest first. A name belongs to its latest report even if that has no row,
   * because an eviction would otherwise decide whether an earlier row receives the score.
   */
  add(forgotten: readonly NameEntry[]): void {
    if (forgotten.length === 0) return;
    const sql = 'SELECT json_group_array(id) FROM observation WHERE id IN (SELECT value FROM json_each(?))';
    const [json] = this.database.get(sql, JSON.stringify(forgotten.map(({ observation }) => observation))) as [string];
    const storedIds = new Set(JSON.parse(json) as number[]);
    const added = new Set<string>();
    const entries: NameEntry[] = [];
    for (const { observation, atMs, names, scoreNames = names.length } of forgotten) {
      const isNeeded = (name: string): boolean =>
        storedIds.has(observation) || added.has(name) || this.log.mayContain(name);
      const needed = names.slice(0, scoreNames).filter(isNeeded);
      for (const name of needed) added.add(name);
      if (needed.length > 0) entries.push({ observation, atMs, names: needed });
    }
    this.log.append(entries);
  }

  /**
   * Returns the requests that have any of these names. Returning only the first would let its eviction decide whether
   * another row receives the score.
   */
  find(names: readonly string[]): number[] {
    const cache = new NameCache(this.log, this.hash, 0);
    cache.load(names);
    return [...new Set(names.flatMap((name) => cache.get(name) ?? []))];
  }

  move(from: number, to: number): void {
    this.log.move(from, to);
  }

  /**
   * Deletes some of the names that arrived before `beforeMs`, and some that precede the names of all stored rows. Other
   * names without a row remain, because they can hide those of an earlier request.
   * @returns whether none remain
   */
  deleteExpiredChunk(beforeMs: number): boolean {
    const oldest = 'SELECT id, observation AS row_id FROM retained_names ORDER BY id LIMIT ?1';
    const firstStored = `SELECT min(oldest.id) FROM (${oldest}) AS oldest CROSS JOIN observation ON observation.id = row_id`;
    const unused = `SELECT id FROM (${oldest}) WHERE id < coalesce((${firstStored}), id + 1)`;
    const deleted = this.database.run(`DELETE FROM retained_names WHERE id IN (${unused})`, CHUNK);
    return this.log.deleteChunkOlderThan(beforeMs, CHUNK) && deleted < CHUNK;
  }

  trimIndex(): void {
    this.log.trimIndex();
  }
}
