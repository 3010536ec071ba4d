/** Removes requests from the sample, and counts those that it had no space for. All writes join the caller's transaction. */
import { type Database } from '@secagg/journal/sqlite';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { type AccountTable } from '../claims/account-table';
import { type ArrivalCount, type ObservationTable } from '../rows/observations';
import { type PairBuckets } from './pair-buckets';
import { type PeriodTable } from '../claims/periods';

interface Tables {
  readonly observations: ObservationTable;
  readonly buckets: Pick<PairBuckets, 'isUnlisted'>;
  readonly periods: Pick<PeriodTable, 'terms' | 'countExpired'>;
  readonly account: Pick<AccountTable, 'count' | 'countOmitted' | 'settleOmitted' | 'stepMs'>;
}

/** Why rows leave the sample: the store is full, they match another pair than before, or the period has restarted. */
type Reason = 'unsampled' | 'unlisted' | 'period_restarted';

export class Discards {
  /** The number of reports outside the signed pairs that the store has discarded since startup. */
  unlistedSinceStart = 0;

  constructor(
    private readonly database: Database,
    private readonly tables: Tables,
  ) {
    database.trackMemory(() => {
      const { unlistedSinceStart } = this;
      return () => Object.assign(this, { unlistedSinceStart });
    });
  }

  /** The number of reports since the last round that are not in the sample. */
  get omitted(): number {
    return this.database.get('SELECT omitted FROM state')?.[0] as number;
  }

  addOmitted(change: number): void {
    if (change !== 0) this.database.run('UPDATE state SET omitted = max(0, omitted + ?)', change);
  }

  /** Stops counting the reports before this time as omitted, because the rows that were sampled with them are gone. */
  settleOmitted(beforeMs: number): void {
    const { account, periods } = this.tables;
    const unsampled = account.settleOmitted(beforeMs);
    this.addOmitted(-unsampled);
    if (periods.terms) periods.countExpired({ unsampled });
  }

  /** Counts the reports that were never stored, given their keys. */
  countRejected(keys: readonly string[], nowMs: number): void {
    this.count(
      keys.map((key) => [key, nowMs, 1]),
      'unsampled',
    );
  }

  /**
   * Removes and counts those of the rows that still exist, and returns their number.
   * @param claim the key of the round that has claimed the rows but not assigned them yet, or null if they wait
   */
  evict(ids: readonly number[], reason: Reason = 'unsampled', claim: string | null = null): number {
    if (ids.length === 0) return 0;
    const { observations, account } = this.tables;
    const arrivals = observations.countArrivals(ids, account.stepMs);
    observations.evict(ids, reason);
    this.count(arrivals, reason, claim);
    return arrivals.reduce((sum, [, , rows]) => sum + rows, 0);
  }

  /** The account dates each request by its arrival, because a stalled store evicts the rows of several periods. */
  private count(arrivals: readonly ArrivalCount[], reason: Reason, claim: string | null = null): void {
    const { buckets, periods, account } = this.tables;
    const byTime = new Map<number, Record<Reason, number>>();
    for (const [key, atMs, rows] of arrivals) {
      // The account has already counted a comparison's request as `compared`.
      if (isWatchKey(key)) continue;
      const counts = byTime.get(atMs) ?? { unsampled: 0, unlisted: 0, period_restarted: 0 };
      counts[buckets.isUnlisted(key) ? 'unlisted' : reason] += rows;
      byTime.set(atMs, counts);
    }
    for (const [atMs, { unsampled, ...outcomes }] of byTime) {
      if (claim === null) this.addOmitted(unsampled);
      else this.database.run('UPDATE claim SET omitted = omitted + ? WHERE round_key = ?', unsampled, claim);
      account.countOmitted(unsampled, atMs, claim);
      account.count(outcomes, atMs, claim);
      this.unlistedSinceStart += outcomes.unlisted;
      if (periods.terms)
        periods.countExpired({ unlisted: outcomes.unlisted, missed_period: outcomes.period_restarted });
    }
  }
}
