/** Stores the usage totals and the learned costs. They describe the gateway's traffic, so they are sealed. */
import { type SqlValue } from '@secagg/journal/sqlite';
import { type SealedTable } from '@secagg/node-feature/sealed-rows';
import { type WorkerHost } from '@secagg/node-feature/worker';
import { type StoredUsage } from '@secagg/routing';
import { USAGE_RETENTION_HOURS } from '@secagg/routing/internal/report/usage-ledger';
import { HOUR_MS } from '@secagg/schema/internal/time-units';

export function createStateJobs({ database, seal }: WorkerHost) {
  const list = (table: SealedTable) => {
    const rows = database.all(`SELECT id, body FROM ${table} ORDER BY id`) as [number, SqlValue][];
    return rows.map(([id, body]) => ({ id, body: seal.open(body, table, id) }));
  };
  const put = (table: SealedTable, id: number, text: string): void => {
    database.run(`INSERT OR REPLACE INTO ${table} (id, body) VALUES (?, ?)`, id, seal.seal(text, table, id));
  };
  return {
    loadUsage: (): StoredUsage[] => list('routing_usage').map(({ id, body }) => ({ hour: id, body })),
    saveUsage: (hours: readonly StoredUsage[]) =>
      database.transaction(() => hours.forEach(({ hour, body }) => put('routing_usage', hour, body))),
    loadCosts: () => list('cost_profiles').at(0)?.body,
    saveCosts: (text: string) => database.transaction(() => put('cost_profiles', 1, text)),
  };
}

export function dropExpiredUsage({ database }: WorkerHost, nowMs: number): void {
  database.run('DELETE FROM routing_usage WHERE id < ?', Math.floor(nowMs / HOUR_MS) - USAGE_RETENTION_HOURS);
}
