/** Restores backups across versions of PostgreSQL's client tools. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import { TestPooler } from '@secagg/fixtures/pgbouncer';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { createCommandRunner } from '../support/command-runner';
import { Fleet } from '../support/fleet';
import { type HostedDatabase, HostedService } from '../support/hosted-database';

type Environment = Record<string, string>;

const NEWER_TOOLS = join(homedir(), '.cache/secagg-tools/postgresql-18/bin');
const OWN_PATH = process.env.PATH ?? '';
const NEWER_PATH = `${NEWER_TOOLS}${delimiter}${OWN_PATH}`;

/** Starts a server, unless it is so recent that the newer tools can restore into it directly. */
function startOlderServer(): TestPostgres | undefined {
  const started = TestPooler.isInstalled && existsSync(NEWER_TOOLS) ? TestPostgres.start() : undefined;
  if (!started) return undefined;
  const args = ['-XAtc', 'SHOW server_version_num', started.createDatabase()];
  if (Number(execFileSync(join(NEWER_TOOLS, 'psql'), args)) < 170_000) return started;
  started.stop();
  return undefined;
}

const server = startOlderServer();
if (!server) console.error('PgBouncer, PostgreSQL 15 or 16, or its tools 18 are missing: skipping the tests of dumps');

const fleet = new Fleet();
const { secagg, expectFailure } = createCommandRunner(() => fleet.root);

beforeAll(async () => {
  // On PostgreSQL, the coordinator uses the database's clock, so the test cannot skip a period.
  await fleet.initialise({ options: '--models m', hasPeriods: false });
  await (await fleet.startCoordinator({ SECAGG_DATA_DIR: fleet.at('embedded') })).stop();
  await fleet.secagg('backup', 'embedded', 'embedded.backup');
});
afterAll(async () => {
  await fleet.close();
  server?.stop();
});

