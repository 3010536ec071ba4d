/** If the coordinator supports a database URL, `backup` and `restore` work with the same URL. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { delimiter } from 'node:path';
import { TestPooler } from '@secagg/fixtures/pgbouncer';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { createCommandRunner } from '../support/command-runner';
import { Fleet } from '../support/fleet';
import { APP_PASSWORD, type HostedDatabase, HostedService } from '../support/hosted-database';

const server = TestPooler.isInstalled ? TestPostgres.start() : undefined;
if (!server) console.error('PgBouncer or PostgreSQL is not installed: skipping the tests of a hosted database');

type Environment = Record<string, string>;

/** `AUTHORITY`, `CERTIFICATE` and `KEY` stand for the paths of files. */
const URLS: [address: 'pooler' | 'server', parameters: string, environment?: Environment][] = [
  ['pooler', 'sslmode=verify-full&sslrootcert=AUTHORITY'],
  ['pooler', 'sslmode=require', { NODE_EXTRA_CA_CERTS: 'AUTHORITY' }],
  ['pooler', 'sslmode=require&uselibpqcompat=true&statement_timeout=30s&lock_timeout=9s'],
  ['pooler', 'ssl=true&options=-c%20statement_timeout%3D2min', { NODE_EXTRA_CA_CERTS: 'AUTHORITY' }],
  ['pooler', '', { PGSSLMODE: 'no-verify' }],
  ['pooler', 'sslmode=no-verify&sslrootcert=CERTIFICATE'],
  ['server', ''],
  ['server', 'ssl=false'],
  ['server', 'sslrootcert=AUTHORITY&sslcert=CERTIFICATE&sslkey=KEY&channel_binding=require'],
  ['server', 'sslmode=disable&options=-c search_path=app -c lock_timeout=9s'],
];

