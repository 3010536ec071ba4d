/**
 * Joins scores to the randomised requests on which the savings report rests. The results go only to that report, and
 * nothing here affects what a round counts.
 */
import { type Database, type SqlValue } from '@secagg/journal/sqlite';
import { ID_LIFETIME_MS } from '@secagg/node-feature/core-types';
import { nextId, type RowSeal } from '@secagg/node-feature/sealed-rows';
import { type WorkerHost } from '@secagg/node-feature/worker';
import { type ComparedScore } from '@secagg/routing/internal/report/gain-totals';
import { type RewardObservation } from '@secagg/schema';

const ROWS_PER_STEP = 5000;

type Body = Pick<ComparedScore, 'comparison'> & { readonly quality?: number | undefined };

export class ComparedRequests {
  private scores: ComparedScore[] = [];
  private committedScores = 0;

  constructor(
    private readonly database: Database,
    private readonly sealed: RowSeal,
    private readonly readTicket: WorkerHost['readTicket'],
  ) {}

  /**
   * Remembers the first successful report of a draw. A score of a failed call may describe the answer of a fallback.
   * @param observation the id to which later scores are joined, or undefined if the report has no id
   */
  add(report: RewardObservation, observation: number | undefined, nowMs: number): void {
    const { ranking_id: rankingId, model, success, quality } = report;
    const ticket = success && rankingId !== undefined ? this.readTicket(rankingId, model) : undefined;
    if (!ticket?.comparison || ticket.rankedAtMs <= nowMs - ID_LIFETIME_MS) return;
    const { nonce, comparison, rankedAtMs } = ticket;
    const id = nextId(this.database, 'compared_request');
    const body = this.seal(id, { comparison, quality });
    const sql = 'INSERT OR IGNORE INTO compared_request VALUES (?, ?, ?, ?, ?)';
    const isFirst = this.database.run(sql, id, nonce, observation ?? null, rankedAtMs, body) > 0;
    if (isFirst && quality !== undefined) this.scores.push({ comparison, quality });
  }

  /** Sets or replaces the score of an observation, even if a round has claimed the observation. */
  score(observation: number, quality: number): void {
    const row = this.database.get('SELECT id, body FROM compared_request WHERE observation = ?', observation);
    if (!row) return;
    const [id, body] = row as [number, SqlValue];
    const { comparison, quality: before } = JSON.parse(this.sealed.open(body, 'compared_request', id)) as Body;
    this.database.run('UPDATE compared_request SET body = ? WHERE id = ?', this.seal(id, { comparison, quality }), id);
    this.scores.push({ comparison, quality, before });
  }

  move(from: number, to: number): void {
    this.database.run('UPDATE compared_request SET observation = ? WHERE observation = ?', to, from);
  }

  commit(): void {
    this.committedScores = this.scores.length;
  }

  rollBack(): void {
    this.scores.length = this.committedScores;
  }

  /** Removes and returns the scores that were joined since the last call. */
  drain(): ComparedScore[] {
    this.committedScores = 0;
    return this.scores.splice(0);
  }

  /** Forgets some requests that can neither be reported again nor receive a score. @returns whether none remain */
  deleteExpiredChunk(reportedBeforeMs: number): boolean {
    const sql =
      'DELETE FROM compared_request WHERE id IN (SELECT id FROM compared_request WHERE ranked_at_ms < ? LIMIT ?)';
    return this.database.run(sql, reportedBeforeMs - ID_LIFETIME_MS, ROWS_PER_STEP) < ROWS_PER_STEP;
  }

  private seal(id: number, body: Body): SqlValue {
    return this.sealed.seal(JSON.stringify(body), 'compared_request', id);
  }
}
