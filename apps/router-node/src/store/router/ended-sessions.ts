/** Stores the sessions of the node's page that have ended, so that a logout also lasts across a restart. */
import { type Database } from '@secagg/journal/sqlite';

export class EndedSessionTable {
  constructor(private readonly database: Database) {}

  /** Stores a logout until `untilMs`, and deletes those that have expired by `nowMs`. */
  add(id: string, untilMs: number, nowMs: number): void {
    this.database.transaction(() => {
      this.database.run('DELETE FROM ended_session WHERE until_ms <= ? OR id = ?', nowMs, id);
      this.database.insert('ended_session', { id, until_ms: untilMs });
    });
  }

  has(id: string): boolean {
    return this.database.get('SELECT 1 FROM ended_session WHERE id = ?', id) !== undefined;
  }
}