(server ? describe : describe.skip)('on a hosted database', () => {
  const postgres = server as TestPostgres;
  let fleet: Fleet;
  let hosted: HostedService;
  let backups = 0;

  beforeAll(async () => {
    fleet = new Fleet();
    hosted = await HostedService.start(postgres, fleet.root);
    // On PostgreSQL, the coordinator uses the database's clock, so the test cannot skip a period.
    await fleet.initialise({ options: '--models m', hasPeriods: false });
  });
  afterAll(async () => {
    await fleet.close();
    await hosted.pooler.stop();
    postgres.stop();
  });

  const { secagg, expectFailure } = createCommandRunner(() => fleet.root);
  const fillInPaths = (text: string): string =>
    text
      .replace('AUTHORITY', hosted.authority)
      .replace('CERTIFICATE', hosted.client.certificate)
      .replace('KEY', hosted.client.key);
  const getPooledUrl = ({ url }: HostedDatabase): string =>
    `${hosted.pooler.rewrite(url)}?sslmode=verify-full&sslrootcert=${hosted.authority}`;
  const readJournal = (database: HostedDatabase, schema = 'app'): Promise<object[]> =>
    database.query(`SELECT id, type, md5(body) FROM "${schema}".journal ORDER BY id`);

  /** Returns the name of the new backup. */
  async function backUp(environment: Environment): Promise<string> {
    const file = `${++backups}.backup`;
    expect(await secagg(['backup', '--postgres', file], environment)).toMatchObject({ code: 0 });
    return file;
  }

  async function restore(file: string, environment: Environment): Promise<void> {
    expect(await secagg(['restore', '--postgres', file], environment)).toMatchObject({ code: 0 });
  }

  /** Returns a database on which a coordinator has run, and the settings for it. */
  async function createUsedDatabase(schema?: string): Promise<[HostedDatabase, Environment]> {
    const database = await hosted.createDatabase(schema);
    const environment = { DATABASE_URL: getPooledUrl(database) };
    await (await fleet.startCoordinator(environment)).stop();
    return [database, environment];
  }

  it.each(URLS.map(([address, parameters, variables = {}]) => [address, parameters, variables] as const))(
    'backs up and restores through the %s with "%s" and %j',
    async (address, parameters, variables) => {
      const database = await hosted.createDatabase();
      const base = address === 'pooler' ? hosted.pooler.rewrite(database.url) : database.url;
      const environment = {
        ...Object.fromEntries(Object.entries(variables).map(([name, value]) => [name, fillInPaths(value)])),
        DATABASE_URL: `${base}?${fillInPaths(parameters)}`,
      };
      // Node.js reads NODE_EXTRA_CA_CERTS only when a process starts.
      await (await fleet.startCoordinator(environment, findShippedProgram)).stop();
      const TMPDIR = fleet.at(`temporary-${backups}`);
      mkdirSync(TMPDIR);
      const file = await backUp({ ...environment, TMPDIR, HOME: TMPDIR });
      const journal = await readJournal(database);
      await database.empty();
      await restore(file, { ...environment, TMPDIR, HOME: TMPDIR });
      expect(journal).not.toEqual([]);
      expect(await readJournal(database)).toEqual(journal);
      expect(readdirSync(TMPDIR)).toEqual([]);
    },
  );

  it('restores a schema whose name needs quotes', async () => {
    const [database, environment] = await createUsedDatabase('Our fleet');
    const [file, journal] = [await backUp(environment), await readJournal(database, 'Our fleet')];
    await database.empty();
    await restore(file, environment);
    expect(await readJournal(database, 'Our fleet')).toEqual(journal);
  });

  describe('with a backup', () => {
    let database: HostedDatabase;
    let environment: Environment;
    let file: string;
    let journal: object[];
    beforeAll(async () => {
      [database, environment] = await createUsedDatabase();
      file = await backUp(environment);
      journal = await readJournal(database);
    });

    it('rejects a schema that is not empty', async () => {
      expect(await expectFailure(['restore', '--postgres', file], environment)).toContain('is not empty');
    });

    it('advises unsetting a PGSSLROOTCERT that distrusts the server', async () => {
      const url = environment.DATABASE_URL.replace(/&sslrootcert.*/, '');
      const trusting = { DATABASE_URL: url, NODE_EXTRA_CA_CERTS: hosted.authority };
      const PGSSLROOTCERT = hosted.client.certificate;
      const { err } = await secagg(['backup', '--postgres', 'none.backup'], { ...trusting, PGSSLROOTCERT });
      expect(err).toMatch(/certificate verify failed[^]*unset PGSSLROOTCERT/);
    });

    it('advises %2B if a password parameter is rejected', async () => {
      const withPassword = (text: string) => ({
        DATABASE_URL: `${environment.DATABASE_URL.replace(`:${APP_PASSWORD}`, '')}&password=${text}`,
      });
      const command = ['backup', '--postgres', 'none.backup'];
      expect(await expectFailure(command, withPassword(APP_PASSWORD))).toContain('%2B');
      await expect(fleet.startCoordinator(withPassword(APP_PASSWORD))).rejects.toThrow(/authentication failed.*%2B/);
      await backUp(withPassword(APP_PASSWORD.replace('+', '%2B')));
    });

    it("restores only the coordinator's schema from a dump of the whole database", async () => {
      await database.query('CREATE SCHEMA other AUTHORIZATION app; CREATE TABLE other.journal ()');
      const adminUrl = database.url.replace(/app:.*@/, 'secagg@');
      execFileSync('pg_dump', ['--format=custom', `--file=${fleet.at('whole.backup')}`, adminUrl]);
      await database.query('DROP TABLE other.journal');
      await database.empty();
      await restore('whole.backup', environment);
      expect(await readJournal(database)).toEqual(journal);
      expect(await database.query("SELECT FROM pg_tables WHERE schemaname = 'other'")).toEqual([]);
    });

    it('fails if the server loses the tables before the restore is durable', async () => {
      await database.empty();
      mkdirSync(fleet.at('bin'));
      const script = `#!/bin/sh
        PATH='${process.env.PATH}'
        pg_restore "$@" || exit
        case "$1" in --single-transaction) psql -qc 'DROP TABLE journal CASCADE';; esac`;
      writeFileSync(fleet.at('bin', 'pg_restore'), script, { mode: 0o755 });
      const PATH = `${fleet.at('bin')}${delimiter}${process.env.PATH}`;
      expect(await expectFailure(['restore', '--postgres', file], { ...environment, PATH })).toMatch(
        /journal.*not exist/,
      );
    });

    it('retains a restore after a crash, although commits are asynchronous by default', async () => {
      await database.empty();
      await restore(file, environment);
      postgres.kill();
      postgres.startAgain();
      expect(await readJournal(database)).toEqual(journal);
      expect(await database.query('SELECT FROM app.backup_mark')).toHaveLength(1);
    });
  });

  it("moves an embedded database without touching another schema's tables", async () => {
    const [database, environment] = await createUsedDatabase();
    // The tables of another coordinator are now later in the user's search path.
    await database.query(
      'DROP SCHEMA public CASCADE; ALTER SCHEMA app RENAME TO public; CREATE SCHEMA app AUTHORIZATION app',
    );
    const adminUrl = database.url.replace(/app:.*@/, 'secagg@');
    const dumpOthers = (): string =>
      execFileSync('pg_dump', ['--exclude-schema=app', adminUrl], { encoding: 'utf8' }).replace(
        /^\\\w*restrict .*/gm,
        '',
      );
    const before = dumpOthers();
    await (await fleet.startCoordinator({ SECAGG_DATA_DIR: fleet.at('embedded') })).stop();
    await fleet.secagg('backup', 'embedded', 'embedded.backup');
    await restore('embedded.backup', environment);
    expect(await readJournal(database)).not.toEqual([]);
    expect(dumpOthers()).toBe(before);
  });

  it('publishes a round before and after a restore', async () => {
    const database = await hosted.createDatabase();
    const environment = { DATABASE_URL: getPooledUrl(database) };
    await fleet.startCoordinator(environment);
    await fleet.enrol();
    await fleet.startNodes();
    const first = await fleet.runRound();
    const result = await fleet.readResult(first);
    const file = await backUp(environment);
    await fleet.coordinator?.stop();
    await database.empty();
    await restore(file, environment);
    await fleet.startCoordinator(environment);
    await fleet.operate('fleet publish');
    expect(await fleet.runRound()).toBeGreaterThan(first);
    expect(await fleet.readResult(first)).toEqual(result);
    expect(JSON.stringify((await fleet.client.overview()).due)).not.toContain('session_settings_lost');
    expect(await database.query('SELECT note FROM public.notes')).toEqual([{ note: 'of the administrator' }]);
  });
});
