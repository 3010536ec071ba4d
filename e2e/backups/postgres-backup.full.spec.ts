/**
 * Runs `secagg backup --postgres` against replicas in the middle of a round, then restores the backup into another
 * database and starts a coordinator on it.
 */
import { chmodSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PASSWORD, TestPostgres } from '@secagg/fixtures/postgres';
import { forwardUnixSocket } from '@secagg/fixtures/postgres-socket';
import { type Bytes, type Decision, type OpenRound, SecaggError, type Signed } from '@secagg/schema';
import { roundConfigMessage, voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { freePort } from '@secagg/test-support/ports';
import { until } from '@secagg/test-support/wait';
import pg from 'pg';
import { CoordinatorFleet } from '../../apps/coordinator/test/support/fleet';
import { HttpMember, HttpRouter, operatorRequest } from '../../apps/coordinator/test/support/parties';
import { TestCoordinator } from '../../apps/coordinator/test/support/test-coordinator';
import { createCommandRunner } from '../support/command-runner';

const ROUTERS = 20;
/** The number of routers that contribute to the open round before the backup. One more contributes during it. */
const BEFORE = 11;
const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the backup tests');

const getErrorCode = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'accepted',
    (error: unknown) => (error instanceof SecaggError ? error.code : String(error)),
  );

