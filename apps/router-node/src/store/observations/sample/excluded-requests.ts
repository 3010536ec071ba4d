/**
 * Tracks the requests that may not enter a round as an ordinary row: those that were routed, were drawn for a
 * comparison, were reported too late, or are a later attempt of a call. Such a request still counts in the node's own
 * statistics. It reaches a round only as a trial row or as the verdict of its comparison.
 */
import { type Database } from '@secagg/journal/sqlite';
import { type ReportOutcome } from '../rows/report-tally';
import { IS_ORDINARY, IS_TRIAL_OR_COMPARISON } from './draws';
import { type ObservationTable } from '../rows/observations';
import { IS_UNCLAIMED } from '../rows/waiting-rows';

interface Exclusion {
  /** True if an ordinary row was removed. Otherwise, the request already has another outcome. */
  readonly hadRow: boolean;
  /** True if the request was drawn for a comparison, whose row is withdrawn if it still waits. */
  readonly wasCompared: boolean;
}

export class ExcludedRequests {
  constructor(
    private readonly database: Database,
    private readonly observations: Pick<ObservationTable, 'evict' | 'withdraw'>,
  ) {}

  has(id: number): boolean {
    const findExcluded = 'SELECT 1 FROM unsampled_request WHERE id = ? AND is_routed = 1';
    return this.hasTrialRow(id) || this.database.get(findExcluded, id) !== undefined;
  }

  hasTrialRow(id: number): boolean {
    const findTrialRow = `SELECT 1 FROM observation WHERE id = ? AND ${IS_TRIAL_OR_COMPARISON}`;
    return this.database.get(findTrialRow, id) !== undefined;
  }

  /**
   * Excludes a request, and removes its ordinary row if that row still waits. A trial row stays.
   * @param outcome what the status reports for the removed row
   */
  add(id: number, outcome: ReportOutcome): Exclusion {
    const findRow = `SELECT 1 FROM observation WHERE id = ? AND ${IS_ORDINARY} AND ${IS_UNCLAIMED}`;
    const hadRow = this.database.get(findRow, id) !== undefined;
    if (hadRow) this.observations.evict([id], outcome);
    this.database.run('UPDATE unsampled_request SET is_routed = 1 WHERE id = ?', id);
    const comparison = this.findComparison(id);
    if (comparison !== undefined) this.observations.withdraw(comparison);
    return { hadRow, wasCompared: comparison !== undefined };
  }

  /**
   * Removes the ordinary row of a request in favour of the row `comparison`. Scores still reach the node's own priors.
   * @returns false if the request is already excluded, or if a round may have used its ordinary row
   */
  replace(id: number, comparison: number): boolean {
    if (this.has(id) || this.precedesClaim(id)) return false;
    this.add(id, 'compared');
    return this.database.run('UPDATE unsampled_request SET comparison = ? WHERE id = ?', comparison, id) > 0;
  }

  /**
   * Passes the state of a request on to `kept`, which has turned out to be the same call. A request that precedes a claim
   * always excludes the call. A round may have counted it, and only an eviction decides whether its state is still known.
   */
  merge(id: number, kept: number): void {
    const comparison = this.findComparison(id);
    if (comparison !== undefined && this.replace(kept, comparison)) return;
    if (comparison !== undefined) this.observations.withdraw(comparison);
    if (this.precedesClaim(id) || this.has(id)) this.add(kept, 'other');
  }

  /**
   * Returns true if a round may have used the request. It compares only ids, because whether the round really sampled
   * the row depends on other requests.
   */
  precedesClaim(id: number): boolean {
    return id <= (this.database.get('SELECT claimed_until_id FROM state')?.[0] as number);
  }

  private findComparison(id: number): number | undefined {
    const sql = 'SELECT comparison FROM unsampled_request WHERE id = ? AND comparison IS NOT NULL';
    return this.database.get(sql, id)?.[0] as number | undefined;
  }
}
