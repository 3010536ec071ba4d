/** Starts a coordinator on PostgreSQL servers that cannot serve it. No such failure is a bug of the coordinator. */
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PASSWORD, TestPostgres } from '@secagg/fixtures/postgres';
import { forwardUnixSocket } from '@secagg/fixtures/postgres-socket';
import { toStartupFault } from '@secagg/host/faults';
import { until } from '@secagg/test-support/wait';
import pg from 'pg';
import { pino } from 'pino';
import { kyselyOn, openPool } from '../src/replicas/connect';
import { startCoordinator } from '../src/service';
import { migrate, migrations, postgresTypes } from '../src/store/migrations';
import { CoordinatorFleet } from './support/fleet';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the tests of its startup errors');
afterAll(() => server?.stop());
afterEach(() => jest.restoreAllMocks());

const postgres = server as TestPostgres;
const describeOnPostgres = server ? describe : describe.skip;
const fleet = new CoordinatorFleet({ routers: 3, committee: { size: 1, threshold: 1 } });

/** Returns `started`, or the exit status and the message. */
async function start(url: string, logger = pino({ level: 'silent' })): Promise<string> {
  const environment = { SECAGG_CONFIG: fleet.writeConfig(fleet.config()), DATABASE_URL: url };
  try {
    const service = await startCoordinator({}, { logger, environment });
    await service.close();
    return 'started';
  } catch (error) {
    const { exitCode, message } = toStartupFault(error);
    expect(message).not.toContain(PASSWORD);
    expect(message).not.toContain('\n');
    return `${exitCode}: ${message}`;
  }
}

async function query(url: string, text: string): Promise<void> {
  const client = new pg.Client({ connectionString: url });
  await client.connect();
  await client.query(text).finally(() => client.end());
}

/** Advances the clock by 15 seconds on every read, so that the startup timeout expires quickly. */
function hurryClock(): void {
  const now = performance.now.bind(performance);
  let reads = 0;
  jest.spyOn(performance, 'now').mockImplementation(() => now() + 15_000 * reads++);
}

describeOnPostgres('on a database that it cannot use', () => {
  it.each([
    ["another application's tables", 'CREATE TABLE journal (day date)'],
    ['run a newer release', 'CREATE TABLE schema_migrations AS SELECT 999 AS version'],
  ])('exits with 78 and reports "%s"', async (text, statement) => {
    const url = postgres.createDatabase();
    await query(url, statement);
    expect(await start(url)).toMatch(new RegExp(`^78: .*${text}`));
  });

  it('reports an option that the server rejects', async () => {
    expect(await start(`${postgres.createDatabase()}?options=-cnonsense=1`)).toMatch(/^78: .*"nonsense"/);
  });

  it('hides a password whose unencoded slash starts the database name', async () => {
    const { host } = new URL(postgres.createDatabase());
    const output = await start(`postgres://secagg:@${host}/${PASSWORD}@${host}/db`);
    expect(output).toMatch(/^78: .*percent-encode/);
  });
});

describeOnPostgres('on a database with a restricted encoding', () => {
  const createDatabase = async (encoding: string): Promise<string> => {
    const url = postgres.createDatabase();
    await query(url, `CREATE DATABASE ${new URL(url).pathname.slice(1)}_other ENCODING ${encoding} TEMPLATE template0`);
    return `${url}_other`;
  };

  it('rejects a new database on every start, and names the remedy', async () => {
    const url = await createDatabase('LATIN1');
    for (let attempt = 0; attempt < 2; attempt++)
      expect(await start(url)).toMatch(/^78: .*encoding is LATIN1.*CREATE DATABASE secagg ENCODING 'UTF8'/);
  });

  it('accepts SQL_ASCII, which stores any name', async () => {
    expect(await start(await createDatabase('SQL_ASCII'))).toBe('started');
  });

  it('starts on an existing database, with a warning', async () => {
    const url = await createDatabase('LATIN1');
    const db = kyselyOn(openPool(url, 1));
    await migrate(db, postgresTypes, migrations).finally(() => db.destroy());
    const lines: string[] = [];
    expect(await start(url, pino({ level: 'warn' }, { write: (line) => lines.push(line) }))).toBe('started');
    expect(lines.join('')).toMatch(/secagg backup --postgres.*encoding is LATIN1/);
  });
});

describeOnPostgres('on a database whose default isolation is serializable', () => {
  it('runs its statements under read committed', async () => {
    const url = postgres.createDatabase();
    const name = new URL(url).pathname.slice(1);
    await query(url, `ALTER DATABASE ${name} SET default_transaction_isolation = serializable`);
    const pool = openPool(url, 1);
    const { rows } = await pool.query('SHOW transaction_isolation').finally(() => pool.end());
    expect(rows).toEqual([{ transaction_isolation: 'read committed' }]);
  });
});

