/** Simulates a year of 1,000 routers with hourly rounds and weekly rosters, and prints the startup time afterwards. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { LocalFleet } from '@secagg/protocol';
import { simulateWeeks, openFor } from './support/long-uptime';

// The simulation takes ten minutes on a busy machine.
jest.setTimeout(3_600_000);

const WEEKS = 52;
const ROUNDS_A_WEEK = 168;
const fromMs = Date.UTC(2026, 0, 1);
const directory = mkdtempSync(join(tmpdir(), 'secagg-year-'));
const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the one-year simulation on it');
afterAll(() => {
  server?.stop();
  rmSync(directory, { recursive: true });
});

const places: [kind: string, place: () => object][] = [
  ['a file', () => ({ dataDir: directory, groupAccess: false })],
  ...(server ? [['PostgreSQL', () => ({ databaseUrl: server.createDatabase() })] as [string, () => object]] : []),
];

it.each(places)('starts from %s after a year of operation', async (kind, place) => {
  const config = place();
  const committee = { size: 4, threshold: 2 };
  const fleet = new LocalFleet({ routers: 1000, committee, random: randomBytes, nowMs: fromMs });
  const open = () => openFor(fleet, config, fromMs);
  const backend = await open();
  await simulateWeeks(fleet, backend, {
    weeks: WEEKS,
    roundsAWeek: ROUNDS_A_WEEK,
    renewals: 20,
    fromMs,
    isQuick: true,
  });
  await backend.close();

  const beganMs = performance.now();
  const again = await open();
  console.log(`${kind}: ${Math.round(performance.now() - beganMs)} ms to start`);
  const { latestRound, view } = again.journal.state;
  expect([...latestRound.values()]).toEqual([WEEKS * ROUNDS_A_WEEK]);
  expect(view.roster.version).toBe(WEEKS + 1);
  await again.close();
});
