/**
 * Stores this node's request statistics for priors (docs/features/priors.md): sums by key, time bucket and caller, and
 * the node's part of each round.
 */
import { type Database, type SqlValue } from '@secagg/journal/sqlite';
import { nextId, type RowSeal, unsealed } from '@secagg/node-feature/sealed-rows';
import { noOwnStatistics, type OwnBucket, type OwnStatistics } from '@secagg/priors';
import { BoundedMap } from '@secagg/routing/internal/bounded-map';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { MAX_PARTS } from '../retention-limits';
import { addToPart, ANONYMOUS, type CallerParts, removeFailures, sumParts, UNATTRIBUTED } from './caller-parts';

/** The non-zero coordinates of this node's vector. */
interface Part {
  readonly length: number;
  readonly at: readonly number[];
  readonly values: readonly number[];
}

export interface SplitBucket {
  readonly timeMs: number;
  readonly parts: CallerParts;
}

/** The body of a row. Earlier releases stored only the statistics of all callers together. */
type StoredBucket = { readonly callers: [string, OwnStatistics][] } | OwnStatistics;

/** A time bucket of one key. */
interface BucketRow {
  readonly id: number;
  readonly spanMs: number;
  readonly parts: CallerParts;
}

/** Enough for the busy pairs of a gateway. A row with many callers needs tens of kilobytes. */
const MAX_CACHED_ROWS = 256;

export class OwnRequests {
  /** The row that was written last for each key, so that a commit need not read and decrypt it again. */
  private written = new BoundedMap<BucketRow>(MAX_CACHED_ROWS);

  /** @param spanMs the length of a time bucket. Requests in a bucket are summed and dated at its midpoint. */
  constructor(
    private readonly database: Database,
    private readonly sealed: RowSeal = unsealed,
    private readonly spanMs = HOUR_MS,
  ) {
    database.trackMemory(() => () => this.clearCache());
  }

  /** Removes failures of one caller, or of any callers if `caller` is undefined. `change` has a negative count. */
  removeFailures(key: string, change: OwnStatistics, atMs: number, caller?: string): void {
    this.update(key, atMs, (parts) => removeFailures(parts, change, caller));
  }

  /** Adds statistics by the keyed hash of their caller, in the transaction that accepts the requests. */
  addByCaller(key: string, byCaller: CallerParts, nowMs: number): void {
    this.update(key, nowMs, (parts) => byCaller.forEach((change, caller) => addToPart(parts, caller, change)));
  }

  /** Corrects the statistics of an earlier request, unless the node has deleted them in the meantime. */
  amend(key: string, change: OwnStatistics, receivedAtMs: number, caller: string | null = null): void {
    const sql = 'SELECT 1 FROM own_requests WHERE key = ? AND span_ms <= ? LIMIT 1';
    if (!this.database.get(sql, key, receivedAtMs)) return;
    this.update(key, receivedAtMs, (parts) =>
      addToPart(parts, caller ?? (parts.has(ANONYMOUS) || !parts.has(UNATTRIBUTED) ? ANONYMOUS : UNATTRIBUTED), change),
    );
  }

  /** Returns the statistics of the span of time that contains `atMs`. */
  statisticsAt(key: string, atMs: number): OwnStatistics {
    const row = this.findRow(key, atMs - (atMs % this.spanMs));
    return row ? sumParts(row.parts) : noOwnStatistics;
  }

  keys(): string[] {
    return this.database.all('SELECT DISTINCT key FROM own_requests').map(([key]) => key as string);
  }

  /** Lists the keys with requests in any time bucket that ends after `sinceMs`. */
  listKeysSince(sinceMs: number): string[] {
    const sql = 'SELECT DISTINCT key FROM own_requests WHERE span_ms > ?';
    return this.database.all(sql, sinceMs - this.spanMs).map(([key]) => key as string);
  }

  /** Returns the statistics of all callers together, with their full weight. */
  readBuckets(key: string): OwnBucket[] {
    return this.readSplitBuckets(key).map(({ timeMs, parts }) => ({ timeMs, statistics: sumParts(parts) }));
  }

  readSplitBuckets(key: string): SplitBucket[] {
    return this.database
      .all('SELECT id, span_ms, body FROM own_requests WHERE key = ? ORDER BY span_ms', key)
      .map(([id, fromMs, body]) => ({
        timeMs: (fromMs as number) + this.spanMs / 2,
        parts: this.read(id as number, body),
      }));
  }