(server ? describe : describe.skip)('PostgreSQL backups', () => {
  let fleet: CoordinatorFleet;
  let config: object;
  let replicas: TestCoordinator[];
  let members: HttpMember[];
  let serving: Promise<void>[];
  let source: string;
  let target: string;
  /** The round that is open during the backup. */
  let open: OpenRound;
  let request: Signed;
  const sent: { router: HttpRouter; bytes: Bytes; receipt?: Signed }[] = [];
  let before: Awaited<ReturnType<typeof shown>>;
  let later: { router: HttpRouter; bytes: Bytes };

  beforeAll(async () => {
    fleet = new CoordinatorFleet({
      preset: 'basic',
      routers: ROUTERS,
      committee: { size: 4, threshold: 2 },
      minParticipants: 1,
    });
    await query((server as TestPostgres).createDatabase(), 'CREATE ROLE backed_up LOGIN; CREATE ROLE restored LOGIN');
    source = await createOwnedDatabase('backed_up');
    target = await createOwnedDatabase('restored');
    // A setup that timed out would be replaced, and its deleted entries would leave gaps in the journal.
    config = fleet.config({ databaseUrl: source, epochSetupTimeoutMs: 600_000 });
    replicas = [await TestCoordinator.spawn(fleet, config), await TestCoordinator.spawn(fleet, config)];
    members = fleet.routers.slice(0, 4).map((identity) => new HttpMember(fleet.view, identity));
    serving = members.map((member) => member.serve(() => replicas[0].origin));
    await until(async () => (await replicas[1].client.currentEpoch()) !== undefined);
  });
  afterAll(async () => {
    for (const member of members) member.stop();
    await Promise.all(serving);
    await Promise.all(replicas.map((replica) => replica.kill()));
    server?.stop();
  });

  const { secagg, expectFailure, watchedProgram } = createCommandRunner(() => fleet.folder);
  const query = async <T extends object>(url: string, text: string): Promise<T[]> => {
    const client = new pg.Client(url);
    await client.connect();
    try {
      return (await client.query<T>(text)).rows;
    } finally {
      await client.end();
    }
  };
  /** Creates a database owned by a role that has no other privileges. */
  const createOwnedDatabase = async (role: string): Promise<string> => {
    const url = (server as TestPostgres).createDatabase();
    await query(url, `ALTER DATABASE ${url.slice(url.lastIndexOf('/') + 1)} OWNER TO ${role}`);
    return url.replace('//secagg:', `//${role}:`);
  };
  const startRound = async ({ client }: TestCoordinator): Promise<OpenRound> => {
    request = operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster });
    return client.startRound(fleet.cluster, request);
  };
  const buildContribution = (index: number, to: OpenRound): { router: HttpRouter; bytes: Bytes } => {
    const router = new HttpRouter(fleet.view, fleet.routers[index]);
    return { router, bytes: router.build(to, index + 1) };
  };
  /** Sends contributions from all routers starting at index `from`. Router i reports i + 1 requests. */
  const contributeTo = async (to: OpenRound, from: number): Promise<void> => {
    for (let index = from; index < ROUTERS; index++) {
      const { router, bytes } = buildContribution(index, to);
      await router.send(replicas[index % replicas.length].client, to, bytes);
    }
  };
  /** Collects everything that a coordinator serves about past activity. */
  const shown = async ({ client }: TestCoordinator) => ({
    first: await client.roundStatus(fleet.cluster, 1),
    transcript: await client.transcript(fleet.cluster, 1),
    signal: await client.signal(fleet.cluster),
    evidence: await client.evidenceList(),
  });
  const getRoundNumber = ({ announcement }: OpenRound): number => roundConfigMessage.decode(announcement.body).round;

  it('backs up in the middle of a round while both replicas run', async () => {
    const first = await startRound(replicas[0]);
    await contributeTo(first, 0);
    expect(await replicas[1].client.roundStatus(fleet.cluster, 1, { waitMs: 30_000 })).toMatchObject({
      phase: 'published',
      contributions: ROUTERS,
    });
    await replicas[0].client.transcript(fleet.cluster, 1);

    open = await startRound(replicas[1]);
    for (let index = 0; index < BEFORE; index++) {
      const contribution = buildContribution(index, open);
      sent.push({
        ...contribution,
        receipt: await contribution.router.send(replicas[index % 2].client, open, contribution.bytes),
      });
    }
    // Create evidence by sending a second contribution from the same router.
    expect(
      await getErrorCode(
        buildContribution(1, open).router.send(replicas[0].client, open, buildContribution(1, open).bytes),
      ),
    ).toBe('duplicate');
    await until(async () => (await replicas[0].client.evidenceList()).length === 1);
    before = await shown(replicas[0]);

    // Lock an unused table to stall the backup after it has taken its snapshot. The replicas continue to run, and their
    // later writes must not appear in the backup.
    const blocker = new pg.Client(source);
    await blocker.connect();
    await blocker.query('BEGIN; LOCK TABLE partial_sums IN ACCESS EXCLUSIVE MODE');
    const making = secagg(['backup', '--postgres', 'coordinator.backup'], {
      DATABASE_URL: source,
      ...watchedProgram('pg_dump'),
    });
    await until(
      async () =>
        (await query(source, "SELECT 1 FROM pg_locks WHERE NOT granted AND relation = 'partial_sums'::regclass"))
          .length === 1,
    );
    later = buildContribution(BEFORE, open);
    await later.router.send(replicas[1].client, open, later.bytes);
    expect(await replicas[0].client.roundStatus(fleet.cluster, 2)).toMatchObject({
      phase: 'collecting',
      contributions: BEFORE + 1,
    });
    await blocker.end();
    const made = await making;
    expect(made).toMatchObject({ code: 0, err: '' });
    const file = join(fleet.folder, 'coordinator.backup');
    expect(JSON.parse(made.out)).toEqual({
      service: 'coordinator',
      store: 'postgres',
      file: 'coordinator.backup',
      bytes: statSync(file).size,
    });
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect(existsSync(`${file}.partial`)).toBe(false);
    expect(await expectFailure(['backup', '--postgres', 'coordinator.backup'], { DATABASE_URL: source })).toContain(
      'already exists',
    );
  });

  it('restores a consistent snapshot of the journal and its related tables', async () => {
    const bytes = readFileSync(join(fleet.folder, 'coordinator.backup'));
    writeFileSync(join(fleet.folder, 'half.backup'), bytes.subarray(0, bytes.length - 2000));
    expect(await expectFailure(['restore', '--postgres', 'half.backup'], { DATABASE_URL: target })).toContain(
      'pg_restore failed',
    );
    // The failed restore left the database empty, so this one succeeds.
    const restored = await secagg(['restore', '--postgres', 'coordinator.backup'], {
      DATABASE_URL: target,
      ...watchedProgram('pg_restore'),
    });
    expect(restored).toMatchObject({ code: 0, err: '' });
    const tables = await query<{ name: string }>(
      source,
      "SELECT tablename AS name FROM pg_tables WHERE schemaname = 'public' ORDER BY 1",
    );
    expect(JSON.parse(restored.out)).toEqual({ service: 'coordinator', store: 'postgres', tables: tables.length });

    const seen = readFileSync(join(fleet.folder, 'watched/arguments'), 'utf8');
    expect(seen).toMatch(/pg_dump .*--format=custom/);
    expect(seen).toMatch(/pg_restore .*--single-transaction/);
    expect(seen).not.toContain(PASSWORD);

    const journal = 'SELECT id::int, type, round_key, md5(body) AS body FROM journal ORDER BY id';
    const [there, here] = [await query<{ id: number }>(source, journal), await query<{ id: number }>(target, journal)];
    expect(here.length).toBeGreaterThan(10);
    expect(here).toEqual(there);
    const sentLater = `round_key = '${fleet.cluster}/2' AND router = '${later.router.identity.id}'`;
    expect(await query(source, `SELECT 1 AS row FROM contributions WHERE ${sentLater}`)).toHaveLength(1);
    for (const text of [
      `SELECT journal_id::int, round_key, router, md5(bytes) AS bytes, md5(header) AS header FROM contributions WHERE NOT (${sentLater}) ORDER BY 1`,
      'SELECT * FROM finished_rounds',
      'SELECT round_key, md5(body) AS body FROM transcripts',
      'SELECT round_key, start, md5(framing) AS framing, md5(ciphertext) FROM transcript_parts ORDER BY 1, 2',
      'SELECT operator, md5(nonce) AS nonce FROM operator_nonces ORDER BY 2',
      'SELECT * FROM schema_migrations ORDER BY 1',
      'SELECT * FROM home',
      "SELECT tablename, indexname, indexdef FROM pg_indexes WHERE schemaname = 'public' ORDER BY 1, 2",
      "SELECT attrelid::regclass::text AS relation, attname, attstorage, attnotnull FROM pg_attribute WHERE attnum > 0 AND attrelid::regclass::text = ANY (ARRAY(SELECT tablename::text FROM pg_tables WHERE schemaname = 'public')) ORDER BY 1, 2",
    ]) {
      const rows = await query(source, text);
      expect(rows.length).toBeGreaterThan(0);
      expect(await query(target, text)).toEqual(rows);
    }
    expect(await query(target, 'SELECT 1 AS row FROM contributions')).toHaveLength(ROUTERS + BEFORE);
  });

  let third: OpenRound;

  it('resumes with all stored data, skipping possibly used round numbers', async () => {
    await Promise.all(replicas.map((replica) => replica.kill()));
    // A restored coordinator replaces its epoch immediately. Delay that, to check that it has none until then.
    for (const member of members) member.ignores.add('seat');
    const onTarget = { ...config, databaseUrl: target };
    replicas = await Promise.all([TestCoordinator.spawn(fleet, onTarget), TestCoordinator.spawn(fleet, onTarget)]);
    const [{ client }] = replicas;
    // Exactly one of the two replicas performed the recovery.
    const resumed = replicas.flatMap(({ log }) => log).filter(({ msg }) => msg.includes('restored from a backup'));
    expect(resumed).toHaveLength(1);
    expect(await shown(replicas[0])).toEqual(before);
    expect(await client.currentEpoch()).toBeUndefined();
    for (const member of members) member.ignores.delete('seat');
    // The open round is dropped with a reason. Only contributions that already had a receipt get one again.
    expect(await client.latestRound(fleet.cluster)).toMatchObject({
      round: 2,
      contributions: BEFORE,
      reason: 'coordinator_restored',
    });
    // An operator request that was used before the backup cannot be replayed.
    expect(await getErrorCode(client.startRound(fleet.cluster, request))).toBe('expired');
    for (const { router, bytes, receipt } of sent) expect(await router.send(client, open, bytes)).toEqual(receipt);
    expect(await getErrorCode(later.router.send(client, open, later.bytes))).toBe('stale_round');
    const status = await client.roundStatus(fleet.cluster, 2, { waitMs: 60_000 });
    expect(status?.phase).toBe('aborted');
    expect(voteBodyMessage.decode((status?.decision as Decision).body)).toMatchObject({
      kind: 'abort',
      reason: 'coordinator_restored',
    });

    await replicas[1].waitForEpoch();
    third = await startRound(replicas[1]);
    expect(getRoundNumber(third)).toBeGreaterThan(4096);
    await contributeTo(third, 0);
    expect(await client.roundStatus(fleet.cluster, getRoundNumber(third), { waitMs: 60_000 })).toMatchObject({
      phase: 'published',
      contributions: ROUTERS,
    });
    expect((await client.signal(fleet.cluster))?.signal).toMatchObject({
      reward_signals: { 'm1:t1': { total_samples: (ROUTERS * (ROUTERS + 1)) / 2 } },
    });
    await client.transcript(fleet.cluster, getRoundNumber(third));
    const ids = (await query<{ id: number }>(target, 'SELECT id::int FROM journal ORDER BY id')).map(({ id }) => id);
    expect(ids).toEqual(ids.map((_, i) => i + ids[0]));
    // After another restart, the database no longer counts as restored.
    await replicas[0].kill();
    replicas[0] = await TestCoordinator.spawn(fleet, onTarget);
    expect(replicas[0].log.filter(({ msg }) => msg.includes('restored from a backup'))).toEqual([]);
    expect(getRoundNumber(await startRound(replicas[0]))).toBe(getRoundNumber(third) + 1);
  });

  it("detects a second, unmarked restore and skips the first one's numbers", async () => {
    const again = await createOwnedDatabase('restored');
    expect(await secagg(['restore', '--postgres', 'coordinator.backup'], { DATABASE_URL: again })).toMatchObject({
      code: 0,
    });
    // Simulate a manual pg_restore, or a crash between the command's two steps.
    expect(await query(again, 'DELETE FROM backup_mark RETURNING made_at_ms')).toHaveLength(1);
    await Promise.all(replicas.map((replica) => replica.kill()));
    replicas = [await TestCoordinator.spawn(fleet, { ...config, databaseUrl: again })];
    const [{ client }] = replicas;
    // Both restores may choose the same epoch. Unlike nodes, these members send no proof, so pass that number by hand.
    for (let i = 0; i < 2; i++)
      await client.startEpoch(operatorRequest(fleet, fleet.operator, { action: 'start-epoch' }));
    expect((await client.roundStatus(fleet.cluster, 2, { waitMs: 50_000 }))?.phase).toBe('aborted');
    await replicas[0].waitForEpoch();
    const next = await startRound(replicas[0]);
    expect(getRoundNumber(next)).toBeGreaterThan(getRoundNumber(third));
    await contributeTo(next, 0);
    expect((await client.roundStatus(fleet.cluster, getRoundNumber(next), { waitMs: 50_000 }))?.phase).toBe(
      'published',
    );
  });

  it('rejects non-empty targets, unrelated databases and invalid files', async () => {
    expect(await expectFailure(['restore', '--postgres', 'coordinator.backup'], { DATABASE_URL: target })).toContain(
      'not empty',
    );
    const other = (server as TestPostgres).createDatabase();
    for (const [make, remove] of [
      ['CREATE TYPE something AS ENUM ()', 'DROP TYPE something'],
      ['CREATE VIEW something AS SELECT 1', 'DROP VIEW something'],
      ['CREATE TABLE something ()', 'DROP TABLE something'],
      ["CREATE FUNCTION something() RETURNS int LANGUAGE sql AS 'SELECT 1'", 'DROP FUNCTION something'],
    ]) {
      await query(other, make);
      expect(await expectFailure(['restore', '--postgres', 'coordinator.backup'], { DATABASE_URL: other })).toContain(
        'not empty',
      );
      await query(other, remove);
    }
    const empty = (server as TestPostgres).createDatabase();
    expect(await expectFailure(['backup', '--postgres', 'nothing.backup'], { DATABASE_URL: empty })).toContain(
      'has no coordinator tables',
    );
    writeFileSync(join(fleet.folder, 'noise'), Buffer.alloc(10_000, 7));
    expect(await expectFailure(['restore', '--postgres', 'noise'], { DATABASE_URL: empty })).toContain(
      'pg_restore failed',
    );
    expect(await expectFailure(['restore', '--postgres', 'nowhere'], { DATABASE_URL: empty })).toContain(
      'nowhere does not exist',
    );
    expect(
      await expectFailure(['restore', '--postgres', 'coordinator.backup', '--assume-spent-rho', '1'], {
        DATABASE_URL: empty,
      }),
    ).toContain('only to a router-node');
    expect(await expectFailure(['backup', '--postgres', 'one', 'two'], { DATABASE_URL: source })).toContain(
      'expected <file>',
    );
    expect(await query(empty, "SELECT 1 FROM pg_tables WHERE schemaname = 'public'")).toEqual([]);
    expect(existsSync(join(fleet.folder, 'nothing.backup'))).toBe(false);
  });

  it('rejects a database with an unsuitable encoding', async () => {
    await query(source.replace('backed_up:', 'secagg:'), "CREATE DATABASE latin ENCODING 'LATIN1' TEMPLATE template0");
    const latin = source.replace(/\w+$/, 'latin');
    expect(await expectFailure(['restore', '--postgres', 'coordinator.backup'], { DATABASE_URL: latin })).toContain(
      'encoding is LATIN1, expected UTF8',
    );
  });

  it('backs up and restores through a Unix socket', async () => {
    const empty = await createOwnedDatabase('restored');
    const socket = await forwardUnixSocket(source);
    try {
      const [from, to] = [source, empty].map((url) => ({ DATABASE_URL: `${socket.rewrite(url)}&connect_timeout=60` }));
      expect(await secagg(['backup', '--postgres', 'socket.backup'], from)).toMatchObject({ code: 0, err: '' });
      expect(await secagg(['restore', '--postgres', 'socket.backup'], to)).toMatchObject({ code: 0, err: '' });
      const journal = 'SELECT id FROM journal ORDER BY id';
      expect(await query(empty, journal)).toEqual(await query(source, journal));
    } finally {
      socket.close();
    }
  });

  it('reports URL and pg_dump problems without revealing the password', async () => {
    const backup = ['backup', '--postgres', 'new.backup'];
    expect(await expectFailure(backup)).toContain('DATABASE_URL is not set');
    expect(await expectFailure(backup, { DATABASE_URL: source.replace(/:\d+\//, `:${await freePort()}/`) })).toContain(
      'in DATABASE_URL: connect ECONNREFUSED',
    );
    // A process also shows what bypasses the command's own output.
    const gone = await secagg(backup, { DATABASE_URL: `${source}_gone` });
    expect(gone).toEqual({ code: 1, out: '', err: expect.stringMatching(/^secagg: .*does not exist\n$/) as unknown });
    expect(gone.err).not.toContain(PASSWORD);
    expect(await expectFailure(backup, { DATABASE_URL: source.replace('postgres://', 'mysql://') })).toContain(
      'not a postgres:// URL',
    );
    expect(await expectFailure(backup, { DATABASE_URL: source.replace('127.0.0.1', '[') })).toContain('invalid URL');
    expect(await expectFailure(backup, { DATABASE_URL: source.replace('@', '@127.0.0.1,') })).toContain(
      'several hosts are not supported',
    );
    expect(await expectFailure(backup, { DATABASE_URL: source, PATH: join(fleet.folder, 'data') })).toContain(
      'pg_dump is not on PATH',
    );
    const folder = join(fleet.folder, 'old');
    mkdirSync(folder);
    writeFileSync(join(folder, 'pg_dump'), '#!/bin/sh\necho "pg_dump (PostgreSQL) 9.6.24"\n');
    chmodSync(join(folder, 'pg_dump'), 0o755);
    expect(
      await expectFailure(backup, { DATABASE_URL: source, PATH: `${folder}:${process.env.PATH ?? ''}` }),
    ).toContain('older than the server');
    for (const name of ['new.backup', 'new.backup.partial']) expect(existsSync(join(fleet.folder, name))).toBe(false);
  });
});
