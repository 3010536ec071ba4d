/**
 * Limits the waiting observations to a uniform sample of all reports since the last round.
 *
 * Every report receives a secret random draw, and the store retains the rows with the lowest draws (a bottom-k sample:
 * Cohen and Kaplan, "Summarizing data using bottom-k sketches", PODC 2007). The lowest draws of such a sample are again
 * a uniform sample, and so are the lowest draws of two samples combined. A round can therefore select fewer rows than
 * the store holds, and an aborted round can return its rows. The selection never depends on a row's values.
 */
import { type RouterNodeStatus } from '@secagg/client';
import { type Database } from '@secagg/journal/sqlite';
import { CHUNK, type ObservationRow, type ObservationTable } from './observations';
import { type PeriodTable } from './periods';

/** Finding the highest draws reads the whole sample, so each eviction also frees this fraction of the capacity. */
const SPARE_FRACTION = 0.05;
const MAX_SPARE_ROWS = 10_000;
/**
 * With periods, a requester's rows displace each other only within this fraction of the shortest period. Otherwise, the
 * coordinator could stall the rounds until older rows had displaced those of the period that it then announces.
 */
const REQUESTER_STEPS = 4;

const countSpareRows = (capacity: number): number => Math.min(Math.floor(capacity * SPARE_FRACTION), MAX_SPARE_ROWS);

/** Returns how many of the lowest draws a store of this capacity holds, even immediately after an eviction. */
export const countRetainedRows = (capacity: number): number => capacity - countSpareRows(capacity);

export type Sampling = NonNullable<RouterNodeStatus['sampling']>;

export class Reservoir {
  /** The lowest draw that was evicted. A report with this draw or a higher one is not stored at all. */
  private threshold = Infinity;

  /** @param requestsPerRequester maximum number of requests of one requester in a round, if there is a limit */
  constructor(
    private readonly database: Database,
    private readonly observations: ObservationTable,
    private readonly catalogue: { readonly hasQuota: boolean },
    private readonly periods: Pick<PeriodTable, 'terms'>,
    private readonly requestsPerRequester: number | undefined,
  ) {
    // The index slows down every insert, and only the requester limit needs it.
    database.run(
      requestsPerRequester === undefined
        ? 'DROP INDEX IF EXISTS observation_by_requester'
        : `CREATE INDEX IF NOT EXISTS observation_by_requester ON observation (key, requester, draw)
           WHERE taken_by IS NULL AND requester IS NOT NULL`,
    );
  }

  admits(draw: number): boolean {
    return draw < this.threshold;
  }

  /** Admits every report again. Call this whenever anything other than {@link trim} changes the waiting rows. */
  reset(): void {
    this.threshold = Infinity;
  }

  /** Counts the waiting rows that a round can select. With periods or before the first round, that is all of them. */
  get size(): number {
    return this.catalogue.hasQuota ? this.observations.countListed() : this.observations.counts().waiting;
  }

  /** The number of reports since the last round that are not in the sample. */
  get omitted(): number {
    return this.database.get('SELECT omitted FROM state')?.[0] as number;
  }

  /** Adds to {@link omitted}, in the caller's transaction. */
  countOmitted(change: number): void {
    if (change !== 0) this.database.run('UPDATE state SET omitted = max(0, omitted + ?)', change);
  }

  /** Records how many requests the latest round could take, in the caller's transaction. */
  setRoundLimit(maxRequests: number): void {
    this.database.run('UPDATE state SET round_limit = ?', maxRequests);
  }

  /**
   * Estimates the sample that a round would take now.
   * @param maxRequests the node's own limit for a round
   */
  describe(maxRequests: number): Sampling {
    const { size, omitted } = this;
    const roundLimit = (this.database.get('SELECT round_limit FROM state')?.[0] as number | null) ?? Infinity;
    const [reported, sampled] = [size + omitted, Math.min(size, maxRequests, roundLimit)];
    return { reported, sampled, rate: reported === 0 ? 1 : sampled / reported };
  }

  /**
   * Evicts the rows with the highest draws if more than `capacity` rows wait. A large excess, which an aborted round or
   * a lowered limit can leave, is removed over several calls.
   *
   * @param size the current {@link size}, which the caller tracks because counting is slow for a large catalogue
   * @param added the rows of listed keys that were just stored
   * @param addedAtMs the arrival time of those rows
   * @returns the new size
   */
  trim(size: number, capacity: number, added: readonly ObservationRow[], addedAtMs: number): number {
    const overLimit = this.findOverRequesterLimit(added, addedAtMs);
    this.observations.evict(overLimit);
    const excess = size - overLimit.length - capacity;
    const spare = countSpareRows(capacity);
    const highest = excess > 0 ? this.findHighest(Math.min(excess, added.length + CHUNK) + spare) : [];
    this.observations.evict(highest.map(([id]) => id));
    this.threshold = highest.at(-1)?.[1] ?? this.threshold;
    this.countOmitted(overLimit.length + highest.length);
    return size - overLimit.length - highest.length;
  }

  /**
   * Returns the highest draw that a round may select, or undefined if there is no limit. A round must ignore the rows
   * that the next eviction would remove. Otherwise, the one request that triggers an eviction would remove many
   * requests from the round's sum, and the periods before and after an aborted round would have different weights.
   */
  findMaxDraw(capacity: number): number | undefined {
    const spare = this.size - countRetainedRows(capacity);
    return spare > 0 ? this.findHighest(1, spare)[0][1] : undefined;
  }

  private findHighest(count: number, offset = 0): [id: number, draw: number][] {
    return this.database.all(
      `SELECT id, draw FROM observation INDEXED BY observation_by_key
       WHERE taken_by IS NULL ${this.catalogue.hasQuota ? 'AND key IN (SELECT key FROM catalogue)' : ''}
       ORDER BY draw DESC LIMIT ? OFFSET ?`,
      count,
      offset,
    ) as unknown as [number, number][];
  }

  /** Finds rows that no round could select, so that one busy requester does not displace the others. */
  private findOverRequesterLimit(added: readonly ObservationRow[], addedAtMs: number): number[] {
    const limit = this.requestsPerRequester;
    if (limit === undefined) return [];
    const stepMs = Math.ceil((this.periods.terms?.minMs ?? 0) / REQUESTER_STEPS);
    const sinceMs = stepMs > 0 ? addedAtMs - (addedAtMs % stepMs) : null;
    const groups = new Map(added.map((row) => [`${row.requester} ${row.key}`, row]));
    return [...groups.values()].flatMap(({ key, requester }) =>
      requester === null
        ? []
        : this.database
            .all(
              `SELECT id FROM observation INDEXED BY observation_by_requester
               WHERE key = ?1 AND requester = ?2 AND taken_by IS NULL AND (?3 IS NULL OR received_at_ms >= ?3)
               ORDER BY draw LIMIT ?4 OFFSET ?5`,
              key,
              requester,
              sinceMs,
              added.length + CHUNK,
              limit,
            )
            .map(([id]) => id as number),
    );
  }
}
