/** Stores the hourly totals of routing decisions. They describe the gateway's traffic, so they are sealed. */
import { type Database, type SqlValue } from '@secagg/journal/sqlite';
import { type RowSeal } from '@secagg/node-feature/sealed-rows';
import { type StoredUsage, USAGE_RETENTION_HOURS } from '@secagg/routing';

const HOUR_MS = 3_600_000;

export class RoutingUsageTable {
  constructor(
    private readonly database: Database,
    private readonly seal: RowSeal,
  ) {}

  list(): StoredUsage[] {
    const rows = this.database.all('SELECT id, body FROM routing_usage ORDER BY id') as [number, SqlValue][];
    return rows.map(([hour, body]) => ({ hour, body: this.seal.open(body, 'routing_usage', hour) }));
  }

  put(hours: readonly StoredUsage[]): void {
    this.database.transaction(() => {
      for (const { hour, body } of hours) {
        const sealed = this.seal.seal(body, 'routing_usage', hour);
        this.database.run('INSERT OR REPLACE INTO routing_usage (id, body) VALUES (?, ?)', hour, sealed);
      }
    });
  }

  dropExpired(nowMs: number): void {
    this.database.run('DELETE FROM routing_usage WHERE id < ?', Math.floor(nowMs / HOUR_MS) - USAGE_RETENTION_HOURS);
  }
}
