/** Stores the boundaries of periods, and counts the requests that expire (docs/design/protocol.md, "Periods"). */
import { type Database } from '@secagg/journal/sqlite';
import { type RoundFacts } from '@secagg/node-feature/pair-draw/ledger';
import { checkMark } from '@secagg/protocol/internal';
import { type RoundConfig } from '@secagg/schema';
import { type SignedLayout } from '@secagg/schema/internal';

/** Signals are dated to this fraction of the shortest period, which limits the number of rows. */
export const PERIOD_STEPS = 60;

/** The part of the cluster's policy that the store needs before a round. */
export interface PeriodTerms {
  readonly minMs: number;
  readonly layout: SignedLayout;
  readonly tasks?: readonly string[] | undefined;
}

/**
 * Returns whether the node may detect a pair's task, or undefined without periods. If announced catalogues decided
 * this, the coordinator could switch off the detection at all nodes but one.
 */
export const isSignedTask = (terms: PeriodTerms | undefined, key: string): boolean | undefined =>
  terms && (terms.tasks ?? []).includes(key.slice(key.lastIndexOf(':') + 1));

export interface StoreAge {
  readonly createdAtMs: number;
  /** True if an earlier release created the store, at an unknown time before `createdAtMs`. */
  readonly isOlder: boolean;
}

export type ExpiredCounts = Record<'missed_period' | 'unlisted' | 'displaced' | 'retention', number>;

export interface Expiry {
  readonly counts: ExpiredCounts;
  readonly lastAtMs: number | null;
}

/** The changes that take effect if the round of a claim is published. */
interface ClaimedPeriod {
  readonly expired: Partial<ExpiredCounts>;
  readonly drawTerms: RoundFacts;
}

/** All methods that write run in the caller's transaction. */
export class PeriodTable {
  /** Undefined if the cluster has no periods. */
  terms: PeriodTerms | undefined;
  /** The requests that publications have expired since startup. */
  expiredSinceStart = 0;

  constructor(
    private readonly database: Database,
    private readonly now: () => number = Date.now,
  ) {
    // A creation time in the future comes from a clock that has since been corrected.
    database.run('UPDATE period_state SET created_at_ms = ?1 WHERE created_at_ms IS NULL OR created_at_ms > ?1', now());
    const [terms] = database.get('SELECT terms FROM period_state') as [string | null];
    this.terms = terms === null ? undefined : (JSON.parse(terms) as PeriodTerms);
  }

  get age(): StoreAge {
    return { createdAtMs: this.read('created_at_ms'), isOlder: this.read('is_older') === 1 };
  }

  /** The time of the latest round with a period that has claimed data. */
  get claimedMs(): number {
    return this.read('claimed_ms');
  }

  /** The time of the latest round that has consumed its claim. */
  get publishedMs(): number {
    return this.read('published_ms');
  }

  setTerms(terms: PeriodTerms | undefined): void {
    this.database.run('UPDATE period_state SET terms = ?1 WHERE terms IS NOT ?1', terms ? JSON.stringify(terms) : null);
    this.terms = terms;
  }

  /** Returns the time of an arrival. A slow clock must not date new data before the start of the next period. */
  stamp(): number {
    return this.terms ? Math.max(this.now(), this.claimedMs) : this.now();
  }

  /** Throws `policy` if another claim holds data of the round's period, because the node would contribute too little. */
  checkUnclaimed(config: RoundConfig): void {
    const [claimedMs] = this.database.get('SELECT coalesce(max(round_time_ms), 0) FROM claim') as [number];
    checkMark(config, claimedMs, 'another round still holds part of its data');
  }

  /** Completes the claim that was just recorded for a round. */
  claim(roundKey: string, { round_time_ms: timeMs, start_ms: startMs }: RoundConfig, period: ClaimedPeriod): void {
    const body = startMs === undefined ? null : JSON.stringify(period);
    this.database.run('UPDATE claim SET round_time_ms = ?, period = ? WHERE round_key = ?', timeMs, body, roundKey);
    if (startMs !== undefined) this.database.run('UPDATE period_state SET claimed_ms = max(claimed_ms, ?)', timeMs);
  }

  /** Counts what a published claim has expired. @returns the terms for drawing comparisons, if they change now */
  settle(roundKey: string): RoundFacts | undefined {
    const row = this.database.get('SELECT round_time_ms, period FROM claim WHERE round_key = ?', roundKey);
    const [timeMs, body] = (row ?? [0, null]) as [number, string | null];
    const isLatest = this.database.run('UPDATE period_state SET published_ms = ?1 WHERE published_ms < ?1', timeMs) > 0;
    if (body === null) return undefined;
    const { expired, drawTerms } = JSON.parse(body) as ClaimedPeriod;
    this.countExpired(expired);
    for (const requests of Object.values(expired)) this.expiredSinceStart += requests;
    return isLatest ? drawTerms : undefined;
  }

  countExpired(expired: Partial<ExpiredCounts>): void {
    const onConflict =
      'ON CONFLICT (reason) DO UPDATE SET requests = requests + excluded.requests, at_ms = excluded.at_ms';
    for (const [reason, requests] of Object.entries(expired))
      if (requests > 0) this.database.insert('expired_count', { reason, requests, at_ms: this.now() }, onConflict);
  }

  describeExpiry(): Expiry {
    const counts: ExpiredCounts = { missed_period: 0, unlisted: 0, displaced: 0, retention: 0 };
    for (const [reason, requests] of this.database.all('SELECT reason, requests FROM expired_count'))
      counts[reason as keyof ExpiredCounts] = requests as number;
    return { counts, lastAtMs: this.database.get('SELECT max(at_ms) FROM expired_count')?.[0] as number | null };
  }

  private read(column: 'created_at_ms' | 'is_older' | 'claimed_ms' | 'published_ms'): number {
    return this.database.get(`SELECT ${column} FROM period_state`)?.[0] as number;
  }
}
