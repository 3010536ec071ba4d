/** Moves an embedded database to PostgreSQL in each phase of a round. e2e/recovery has the command and real nodes. */
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { auditTranscript } from '@secagg/protocol';
import { SecaggError } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { until } from '@secagg/test-support/wait';
import pg from 'pg';
import { importBackup } from '../src/import-backup';
import { migrate, migrations, sqliteTypes } from '../src/store/migrations';
import { kyselyOn } from '../src/store/sqlite';
import { Database } from '@secagg/journal/sqlite';
import { CoordinatorFleet } from './support/fleet';
import { HttpMember, HttpRouter, operatorRequest } from './support/parties';
import { TestCoordinator } from './support/test-coordinator';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the tests of a move to it');
afterAll(() => server?.stop());

const postgres = server as TestPostgres;
const describeOnPostgres = server ? describe : describe.skip;
const createFleet = () =>
  new CoordinatorFleet({ routers: 4, committee: { size: 3, threshold: 2 }, minParticipants: 4 });

async function query(url: string, text: string): Promise<Record<string, unknown>[]> {
  const client = new pg.Client(url);
  await client.connect();
  return (await client.query(text).finally(() => client.end())).rows;
}

/** Starts a round to which every router contributes, and returns its number. */
async function fillRound({ fleet, client }: TestCoordinator): Promise<number> {
  const request = operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster });
  const open = await client.startRound(fleet.cluster, request);
  for (const identity of fleet.routers) {
    const router = new HttpRouter(fleet.view, identity);
    await router.send(client, open, router.build(open, 2000));
  }
  return roundConfigMessage.decode(open.announcement.body).round;
}

/** Waits for a round's transcript, and returns the outcome that an auditor derives from it. */
async function auditRound({ fleet, client }: TestCoordinator, round: number): Promise<string> {
  const isFinished = async () =>
    /published|aborted/.test((await client.roundStatus(fleet.cluster, round))?.phase ?? '');
  await until(isFinished);
  return auditTranscript(fleet.authority.publicKey, await client.transcript(fleet.cluster, round)).kind;
}

describeOnPostgres('with a round in progress', () => {
  it.each([
    ['after-durable:contribution-accepted', 'aborted'],
    ['after-durable:round-closed', 'aborted'],
    ['after-durable:round-proposed', 'opened'],
    ['before-durable:presence-opened', 'opened'],
    ['before-durable:round-published', 'opened'],
    ['before-durable:finish-round', 'opened'],
  ])('finishes a round that stopped at %s as %s', async (point, outcome) => {
    const fleet = createFleet();
    const embedded = await TestCoordinator.spawn(fleet, fleet.config(), { SECAGG_UNSAFE_CRASH_AT: point });
    let current = embedded;
    const members = fleet.routers.slice(0, 3).map((identity) => new HttpMember(fleet.view, identity));
    const serving = members.map((member) => member.serve(() => current.origin));
    try {
      await embedded.waitForEpoch();
      // The process can die before it acknowledges a contribution.
      const filling = fillRound(embedded).catch((error: unknown) => expect(error).toBeInstanceOf(SecaggError));
      expect((await embedded.ended()).signal).toBe('SIGKILL');
      await filling;

      const databaseUrl = postgres.createDatabase();
      await importBackup(databaseUrl, join(fleet.folder, 'data/coordinator.db'));
      current = await TestCoordinator.start(fleet, fleet.config({ databaseUrl }));
      expect(await auditRound(current, 1)).toBe(outcome);
      await current.waitForEpoch();
      const next = await fillRound(current);
      expect(next).toBeGreaterThan(4096);
      expect(await auditRound(current, next)).toBe('opened');
    } finally {
      for (const member of members) member.stop();
      await Promise.all(serving);
      await current.stop();
    }
  });
});

describeOnPostgres('with a backup of the first schema', () => {
  const MADE_AT_MS = 1_764_158_400_123;
  const countTables = async (url: string) =>
    (await query(url, "SELECT 1 FROM pg_tables WHERE schemaname = 'public'")).length;

  async function createBackup(statements = ''): Promise<string> {
    const file = createFleet().write('coordinator.backup', '', 0o600);
    const database = Database.open(file, [], { readable: true });
    await migrate(kyselyOn(database), sqliteTypes, migrations.slice(0, 1));
    database.close();
    const backup = new DatabaseSync(file);
    backup.exec(`
      CREATE TABLE backup_mark (id bigint PRIMARY KEY, made_at_ms bigint, assumed_numbers bigint);
      INSERT INTO backup_mark (id, made_at_ms) VALUES (1, ${MADE_AT_MS});
      WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < 40)
      INSERT INTO transcripts SELECT 'a/' || n, n, x'00ff5c' FROM numbers;
      ${statements}`);
    backup.close();
    return file;
  }

  it('copies every row and the marker, and migrates the schema', async () => {
    const url = postgres.createDatabase();
    await importBackup(url, await createBackup(), 77);
    expect(await query(url, "SELECT count(*)::int FROM transcripts WHERE body = '\\x00ff5c'")).toEqual([{ count: 40 }]);
    expect(await query(url, 'SELECT * FROM backup_mark')).toEqual([
      { id: '1', made_at_ms: String(MADE_AT_MS), assumed_numbers: '77' },
    ]);
    expect(await query(url, 'SELECT 1 FROM schema_migrations')).toHaveLength(migrations.length);
  });

  it.each([
    ['has no contribution', "INSERT INTO journal VALUES (1, 'a/1', 'contribution-accepted', x'')"],
    ['run a newer release', 'INSERT INTO schema_migrations VALUES (999)'],
  ])('leaves the database empty after the error "%s"', async (message, statement) => {
    const url = postgres.createDatabase();
    await expect(importBackup(url, await createBackup(statement))).rejects.toThrow(message);
    expect(await countTables(url)).toBe(0);
  });
});
