/** Stores the boundaries of periods, and counts the requests that expire (docs/design/protocol.md, "Periods"). */
import { isDeepStrictEqual } from 'node:util';
import { type Database } from '@secagg/journal/sqlite';
import { type RoundFacts } from '@secagg/node-feature/pair-draw/ledger';
import { checkMark } from '@secagg/protocol/internal/core/router/mark';
import { type RoundConfig } from '@secagg/schema';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { splitKey } from '@secagg/schema/internal/signal/split-key';
import { isRoutineExpiry } from '../../../conditions/period-problems';

/** Signals are dated to this fraction of the shortest period, which limits the number of rows. */
export const PERIOD_STEPS = 60;

/** The part of the cluster's policy that the store needs before a round. */
export interface PeriodTerms {
  readonly minMs: number;
  readonly layout: SignedLayout;
  readonly tasks?: readonly string[] | undefined;
  /** When the node received these terms. The store retains its earlier value if they continue the period. */
  readonly tasksSinceMs?: number | undefined;
}

/**
 * Returns false if the tasks have changed or quotas were switched, because a period must not span such a change.
 *
 * Signed pairs always add the task `general`. Detecting it changes nothing if it is also the node's default task, so
 * an upgrade to signed pairs retains the period (docs/design/privacy-analysis.md, "Limits of periods").
 */
export function continuesPeriod(before: PeriodTerms, after: PeriodTerms): boolean {
  const implied = after.layout.pairs ? [GENERAL_TASK] : [];
  const listTasks = ({ tasks = [] }: PeriodTerms): Set<string> => new Set([...tasks, ...implied]);
  const hasQuota = ({ layout }: PeriodTerms): boolean => layout.pairs?.quota !== undefined;
  return hasQuota(before) === hasQuota(after) && isDeepStrictEqual(listTasks(before), listTasks(after));
}

/**
 * Returns whether the node may detect a pair's task, or undefined without terms. If announced catalogues decided
 * this, the coordinator could switch off the detection at all nodes but one.
 */
export const isSignedTask = (terms: Pick<PeriodTerms, 'tasks'> | undefined, key: string): boolean | undefined =>
  terms && (terms.tasks ?? []).includes(splitKey(key).task);

export interface StoreAge {
  readonly createdAtMs: number;
  /** True if an earlier release created the store, at an unknown time before `createdAtMs`. */
  readonly isOlder: boolean;
  /** When the signed tasks last changed or quotas were last switched, if that has ever happened. */
  readonly tasksSinceMs?: number | undefined;
}

const NONE_EXPIRED = {
  missed_period: 0,
  unlisted: 0,
  displaced: 0,
  retention: 0,
  abandoned: 0,
  unsampled: 0,
  late: 0,
  stale: 0,
};
export type ExpiredCounts = typeof NONE_EXPIRED;

export interface Expiry {
  readonly counts: ExpiredCounts;
  /** Ignores the reasons that are part of normal operation. */
  readonly lastAtMs: number | null;
}

/** The changes that take effect if the round of a claim is published or abandoned. */
export interface ClaimedPeriod {
  /** Absent in the claims of earlier releases. */
  readonly startMs?: number;
  /** The number of requests in the contribution. */
  readonly requests: number;
  readonly expired: Partial<ExpiredCounts>;
  readonly drawTerms: RoundFacts;
}

/** All methods that write run in the caller's transaction. */
export class PeriodTable {
  /** Undefined if the cluster has no periods. */
  terms: PeriodTerms | undefined;
  /** The requests that have expired since startup, except for routine reasons and those before the first period. */
  expiredSinceStart = 0;
  /** The part of `expiredSinceStart` that had unlisted pairs. */
  unlistedSinceStart = 0;

  constructor(
    private readonly database: Database,
    private readonly now: () => number = Date.now,
  ) {
    // A creation time in the future comes from a clock that has since been corrected.
    database.run('UPDATE period_state SET created_at_ms = ?1 WHERE created_at_ms IS NULL OR created_at_ms > ?1', now());
    const [terms] = database.get('SELECT terms FROM period_state') as [string | null];
    this.terms = terms === null ? undefined : (JSON.parse(terms) as PeriodTerms);
    database.trackMemory(() => {
      const { expiredSinceStart, unlistedSinceStart } = this;
      return () => Object.assign(this, { expiredSinceStart, unlistedSinceStart });
    });
  }

  get age(): StoreAge {
    return {
      createdAtMs: this.read('created_at_ms'),
      isOlder: this.read('is_older') === 1,
      tasksSinceMs: this.terms?.tasksSinceMs,
    };
  }

  /** The time of the latest round with a period that has claimed data. */
  get claimedMs(): number {
    return this.read('claimed_ms');
  }

  /** The time of the latest published round that included this node. */
  get publishedMs(): number {
    return this.read('published_ms');
  }

  setTerms(received: PeriodTerms | undefined): void {
    const terms = received && { ...received, tasksSinceMs: this.findTaskChange(received) };
    const sql = 'UPDATE period_state SET terms = ?1, has_switched = 0 WHERE terms IS NOT ?1 OR has_switched';
    this.database.run(sql, terms ? JSON.stringify(terms) : null);
    this.terms = terms;
  }

  /** Makes the next terms start a new period, even if they are the cluster's first. */
  recordSwitch(): void {
    this.database.run('UPDATE period_state SET has_switched = 1');
  }

  /** Returns the time of an arrival. A slow clock must not date new data before the start of the next period. */
  stamp(): number {
    return this.terms ? Math.max(this.now(), this.claimedMs) : this.now();
  }