describeOnPostgres('with a URL that psql accepts', () => {
  it('connects through a Unix socket', async () => {
    const url = postgres.createDatabase();
    const socket = await forwardUnixSocket(url);
    expect(await start(`${socket.rewrite(url)}&connect_timeout=60`).finally(socket.close)).toBe('started');
  });

  it('applies a timeout that has a unit', async () => {
    const pool = openPool(`${postgres.createDatabase()}?statement_timeout=30s&connect_timeout=60`, 1);
    const { rows } = await pool.query('SHOW statement_timeout').finally(() => pool.end());
    expect(rows).toEqual([{ statement_timeout: '30s' }]);
    expect(pool.options).toMatchObject({ query_timeout: 31_000, connectionTimeoutMillis: 60_000 });
  });

  it('warns about an ignored variable', async () => {
    const url = postgres.createDatabase();
    jest.replaceProperty(process, 'env', { ...process.env, PGCHANNELBINDING: 'require' });
    const lines: string[] = [];
    expect(await start(url, pino({}, { write: (line) => lines.push(line) }))).toBe('started');
    expect(lines.join('')).toMatch(/"level":40.*PGCHANNELBINDING/);
  });

  it('states that several hosts are not supported', async () => {
    const url = postgres.createDatabase();
    expect(await start(url.replace('@', `@${new URL(url).host},`))).toMatch(/^78: .*several hosts are not supported/);
  });
});

describeOnPostgres('on a standby', () => {
  let url: string;
  beforeAll(() => {
    url = postgres.createDatabase();
    postgres.restartWith({ 'standby.signal': '' });
  });

  it('exits with 75 if the server stays read-only', async () => {
    hurryClock();
    expect(await start(url)).toMatch(/^75: .*the server is a standby/);
  });

  it('starts once the server is promoted', async () => {
    const ended = jest.spyOn(pg.Pool.prototype, 'end');
    const starting = start(url);
    // Each attempt to migrate ends its own pool.
    await until(() => ended.mock.calls.length > 0);
    postgres.promote();
    expect(await starting).toBe('started');
  });
});

describeOnPostgres('on a server that requires TLS, with a certificate for another name', () => {
  const certificate = join(fleet.folder, 'server.crt');
  const trusted = `sslrootcert=${certificate}`;
  let url: string;
  beforeAll(() => {
    const key = join(fleet.folder, 'server.key');
    const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=instance'.split(' ');
    execFileSync('openssl', [...request, '-keyout', key, '-out', certificate], { stdio: 'pipe' });
    url = postgres.createDatabase();
    postgres.restartWith({
      'server.crt': readFileSync(certificate, 'utf8'),
      'server.key': readFileSync(key, 'utf8'),
      'postgresql.auto.conf': 'ssl = on',
      'pg_hba.conf': [
        'hostssl all guarded all scram-sha-256',
        'host all bound all scram-sha-256',
        'hostssl all plain all password',
        'hostssl all all all trust',
      ].join('\n'),
    });
  });

  it.each([
    ['verify-ca', trusted, 'names another host'],
    ['require', trusted, 'names another host'],
    ['require', '', 'is not trusted'],
    ['prefer', '', 'is not trusted'],
  ])('advises the parameter with which sslmode=%s works (%#)', async (mode, authority, cause) => {
    const strict = `${url}?sslmode=${mode}&${authority}`;
    expect(await start(strict)).toMatch(new RegExp(`^78: .*${cause}.*add uselibpqcompat=true`));
    expect(await start(`${strict}&uselibpqcompat=true`)).toBe('started');
  });

  it('does not advise weaker checks for verify-full', async () => {
    const output = await start(`${url}?sslmode=verify-full&${trusted}`);
    expect(output).toMatch(/^78: .*names another host/);
    expect(output).not.toContain('uselibpqcompat');
  });

  it('requires an authority for verify-ca', async () => {
    expect(await start(`${url}?sslmode=verify-ca&uselibpqcompat=true`)).toMatch(/^78: .*requires sslrootcert/);
  });

  it('advises TLS if the URL has no sslmode', async () => {
    expect(await start(url)).toMatch(/^78: .*add sslmode=verify-full/);
  });

  it('reports a client key that does not match its certificate', async () => {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
    const key = fleet.write('other.key', privateKey.export({ type: 'pkcs8', format: 'pem' }));
    expect(await start(`${url}?sslcert=${certificate}&sslkey=${key}`)).toMatch(/^78: .*client certificate/);
  });

  describe('with channel_binding=require', () => {
    const connectAs = (user: string, mode: string) =>
      start(`${url.replace('//secagg:', `//${user}:`)}?sslmode=${mode}&channel_binding=require`);
    beforeAll(async () => {
      for (const user of ['bound', 'plain'])
        await query(`${url}?sslmode=no-verify`, `CREATE ROLE ${user} LOGIN SUPERUSER PASSWORD '${PASSWORD}'`);
    });

    it('starts with TLS and SCRAM', async () => expect(await connectAs('bound', 'no-verify')).toBe('started'));

    it.each([
      ['SCRAM without TLS', 'bound', 'disable'],
      ['a cleartext password', 'plain', 'no-verify'],
      ['no authentication', 'secagg', 'no-verify'],
    ])('rejects %s', async (_name, user, mode) => {
      expect(await connectAs(user, mode)).toMatch(/^78: .*channel_binding=require needs TLS/);
    });
  });

  it('advises %2B only if a password parameter is rejected', async () => {
    const guarded = `${url.replace('//secagg:', '//guarded:')}?sslmode=no-verify`;
    expect(await start(`${guarded}&password=a+b`)).toMatch(/^78: .*authentication failed.*%2B/);
    expect(await start(guarded)).not.toContain('%2B');
  });

  it.each([
    ['guarded', 'requires a password'],
    [`guarded:${PASSWORD}`, 'authentication failed'],
  ])('reports missing or wrong credentials (%#)', async (credentials, text) => {
    const guarded = `${url.replace(`secagg:${PASSWORD}`, credentials)}?sslmode=no-verify`;
    expect(await start(guarded)).toMatch(new RegExp(`^78: .*${text}`));
  });
});
