/**
 * Tests that databases written by earlier releases still open and work. They contain released, finished and open
 * rounds.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { createTasks } from '@secagg/fixtures/tasks';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { Changes } from '@secagg/http/changes';
import { startEpoch } from '@secagg/protocol/internal/core/coordinator/epochs';
import { pino } from 'pino';
import { type Config } from '../src/config';
import { openStorageBackend } from '../src/startup/load-state';
import expected from './legacy-databases/expected.json';

const directory = mkdtempSync(join(tmpdir(), 'secagg-legacy-databases-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));
const stored = (name: string): Buffer => gunzipSync(readFileSync(join(__dirname, 'legacy-databases', `${name}.gz`)));

const now = 1_800_000_100_000;
const open = (config: object, authorityKey: string) =>
  openStorageBackend({
    config: config as Config,
    authorityKey: new Uint8Array(Buffer.from(authorityKey, 'hex')),
    documents: undefined,
    validateFleet: async () => undefined,
    changes: new Changes(),
    tasks: createTasks(),
    logger: pino({ level: 'silent' }),
    now: () => now,
    onFailure: (error) => {
      throw error;
    },
  });

async function expectUsable(config: object, before: (typeof expected)['sqlite' | 'postgres']): Promise<void> {
  const first = await open(config, before.authorityKey);
  const { journal, contributionStore, store } = first;
  const { epochs, rounds, latestRound } = journal.state;
  const counts = await Promise.all(
    [...rounds].map(async ([key, round]) => [key, round.phase, await contributionStore.count(key, round)]),
  );
  expect({ epochs: [...epochs.keys()], rounds: counts, latestRound: [...latestRound] }).toEqual({
    epochs: before.epochs,
    rounds: before.rounds,
    latestRound: before.latestRound,
  });
  for (const [key] of before.rounds) {
    const routers = [];
    for await (const { router } of store.contributions(key as string)) routers.push(router);
    expect(routers).toHaveLength(2);
  }
  await journal.commit((state) => startEpoch(state, 1000, now));
  await first.close();
  const again = await open(config, before.authorityKey);
  expect([...again.journal.state.epochs.keys()]).toEqual([...before.epochs, Math.max(...before.epochs) + 1]);
  expect(again.journal.state.rounds.size).toBe(before.rounds.length);
  await again.close();
}

it('opens a SQLite database from an earlier release', async () => {
  writeFileSync(join(directory, 'coordinator.db'), stored('coordinator.db'), { mode: 0o600 });
  await expectUsable({ dataDir: directory, groupAccess: false }, expected.sqlite);
});

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the upgrade test on it');
afterAll(() => server?.stop());

(server ? it : it.skip)('opens a PostgreSQL database from an earlier release', async () => {
  const databaseUrl = (server as TestPostgres).createDatabase();
  const { status, stderr } = spawnSync('psql', [databaseUrl, '-q', '-v', 'ON_ERROR_STOP=1'], {
    input: stored('coordinator.sql'),
  });
  expect([status, String(stderr)]).toEqual([0, '']);
  await expectUsable({ databaseUrl }, expected.postgres);
});