(server ? describe : describe.skip)('with PostgreSQL behind a pooler and TLS', () => {
  const postgres = server as TestPostgres;
  /** A row that looks like the statement that a restore removes from the script's header. */
  const NOTE = 'SET transaction_timeout = 0;';
  let hosted: HostedService;
  let database: HostedDatabase;
  let own: Environment;
  let newer: Environment;
  let firstRound: number;
  let content: object[];

  const readContent = async (): Promise<object[]> => [
    ...(await database.query('SELECT id, type, md5(body) FROM app.journal ORDER BY id')),
    ...(await database.query('SELECT note FROM app.a_note')),
  ];
  const listTables = (schema: string): Promise<object[]> =>
    database.query(`SELECT tablename FROM pg_tables WHERE schemaname = '${schema}'`);

  async function expectRestored(file: string, environment: Environment): Promise<string> {
    const ended = await secagg(['restore', '--postgres', file], environment);
    expect(ended).toMatchObject({ code: 0, err: '' });
    expect(await readContent()).toEqual(content);
    return ended.out;
  }

  async function expectRejected(file: string, environment: Environment, message: string | RegExp): Promise<void> {
    expect(await expectFailure(['restore', '--postgres', file], environment)).toMatch(message);
    expect(await listTables('app')).toEqual([]);
  }

  /** Replaces a tool with a shell script, in which the real tools are on PATH. */
  function replaceTool(name: string, script: string, environment = newer): Environment {
    const directory = mkdtempSync(fleet.at('tools-'));
    writeFileSync(join(directory, name), `#!/bin/sh\nPATH='${environment.PATH}'\n${script}\n`, { mode: 0o755 });
    return { ...environment, PATH: `${directory}${delimiter}${environment.PATH}` };
  }
  const editScript = (command: string): Environment => replaceTool('pg_restore', `pg_restore "$@" | sed '${command}'`);

  beforeAll(async () => {
    hosted = await HostedService.start(postgres, fleet.root);
    database = await hosted.createDatabase();
    const DATABASE_URL = `${hosted.pooler.rewrite(database.url)}?sslmode=verify-full&sslrootcert=${hosted.authority}`;
    [own, newer] = [OWN_PATH, NEWER_PATH].map((PATH) => ({ DATABASE_URL, PATH }));
    await fleet.startCoordinator({ DATABASE_URL });
    await fleet.enrol();
    await fleet.startNodes();
    firstRound = await fleet.runRound();
    await fleet.coordinator?.stop();

    // Every dump names a tablespace that no longer exists at the restore.
    const adminUrl = database.url.replace(/app:.*@/, 'secagg@');
    const createTablespace = ['-cSET allow_in_place_tablespaces = on', "-cCREATE TABLESPACE large LOCATION ''"];
    execFileSync('psql', ['-X', ...createTablespace, adminUrl]);
    await database.query(`ALTER TABLE app.journal SET TABLESPACE large;
      CREATE SCHEMA other AUTHORIZATION app; CREATE TABLE other.journal ();
      SET ROLE app; CREATE TABLE app.a_note AS SELECT '${NOTE}' AS note`);
    content = await readContent();
    expect(await secagg(['backup', '--postgres', 'own.backup'], own)).toMatchObject({ code: 0 });
    expect(await secagg(['backup', '--postgres', 'newer.backup'], newer)).toMatchObject({ code: 0 });
    execFileSync(join(NEWER_TOOLS, 'pg_dump'), ['--format=custom', `--file=${fleet.at('whole.backup')}`, adminUrl]);
    await database.query('DROP TABLE other.journal, app.journal CASCADE');
    await database.query('DROP TABLESPACE large');
  });
  beforeEach(() => database.empty());
  afterAll(async () => {
    await fleet.coordinator?.stop();
    await hosted.pooler.stop();
  });

  it.each(['own.backup', 'embedded.backup'])('rejects a damaged copy of %s', async (file) => {
    // Neither format notices a change to the name of a column.
    writeFileSync(fleet.at('damaged'), readFileSync(fleet.at(file), 'latin1').replaceAll('nonce', 'nonse'), 'latin1');
    await expectRejected('damaged', own, 'does not match its digest');
  });

  describe("with the server's own tools", () => {
    it('needs neither psql nor the old tablespace', async () =>
      expect(await expectRestored('own.backup', replaceTool('psql', 'exit 1', own))).not.toContain('not verified'));

    it('names the tools that a newer dump needs', () =>
      expectRejected('newer.backup', own, 'at least as recent as the pg_dump'));
  });

  describe('with newer tools', () => {
    it.each(['own.backup', 'newer.backup'])('restores %s, whatever .psqlrc contains', async (file) => {
      const HOME = mkdtempSync(fleet.at('home-'));
      writeFileSync(join(HOME, '.psqlrc'), 'SET default_transaction_read_only = on;');
      expect(await expectRestored(file, { ...newer, HOME })).not.toContain('not verified');
    });

    it("restores only the coordinator's schema from a whole database", async () => {
      await expectRestored('whole.backup', newer);
      expect(await listTables('other')).toEqual([]);
    });

    it('runs nothing if pg_restore fails', () =>
      expectRejected(
        'newer.backup',
        replaceTool('pg_restore', 'pg_restore "$@"; [ $1 != --file=- ]'),
        'pg_restore failed',
      ));

    it.each([
      ['fails at its last statement', 's|^COMMIT;|SELECT 1/0; &|', 'division by zero'],
      ['is truncated', '/^COMMIT;/,$d', 'does not exist'],
      ['has a command for psql', String.raw`s/^COMMIT;/\\echo/`, 'backslash commands are restricted'],
      ['is not restricted', '/restrict /d', '17.6 or later'],
    ])('commits nothing if the script %s', (_, edit, message) =>
      expectRejected('newer.backup', editScript(edit), message),
    );

    it('names TMPDIR if it cannot write the script', async () => {
      const { err } = await secagg(['restore', '--postgres', 'newer.backup'], { ...newer, TMPDIR: fleet.at('none') });
      expect(err).toMatch(/cannot write the SQL script.*set TMPDIR/);
    });

    it('leaves no script behind if it is killed', async () => {
      const TMPDIR = mkdtempSync(fleet.at('temporary-'));
      const killing = replaceTool(
        'psql',
        `[ $1 = --version ] && exec psql $1; touch '${TMPDIR}/killed'; kill -KILL $PPID`,
      );
      await secagg(['restore', '--postgres', 'newer.backup'], { ...killing, TMPDIR });
      expect(readdirSync(TMPDIR)).toEqual(['killed']);
    });

    it('publishes a verified round after restoring a dump', async () => {
      await expectRestored('newer.backup', newer);
      const coordinator = await fleet.startCoordinator({ DATABASE_URL: newer.DATABASE_URL });
      await fleet.operate('fleet publish');
      const round = await fleet.runRound();
      expect(round).toBeGreaterThan(firstRound);
      // The command fails unless the round verifies.
      for (const number of [firstRound, round])
        await fleet.secagg('audit', fleet.url, '--round', `${number}`, '--json');
      await coordinator.stop();
    });

    it('retains a restore after a crash, although commits are asynchronous', async () => {
      await expectRestored('newer.backup', newer);
      postgres.kill();
      postgres.startAgain();
      expect(await readContent()).toEqual(content);
    });
  });
});