  /** Renames statistics that predate the current aliases. New requests are renamed on arrival. */
  rename(renamed: (key: string) => string): void {
    // Read everything first, because one key's new name may be another key's old name.
    const moved = this.keys()
      .map((key) => ({ key, to: renamed(key), buckets: this.readSplitBuckets(key) }))
      .filter(({ key, to }) => to !== key);
    this.deleteKeys(moved.map(({ key }) => key));
    for (const { to, buckets } of moved)
      for (const { timeMs, parts } of buckets) this.addByCaller(to, parts, timeMs - this.spanMs / 2);
  }

  /** Stores the vector that this node contributes to a round's sums, in the transaction that claims the data. */
  putPart(roundKey: string, vector: Float64Array, nowMs: number): void {
    const at = [...vector.keys()].filter((i) => vector[i] !== 0);
    const part: Part = { length: vector.length, at, values: at.map((i) => vector[i]) };
    this.removePart(roundKey);
    const id = nextId(this.database, 'own_part');
    const body = this.sealed.seal(JSON.stringify(part), 'own_part', id);
    this.database.insert('own_part', { id, round_key: roundKey, body, at_ms: nowMs });
    this.database.run('DELETE FROM own_part WHERE id <= ?', id - MAX_PARTS);
  }

  /** Removes the part of a round that did not include this node's contribution. */
  removePart(roundKey: string): void {
    this.database.run('DELETE FROM own_part WHERE round_key = ?', roundKey);
  }

  readPart(roundKey: string): Float64Array | undefined {
    const row = this.database.get('SELECT id, body FROM own_part WHERE round_key = ?', roundKey);
    if (!row) return undefined;
    const { length, at, values } = JSON.parse(this.sealed.open(row[1], 'own_part', row[0] as number)) as Part;
    const vector = new Float64Array(length);
    at.forEach((index, i) => (vector[index] = values[i]));
    return vector;
  }

  deleteKeys(keys: readonly string[]): void {
    this.deleteWhere('key IN (SELECT value FROM json_each(?))', JSON.stringify(keys));
  }

  /** Deletes old statistics. @returns whether any were deleted */
  dropOlder(beforeMs: number): boolean {
    const deleted = this.deleteWhere('span_ms < ?', beforeMs);
    // Retain this node's part of a round for longer than its requests. Otherwise those requests would count twice: once
    // locally and once in the round.
    this.database.run('DELETE FROM own_part WHERE at_ms < ?', beforeMs - this.spanMs);
    return deleted > 0;
  }

  clear(): void {
    this.deleteWhere('TRUE');
    this.database.run('DELETE FROM own_part');
  }

  private update(key: string, atMs: number, change: (parts: CallerParts) => void): void {
    const spanMs = atMs - (atMs % this.spanMs);
    const cached = this.written.get(key);
    const row = cached?.spanMs === spanMs ? cached : this.findRow(key, spanMs);
    const { id, parts } = row ?? { id: nextId(this.database, 'own_requests'), parts: new Map<string, OwnStatistics>() };
    // The change must not stay in the cache if the write fails.
    this.written.delete(key);
    change(parts);
    const body = this.sealed.seal(JSON.stringify({ callers: [...parts] } satisfies StoredBucket), 'own_requests', id);
    if (row) this.database.run('UPDATE own_requests SET body = ? WHERE id = ?', body, id);
    else this.database.insert('own_requests', { id, key, span_ms: spanMs, body });
    this.written.set(key, { id, spanMs, parts });
  }

  private findRow(key: string, spanMs: number): BucketRow | undefined {
    const row = this.database.get('SELECT id, body FROM own_requests WHERE key = ? AND span_ms = ?', key, spanMs);
    return row && { id: row[0] as number, spanMs, parts: this.read(row[0] as number, row[1]) };
  }

  /** Every deletion must use this method, because of the cache. Returns the number of deleted rows. */
  private deleteWhere(condition: string, ...values: SqlValue[]): number {
    this.clearCache();
    return this.database.run(`DELETE FROM own_requests WHERE ${condition}`, ...values);
  }

  private clearCache(): void {
    this.written = new BoundedMap(MAX_CACHED_ROWS);
  }

  private read(id: number, body: SqlValue): CallerParts {
    const stored = JSON.parse(this.sealed.open(body, 'own_requests', id)) as StoredBucket;
    return new Map('callers' in stored ? stored.callers : [[UNATTRIBUTED, stored]]);
  }
}
