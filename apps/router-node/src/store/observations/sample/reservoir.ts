/**
 * Limits the waiting observations to a uniform sample of all reports since the last round, if the policy has no quota.
 *
 * Every report receives a secret random draw, and the store retains the rows with the lowest draws (a bottom-k sample:
 * Cohen and Kaplan, "Summarizing data using bottom-k sketches", PODC 2007). The lowest draws of such a sample are again
 * a uniform sample, and so are the lowest draws of two samples combined. A round can therefore select fewer rows than
 * the store holds, and an aborted round can return its rows. The selection never depends on a row's values.
 *
 * If the policy signs pairs, each bucket is such a sample, and a full store evicts from the largest bucket.
 *
 * Retaining the oldest rows instead would build a backlog, and the latest would describe only a few minutes. Scaling
 * all rows down would let each request change every other request's weight.
 */
import { type Database } from '@secagg/journal/sqlite';
import { type DrawnRow } from '@secagg/schema/internal/layout/select-rows';
import { type Discards } from './discards';
import { CHUNK, type ObservationTable, type StoredRow } from '../rows/observations';
import { type PairBuckets } from './pair-buckets';
import { type PeriodTable } from '../claims/periods';
import { countRetainedRows, countRoundRows, type SampleLimits } from './sample-limits';
import { type Sampler, type StoredBatch } from './sampler';

/**
 * With periods, a requester's rows displace each other only within this fraction of the shortest period. Otherwise, the
 * coordinator could stall the rounds until older rows had displaced those of the period that it then announces.
 */
const REQUESTER_STEPS = 4;

interface Tables {
  readonly observations: ObservationTable;
  readonly buckets: PairBuckets;
  readonly periods: Pick<PeriodTable, 'terms' | 'deferExpiry'>;
  readonly discards: Discards;
}

/** The index slows down every insert, and only a reservoir with a limit per requester needs it. */
export function indexRequesters(database: Database, isNeeded: boolean): void {
  database.run(
    isNeeded
      ? `CREATE INDEX IF NOT EXISTS observation_by_requester ON observation (key, requester, served_key, draw)
         WHERE taken_by IS NULL AND requester IS NOT NULL`
      : 'DROP INDEX IF EXISTS observation_by_requester',
  );
}

const listIds = (rows: readonly { readonly id: number }[]): number[] => rows.map(({ id }) => id);

export class Reservoir implements Sampler {
  readonly quota = undefined;
  /** The number of the lowest draws that the store holds, even immediately after an eviction. */
  readonly retainedRows: number;
  readonly nodeLimit: number;
  /** The lowest draw that each bucket has evicted. A report with this draw or a higher one is not stored at all. */
  private readonly thresholds = new Map<string, number>();
  /** The rows that the eviction in progress has yet to remove, in ascending order of ids. */
  private evicting: DrawnRow[] = [];

  /** @param requestsPerRequester maximum number of requests of one requester in a round, if there is a limit */
  constructor(
    private readonly database: Database,
    private readonly tables: Tables,
    private readonly limits: SampleLimits,
    private readonly requestsPerRequester: number | undefined,
  ) {
    this.retainedRows = countRetainedRows(limits);
    this.nodeLimit = countRoundRows(limits);
  }

  /** Each signed pair is a bucket. Until the policy signs pairs, all rows share one bucket without a limit. */
  get bucketLimit(): number {
    return this.tables.buckets.signed?.max_requests ?? Infinity;
  }

  get isFull(): boolean {
    return this.tables.buckets.signed !== undefined && this.countSpareRows() >= 0;
  }

  admits(key: string, draw: number): boolean {
    return draw < (this.thresholds.get(this.tables.buckets.getBucket(key)) ?? Infinity);
  }

  /**
   * Evicts the rows with the highest draws if more than `maxObservations` rows wait. A large eviction continues over
   * several calls, so that it never delays a round. Rounds ignore its remaining rows.
   */
  addBatch({ rows, nowMs }: StoredBatch, size: number): number {
    const { maxObservations } = this.limits;
    const step = rows.length + CHUNK;
    let evicted = this.tables.discards.evict(this.findOverRequesterLimit(rows, nowMs)) + this.continueEviction(step);
    const excess = size - evicted - maxObservations;
    if (excess > 0 && this.evicting.length === 0) {
      this.beginEviction(Math.min(excess, step) + maxObservations - this.retainedRows);
      evicted += this.continueEviction(step);
    }
    return evicted;
  }

