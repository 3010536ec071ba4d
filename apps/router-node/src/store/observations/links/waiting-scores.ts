/** Stores the scores that arrive before their requests. */
import { type RequestIds } from '@secagg/gateway-formats/request-ids';
import { type Database, type SqlValue } from '@secagg/journal/sqlite';
import { nextId, type RowSeal } from '@secagg/node-feature/sealed-rows';
import { FORMAT_MARKER, hashWholeName, ID_PREFIX_LENGTH, NameHasher } from './name-hasher';
import { hashCharacters } from './name-index';
import { type RequesterHash } from '../rows/requester-hash';

/** A score waits for its request until this many later scores have had to wait. */
const MAX_WAITING_SCORES = 100_000;
const CHUNK = 1000;

interface EarlyScore {
  readonly quality: number;
  /** The number of the removed scores that have arrived since startup, and had found no stored row. */
  readonly unmatched: number;
}

const getFingerprint = (hashedName: string): number => hashCharacters(hashedName, 0, ID_PREFIX_LENGTH);

/** All methods that write run in the caller's transaction. */
export class WaitingScores {
  /**
   * Identifies the ids for which a score may be waiting, so that other reports need no query. It can contain scores that
   * no longer wait, so a rollback needs no undo.
   */
  private fingerprints = new Set<number>();
  /** True if a score of an earlier release waits. Its hash has no fingerprint, so every report must look for it. */
  private hasLegacyScores = false;
  private hasExpiredScores = false;
  private readonly firstIdSinceStart: number;

  constructor(
    private readonly database: Database,
    private readonly hash: RequesterHash,
    private readonly sealed: RowSeal,
  ) {
    this.firstIdSinceStart = nextId(database, 'waiting_score');
    this.rebuildIndex();
  }

  /** @param hasFoundRow whether the score has also reached the row of a request that is no longer remembered */
  add(name: string, quality: number, nowMs: number, hasFoundRow: boolean): void {
    const request = new NameHasher(this.hash).hashName(name);
    const id = nextId(this.database, 'waiting_score');
    // A new score replaces any earlier score for the same request.
    for (const replaced of [request, ...this.listLegacyHashes(name)])
      this.database.run('DELETE FROM waiting_score WHERE request = ?', replaced);
    // Evict by id and not by the table's size, so that whether a score is retained never depends on what happened to
    // another score.
    this.database.run('DELETE FROM waiting_score WHERE id <= ?', id - MAX_WAITING_SCORES);
    const body = this.sealed.seal(String(quality), 'waiting_score', id);
    this.database.insert('waiting_score', { id, request, body, at_ms: nowMs, has_found_row: Number(hasFoundRow) });
    this.fingerprints.add(getFingerprint(request));
  }

  /** Removes the scores that wait for a report, and returns the one that its first name refers to. */
  take({ own, others, scoredAs }: RequestIds, hasher: NameHasher): EarlyScore | undefined {
    if (this.fingerprints.size === 0 && !this.hasLegacyScores) return undefined;
    let quality: number | undefined;
    let unmatched = 0;
    for (const name of [own, ...others, ...scoredAs]) {
      const requests = this.listLegacyHashes(name);
      if (this.fingerprints.has(getFingerprint(hasher.getIdPrefix(name)))) requests.push(hasher.hashName(name));
      for (const request of requests) {
        const row = this.database.get('SELECT id, body, has_found_row FROM waiting_score WHERE request = ?', request);
        if (!row) continue;
        const [id, body, hasFoundRow] = row as [number, SqlValue, number];
        quality ??= Number(this.sealed.open(body, 'waiting_score', id));
        if (!hasFoundRow && id >= this.firstIdSinceStart) unmatched += 1;
        this.database.run('DELETE FROM waiting_score WHERE id = ?', id);
      }
    }
    return quality === undefined ? undefined : { quality, unmatched };
  }

  /** Deletes some of the scores that arrived before `beforeMs`. @returns whether none remain */
  deleteChunkOlderThan(beforeMs: number): boolean {
    const sql = 'DELETE FROM waiting_score WHERE id IN (SELECT id FROM waiting_score WHERE at_ms < ? LIMIT ?)';
    const deleted = this.database.run(sql, beforeMs, CHUNK);
    this.hasExpiredScores ||= deleted > 0 && deleted < CHUNK;
    return deleted < CHUNK;
  }

  /** Frees the memory of deleted scores. It does nothing in a transaction, because a rollback could restore them. */
  trimIndex(): void {
    const isOutdated = this.hasExpiredScores || this.fingerprints.size > 2 * MAX_WAITING_SCORES;
    if (isOutdated && !this.database.inTransaction) this.rebuildIndex();
  }

  private rebuildIndex(): void {
    const sql = 'SELECT json_group_array(substr(request, 1, ?)) FROM waiting_score';
    const prefixes = JSON.parse(this.database.get(sql, ID_PREFIX_LENGTH)?.[0] as string) as string[];
    this.fingerprints = new Set(prefixes.map(getFingerprint));
    this.hasLegacyScores = prefixes.some((prefix) => !prefix.startsWith(FORMAT_MARKER));
    this.hasExpiredScores = false;
  }

  private listLegacyHashes(name: string): string[] {
    return this.hasLegacyScores ? [hashWholeName(this.hash, name)] : [];
  }
}
