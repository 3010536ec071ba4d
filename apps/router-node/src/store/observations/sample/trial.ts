/**
 * Admits the reports of trial requests, and counts the requests that were eligible for the trial.
 *
 * A trial row is an observation whose draw is `MIN_TRIAL_DRAW` plus its coin. That is lower than the draw of every
 * ordinary row, so such rows never displace it.
 */
import { type Database } from '@secagg/journal/sqlite';
import { ID_LIFETIME_MS } from '@secagg/node-feature/core-types';
import { MIN_TRIAL_DRAW } from './draws';
import { type PeriodTable } from '../claims/periods';
import { type RankingIds } from './ranking-ids';

const ROWS_PER_STEP = 5000;

export interface TrialCounts {
  /** The eligible requests that no published round has covered, whether or not they were drawn. */
  readonly eligible: number;
  /** The trial requests that were reported since the node last prepared a round. */
  readonly drawn: number;
}

export class TrialTable {
  /** All eligible requests so far. Ranking must not wait for the disk, so the next commit stores the number. */
  private eligible: number;

  constructor(
    private readonly database: Database,
    private readonly periods: Pick<PeriodTable, 'terms' | 'countExpired'>,
    private readonly ids: RankingIds | undefined,
  ) {
    this.eligible = database.get('SELECT eligible FROM state')?.[0] as number;
  }

  addEligible(): void {
    this.eligible += 1;
  }

  /** Stores the number of eligible requests, in the caller's transaction. */
  save(): void {
    this.database.run('UPDATE state SET eligible = ?1 WHERE eligible <> ?1', this.eligible);
  }

  /**
   * Uses up the ranking id of a report, in the caller's transaction.
   * @returns the draw of the row, or undefined if the id is not an unused trial id for the model, or its period
   * is closed
   */
  admit(id: string, model: string, nowMs: number): number | undefined {
    const ticket = this.ids?.read(id, model);
    if (ticket?.coin === undefined) return undefined;
    const { nonce, coin, rankedAtMs } = ticket;
    const closedAtMs = this.database.get('SELECT trial_closed_at_ms FROM state')?.[0] as number;
    const isLate = rankedAtMs <= Math.max(closedAtMs, nowMs - ID_LIFETIME_MS);
    if (isLate && !this.periods.terms) return undefined;
    const isFirst = this.database.run('INSERT OR IGNORE INTO trial_ticket VALUES (?, ?)', nonce, rankedAtMs) > 0;
    if (isFirst && isLate) this.periods.countExpired({ late: 1 });
    return isFirst && !isLate ? MIN_TRIAL_DRAW + coin : undefined;
  }

  /**
   * Rejects all later reports of the requests that were ranked until now. The time of a ranking therefore decides its
   * round, and a round contains only requests that {@link countEligible} has counted.
   */
  close(nowMs: number): void {
    this.database.run('UPDATE state SET trial_closed_at_ms = ?', nowMs);
  }

  /** Assigns the eligible requests that have no round yet to a claim, in the claim's transaction. */
  claim(roundKey: string, nowMs: number): void {
    this.save();
    this.close(nowMs);
    const sql = 'UPDATE claim SET eligible = ? - (SELECT sum(eligible) FROM claim) WHERE round_key = ?';
    this.database.run(sql, this.countEligible(), roundKey);
  }

  /** Stops counting the eligible requests of a claim whose rows were published and deleted. */
  settle(roundKey: string): void {
    const claimed = this.database.get('SELECT eligible FROM claim WHERE round_key = ?', roundKey)?.[0] ?? 0;
    this.database.run('UPDATE state SET eligible_settled = eligible_settled + ?', claimed);
  }

  /** Includes the requests of open claims, because an aborted round returns its rows. */
  countEligible(): number {
    return this.eligible - (this.database.get('SELECT eligible_settled FROM state')?.[0] as number);
  }

  describe(): TrialCounts {
    const sql = 'SELECT count(*) FROM trial_ticket WHERE ranked_at_ms > (SELECT trial_closed_at_ms FROM state)';
    return { eligible: this.countEligible(), drawn: this.database.get(sql)?.[0] as number };
  }

  /** Forgets some of the tickets that have expired. @returns whether none remain */
  deleteExpiredChunk(nowMs: number): boolean {
    const expired = 'SELECT ranked_at_ms, nonce FROM trial_ticket WHERE ranked_at_ms < ? LIMIT ?';
    const sql = `DELETE FROM trial_ticket WHERE (ranked_at_ms, nonce) IN (${expired})`;
    return this.database.run(sql, nowMs - ID_LIFETIME_MS, ROWS_PER_STEP) < ROWS_PER_STEP;
  }
}
