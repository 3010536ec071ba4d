/**
 * Tracks where each request that was accepted since startup is now: in the store, or under a final outcome. A request
 * enters the tally once and then only moves, so the parts always add up. The tally exists only in memory, and ignores
 * the rows of earlier runs. Like the account, it may be used only for the status.
 */
import { type Database } from '@secagg/journal/sqlite';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type Outcome } from '../claims/outcomes';
import { type PairBuckets } from '../sample/pair-buckets';

/** `other` is the outcome of a row that was withdrawn, because a later report described the same call. */
export type ReportOutcome = Outcome | 'other';

/** The stored rows with listed names that arrived in one period, including those from before the startup. */
export interface PeriodRows {
  readonly rows: number;
  /** At most this many rows have `outcome`. The others are `unsampled`. */
  readonly limit: number;
  readonly outcome: Outcome;
}

interface RowNames {
  readonly key: string;
  readonly servedKey: string | null;
}

/** `claim` is the key of the round to which the row is assigned. */
export type DeletedRow = readonly [id: number, key: string, servedKey: string | null, claim: string | null];

interface ListedNames {
  isListed(key: string): boolean;
}

/** A request outside the signed pairs could not have entered a round, so it is `unlisted` instead of any of these. */
const LISTED_OUTCOMES: readonly ReportOutcome[] = ['unsampled', 'period_restarted'];

/** A method that changes the tally must run in the transaction that changes the rows. */
export class ReportTally {
  /** Decides which rows are listed. The account sets it, because without signed pairs the catalogue decides. */
  names: ListedNames = { isListed: (key) => !this.buckets.isUnlisted(key) };
  /** The id of the first row since startup, or Infinity if there is none yet. */
  private firstId = Infinity;
  private readonly finished = new Map<ReportOutcome, number>();
  private readonly storedByKey = new Map<string, number>();
  private readonly storedByServedKey = new Map<string, number>();
  /** The listed rows that were deleted while a round claimed them, by its key. They await the end of that claim. */
  private readonly deletedByClaim = new Map<string, number>();
  /** The periods of the claims whose outcome is known, and whose rows are being deleted. */
  private readonly settling = new Map<string, readonly PeriodRows[]>();
  /** Has the value 1 for the id of each new row whose request is not a stored request of this tally. */
  private readonly ignoredIds = new Map<number, number>();
  /**
   * The value that each changed entry had before the current transaction, by map. Copying the maps instead would slow
   * every commit, and logging every change would need memory for each row that a new policy discards.
   */
  private readonly originals = new Map<Map<unknown, unknown>, Map<unknown, unknown>>();

  constructor(
    database: Pick<Database, 'trackMemory'>,
    private readonly buckets: Pick<PairBuckets, 'isUnlisted' | 'signed'>,
  ) {
    database.trackMemory(() => {
      const { firstId } = this;
      this.originals.clear();
      return () => {
        this.firstId = firstId;
        for (const [map, entries] of this.originals) for (const [key, value] of entries) assign(map, key, value);
      };
    });
  }

  get hasStoredAny(): boolean {
    return this.firstId !== Infinity;
  }

  /** Counts a new request that receives no row. */
  addDiscarded(outcome: ReportOutcome, servedKey: string): void {
    this.add(this.finished, this.isUnlisted(outcome, servedKey) ? 'unlisted' : outcome, 1);
  }

  /** Counts a new request that receives the row with this id. */
  addStored(id: number, { key, servedKey }: RowNames): void {
    if (!this.hasStoredAny) this.firstId = id;
    this.changeStored(key, servedKey, 1);
  }

  /** Moves the requests of these rows out of the store. The rows that a claim holds receive its outcome instead. */
  recordDeletion(rows: readonly DeletedRow[], outcome: ReportOutcome): void {
    for (const [id, key, servedKey, claim] of rows) {
      const isCounted = this.isStored(id) && !isWatchKey(key);
      if (this.ignoredIds.has(id)) this.set(this.ignoredIds, id, undefined);
      if (!isCounted) continue;
      this.changeStored(key, servedKey, -1);
      const name = this.buckets.signed ? (servedKey ?? key) : key;
      // Like the account, a round and retention also consult the catalogue, whereas an eviction does not.
      if ((claim !== null || outcome === 'expired') && !this.names.isListed(name))
        this.add(this.finished, 'unlisted', 1);
      else if (claim === null) this.addDiscarded(outcome, name);
      else this.add(this.deletedByClaim, claim, 1);
    }
  }

