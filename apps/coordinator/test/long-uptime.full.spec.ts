/** Simulates months of operation. The journal replayed at startup must depend on the active work, not on the uptime. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { openPool } from '../src/replicas/connect';
import { PostgresLog } from '../src/replicas/postgres-log';
import { type JournalLog } from '../src/store/journal-log';
import { openSqlite, sqliteLog } from '../src/store/sqlite';
import { countEntries, simulateWeeks, openFor } from './support/long-uptime';

const fromMs = Date.UTC(2026, 0, 1);
const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the long-running journal test on it');
afterAll(() => server?.stop());

async function lives(config: object, read: () => Promise<{ log: JournalLog; close(): Promise<unknown> }>) {
  const fleet = new LocalFleet({
    routers: 30,
    committee: { size: 1, threshold: 1 },
    random: randomBytes,
    nowMs: fromMs,
  });
  const open = () => openFor(fleet, config, fromMs);
  const backend = await open();
  await simulateWeeks(fleet, backend, { weeks: 12, roundsAWeek: 3, renewals: 10, fromMs });
  const { latestRound, pastRounds, ledgers, view, enrolments, epoch, rounds } = backend.journal.state;
  await backend.close();
  const { log, close } = await read();
  const entries = await countEntries(log);
  await close();
  expect(entries.get('fleet-updated')?.count).toBeLessThanOrEqual(6);
  expect(entries.get('round-announced')?.count).toBe(1);
  // Release entries are retained for a while, for replicas that are behind.
  expect([...entries.values()].reduce((sum, { count }) => sum + count, 0)).toBeLessThan(2000);

  const again = await open();
  const { state } = again.journal;
  expect([...state.rounds.keys()]).toEqual([...rounds.keys()]);
  expect({ ...state.view, previous: undefined }).toEqual({ ...view, previous: undefined });
  expect([state.latestRound, state.pastRounds, state.ledgers]).toEqual([latestRound, pastRounds, ledgers]);
  expect([state.enrolments, state.epoch]).toEqual([enrolments, epoch]);
  await again.close();
}

it('restores the full state from a compacted SQLite journal', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'secagg-long-uptime-'));
  await lives({ dataDir: folder, groupAccess: false }, async () => {
    const { db, database, close } = await openSqlite(join(folder, 'coordinator.db'));
    return { log: sqliteLog({ db, database }, () => fromMs), close };
  });
  rmSync(folder, { recursive: true });
});

(server ? it : it.skip)('restores the full state from a compacted PostgreSQL journal', async () => {
  const databaseUrl = (server as TestPostgres).createDatabase();
  await lives({ databaseUrl }, async () => {
    const pool = openPool(databaseUrl, 1);
    return { log: new PostgresLog(pool), close: () => pool.end() };
  });
});
