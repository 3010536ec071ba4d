/** Keeps a routed call out of rounds if the node has also stored a report of it that had no ranking id. */
import { type Database } from '@secagg/journal/sqlite';
import { type ObservationTable } from './observations';

export class RoutedRequests {
  constructor(
    private readonly database: Database,
    private readonly observations: Pick<ObservationTable, 'evict'>,
  ) {}

  has(id: number): boolean {
    const isInTrial = this.database.get('SELECT 1 FROM observation WHERE id = ? AND draw < 0', id) !== undefined;
    const sql = 'SELECT 1 FROM unsampled_request WHERE id = ? AND is_routed = 1';
    return isInTrial || this.database.get(sql, id) !== undefined;
  }

  /** Marks a request as routed. Unless the request is in the trial, it then teaches only this node. */
  mark(id: number): void {
    if (this.database.get('SELECT 1 FROM observation WHERE id = ? AND draw >= 0 AND taken_by IS NULL', id))
      this.observations.evict([id]);
    this.database.run('UPDATE unsampled_request SET is_routed = 1 WHERE id = ?', id);
  }

  /** Removes the waiting trial rows of unlisted keys, because a later round would not count them as eligible. */
  evictUnlistedTrialRows(): void {
    const rows = this.database.all(
      `SELECT id FROM observation INDEXED BY observation_by_key WHERE taken_by IS NULL AND draw < 0
         AND key IN (SELECT key FROM observation_count WHERE key NOT IN (SELECT key FROM catalogue))`,
    );
    this.observations.evict(rows.map(([id]) => id as number));
  }
}