  /** Returns true if a report ended more than one period before it arrived. Such a backlog would dominate a round. */
  isStale(endedAtMs: number | undefined, arrivedAtMs: number): boolean {
    return this.terms !== undefined && endedAtMs !== undefined && arrivedAtMs - endedAtMs > this.terms.minMs;
  }

  countStale(requests: number): void {
    this.countExpired({ stale: requests });
    this.expiredSinceStart += requests;
  }

  /** Throws `policy` if another claim holds data of the round's period, because the node would contribute too little. */
  checkUnclaimed(config: RoundConfig): void {
    const [claimedMs] = this.database.get('SELECT coalesce(max(round_time_ms), 0) FROM claim') as [number];
    checkMark(config, claimedMs, 'another round still holds part of its data');
  }

  /** Completes the claim that was just recorded for a round. */
  claim(roundKey: string, { round_time_ms: timeMs, start_ms: startMs }: RoundConfig, period: ClaimedPeriod): void {
    const body = startMs === undefined ? null : JSON.stringify({ ...period, startMs });
    this.database.run('UPDATE claim SET round_time_ms = ?, period = ? WHERE round_key = ?', timeMs, body, roundKey);
    if (startMs !== undefined) this.database.run('UPDATE period_state SET claimed_ms = max(claimed_ms, ?)', timeMs);
  }

  /** Replaces what a claim with a period will expire. */
  setExpired(roundKey: string, expired: Partial<ExpiredCounts>): void {
    const sql = "UPDATE claim SET period = json_set(period, '$.expired', json(?)) WHERE round_key = ?";
    this.database.run(sql, JSON.stringify(expired), roundKey);
  }

  /**
   * Records that retention has deleted rows of a claim. The round's outcome decides how they count.
   * @returns false if the round has no period
   */
  deferExpiry(roundKey: string, rows: number): boolean {
    const sql = `UPDATE claim SET period = json_set(period, '$.deleted', coalesce(period ->> 'deleted', 0) + ?)
                 WHERE round_key = ? AND period IS NOT NULL`;
    if (this.database.run(sql, rows, roundKey) > 0) return true;
    this.database.run('UPDATE claim SET deleted = deleted + ? WHERE round_key = ?', rows, roundKey);
    return false;
  }

  /** Counts the rows that an unused claim cannot return, because retention has deleted them. */
  settleUnused(roundKey: string): void {
    const sql = "SELECT total(period ->> 'deleted') FROM claim WHERE round_key = ?";
    const [retention] = this.database.get(sql, roundKey) as [number];
    this.countExpired({ retention });
    this.expiredSinceStart += retention;
  }

  /** Counts what a consumed claim has expired. @returns the terms for drawing comparisons, if they change now */
  settle(roundKey: string, isPublished: boolean): RoundFacts | undefined {
    const row = this.database.get('SELECT round_time_ms, omitted, period FROM claim WHERE round_key = ?', roundKey);
    const [timeMs, omitted, body] = (row ?? [0, 0, null]) as [number, number, string | null];
    const isFirstPeriod = this.publishedMs === 0;
    // The coordinator may have shown an abandoned round to this node alone.
    const isLatest =
      isPublished && this.database.run('UPDATE period_state SET published_ms = ?1 WHERE published_ms < ?1', timeMs) > 0;
    if (body === null) return undefined;
    const period = JSON.parse(body) as ClaimedPeriod;
    const unsampled = omitted + (period.expired.unsampled ?? 0);
    const expired = { ...period.expired, unsampled, abandoned: isPublished ? 0 : period.requests };
    this.countExpired(expired);
    // A new node receives requests before its first period starts, which must not raise an alert.
    const lost = isFirstPeriod ? { ...expired, missed_period: 0 } : expired;
    for (const [reason, requests] of Object.entries(lost))
      if (!isRoutineExpiry(reason)) this.expiredSinceStart += requests;
    this.unlistedSinceStart += period.expired.unlisted ?? 0;
    return isLatest ? period.drawTerms : undefined;
  }

  countExpired(expired: Partial<ExpiredCounts>): void {
    const onConflict =
      'ON CONFLICT (reason) DO UPDATE SET requests = requests + excluded.requests, at_ms = excluded.at_ms';
    for (const [reason, requests] of Object.entries(expired))
      if (requests > 0) this.database.insert('expired_count', { reason, requests, at_ms: this.now() }, onConflict);
  }

  describeExpiry(): Expiry {
    const counts: ExpiredCounts = { ...NONE_EXPIRED };
    let lastAtMs: number | null = null;
    for (const [reason, requests, atMs] of this.database.all('SELECT reason, requests, at_ms FROM expired_count')) {
      counts[reason as keyof ExpiredCounts] = requests as number;
      if (!isRoutineExpiry(reason as string)) lastAtMs = Math.max(lastAtMs ?? 0, atMs as number);
    }
    return { counts, lastAtMs };
  }

  /** A cluster's first terms are no change, so that its first period can start at its last round. */
  private findTaskChange(received: PeriodTerms): number | undefined {
    const isChange = this.read('has_switched') === 1 || (this.terms && !continuesPeriod(this.terms, received));
    const tasksSinceMs = (isChange ? received : this.terms)?.tasksSinceMs;
    return tasksSinceMs && Math.min(tasksSinceMs, this.now());
  }

  private read(column: 'created_at_ms' | 'is_older' | 'claimed_ms' | 'published_ms' | 'has_switched'): number {
    return this.database.get(`SELECT ${column} FROM period_state`)?.[0] as number;
  }
}