  reviewReturnedRows(): void {
    // The rows have no places that could belong to another pair.
  }

  evictSpareRows(): void {
    this.tables.discards.evict(listIds(this.findExcess(this.countSpareRows())));
    this.reset();
  }

  /** Spare rows would otherwise replace the expired ones, unless one request had triggered their eviction. */
  release(beforeMs: number): void {
    const { observations } = this.tables;
    const hasOldClaims = observations.hasOlderThan(beforeMs, true);
    if (hasOldClaims) this.deleteSpareClaimedRows();
    if (hasOldClaims || observations.hasOlderThan(beforeMs, false)) this.evictSpareRows();
  }

  reviewPairs(): void {
    // A row simply counts under the pair that it matches now.
  }

  reset(): void {
    this.thresholds.clear();
    this.evicting = [];
  }

  saveState(): () => void {
    return () => this.reset();
  }

  /** The result is negative if the store has space. */
  private countSpareRows(): number {
    return this.tables.observations.counts().waiting - this.retainedRows;
  }

  /** An abort returns a claim's rows. If it does, the account counts the deleted ones as expired. */
  private deleteSpareClaimedRows(): void {
    const { observations, buckets, periods } = this.tables;
    for (const [roundKey] of this.database.all('SELECT round_key FROM claim') as [string][]) {
      const sql = `SELECT json_group_array(json_object('id', id, 'key', coalesce(served_key, key), 'draw', draw))
                   FROM observation WHERE taken_by = ?`;
      const rows = JSON.parse(this.database.get(sql, roundKey)?.[0] as string) as DrawnRow[];
      const { spare } = buckets.divide(rows, this.retainedRows);
      observations.delete(listIds(spare));
      periods.deferExpiry(roundKey, spare.length);
    }
  }

  private beginEviction(count: number): void {
    this.evicting = [...this.findExcess(count)].sort((a, b) => a.id - b.id);
    for (const { key, draw } of this.evicting)
      if (this.admits(key, draw)) this.thresholds.set(this.tables.buckets.getBucket(key), draw);
  }

  /** Returns the number of evicted rows. A later report may have withdrawn some rows since the eviction began. */
  private continueEviction(limit: number): number {
    const { observations, discards } = this.tables;
    return discards.evict(listIds(observations.waiting.listByIds(listIds(this.evicting.splice(0, limit)))));
  }

  /** Finds the rows that give way first. */
  private findExcess(count: number): readonly DrawnRow[] {
    const { observations, buckets } = this.tables;
    if (count <= 0) return [];
    if (!buckets.signed) return this.findHighest(count);
    const rows = observations.waiting.listDraws();
    return buckets.divide(rows, rows.length - count).spare;
  }

  private findHighest(count: number): DrawnRow[] {
    return this.database.rows<DrawnRow>(
      'SELECT id, key, draw FROM observation INDEXED BY observation_waiting WHERE taken_by IS NULL ORDER BY draw DESC LIMIT ?',
      count,
    );
  }

  /** Finds rows that no round could select, so that one busy requester does not displace the others. */
  private findOverRequesterLimit(added: readonly StoredRow[], addedAtMs: number): number[] {
    const limit = this.requestsPerRequester;
    if (limit === undefined) return [];
    const stepMs = Math.ceil((this.tables.periods.terms?.minMs ?? 0) / REQUESTER_STEPS);
    const sinceMs = stepMs > 0 ? addedAtMs - (addedAtMs % stepMs) : null;
    // Rows may displace each other only within a pair, and one label can have several models behind it.
    const groups = new Map(added.map((row) => [`${row.requester} ${row.key}\n${row.servedKey ?? ''}`, row]));
    return [...groups.values()].flatMap(({ key, servedKey, requester }) =>
      requester === null
        ? []
        : this.database
            .all(
              `SELECT id FROM observation INDEXED BY observation_by_requester
               WHERE key = ?1 AND requester = ?2 AND served_key IS ?6 AND taken_by IS NULL
                 AND (?3 IS NULL OR received_at_ms >= ?3)
               ORDER BY draw LIMIT ?4 OFFSET ?5`,
              key,
              requester,
              sinceMs,
              added.length + CHUNK,
              limit,
              servedKey,
            )
            .map(([id]) => id as number),
    );
  }
}