  /** Returns true if the row with this id, provided that it exists, belongs to a stored request of this tally. */
  isStored(id: number): boolean {
    return id >= this.firstId && !this.ignoredIds.has(id);
  }

  /** Moves a request back into the store, after the deletion of its previous row has given it this outcome. */
  restore(id: number, row: RowNames, outcome: ReportOutcome): void {
    this.add(this.finished, outcome, -1);
    this.addStored(id, row);
  }

  /** Ignores a new row whose request already has a final outcome, or arrived before the startup. */
  ignore(id: number): void {
    this.add(this.ignoredIds, id, 1);
  }

  countDeleted(roundKey: string): number {
    return this.deletedByClaim.get(roundKey) ?? 0;
  }

  /** @param periods the claim's rows with their final outcomes, latest first */
  beginSettlement(roundKey: string, periods: readonly PeriodRows[]): void {
    this.set(this.settling, roundKey, periods);
  }

  /** Call this when the claim has no rows left. */
  finishSettlement(roundKey: string): void {
    const outcomes = divideRows(this.countDeleted(roundKey), this.settling.get(roundKey) ?? []);
    for (const [outcome, requests] of outcomes) this.add(this.finished, outcome, requests);
    this.set(this.deletedByClaim, roundKey, undefined);
    this.set(this.settling, roundKey, undefined);
  }

  /**
   * Returns the number of requests with each outcome. An outcome can occur more than once.
   * @param periods the rows that wait or belong to an undecided round, latest first
   */
  describe(periods: readonly PeriodRows[]): [ReportOutcome, number][] {
    const stored = { listed: 0, unlisted: 0 };
    for (const [key, rows] of this.buckets.signed ? this.storedByServedKey : this.storedByKey)
      stored[this.names.isListed(key) ? 'listed' : 'unlisted'] += rows;
    for (const rows of this.deletedByClaim.values()) stored.listed += rows;
    const allPeriods = [...periods, ...[...this.settling.values()].flat()];
    return [...this.finished, ['unlisted', stored.unlisted], ...divideRows(stored.listed, allPeriods)];
  }

  private isUnlisted(outcome: ReportOutcome, servedKey: string): boolean {
    return LISTED_OUTCOMES.includes(outcome) && this.buckets.isUnlisted(servedKey);
  }

  private changeStored(key: string, servedKey: string | null, change: number): void {
    this.add(this.storedByKey, key, change);
    this.add(this.storedByServedKey, servedKey ?? key, change);
  }

  /** Deletes an entry that becomes zero, so that the memory is bounded by the stored rows. */
  private add<Key>(counts: Map<Key, number>, key: Key, change: number): void {
    this.set(counts, key, (counts.get(key) ?? 0) + change || undefined);
  }

  private set<Key, Value>(map: Map<Key, Value>, key: Key, value: Value | undefined): void {
    let originals = this.originals.get(map);
    if (!originals) this.originals.set(map, (originals = new Map()));
    if (!originals.has(key)) originals.set(key, map.get(key));
    assign(map, key, value);
  }
}

function assign<Key, Value>(map: Map<Key, Value>, key: Key, value: Value | undefined): void {
  if (value === undefined) map.delete(key);
  else map.set(key, value);
}

/**
 * Divides the listed rows since startup among the outcomes of their periods. Any rows of earlier runs are older, so the
 * latest periods fill first. The node does not record which rows a round has selected, so in the period that contains
 * the startup, the rows since startup count up to the limit. A row that no period contains appears as `other`.
 */
function divideRows(rows: number, periods: readonly PeriodRows[]): [ReportOutcome, number][] {
  const outcomes: [ReportOutcome, number][] = [];
  let remaining = rows;
  for (const period of periods) {
    const sinceStartup = Math.min(remaining, period.rows);
    const withinLimit = Math.min(sinceStartup, period.limit);
    outcomes.push([period.outcome, withinLimit], ['unsampled', sinceStartup - withinLimit]);
    remaining -= sinceStartup;
  }
  return [...outcomes, ['other', remaining]];
}
