/** Tests PostgreSQL behind the installed PgBouncer. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createTasks } from '@secagg/fixtures/tasks';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { freePort } from '@secagg/test-support/ports';
import { until } from '@secagg/test-support/wait';
import { pino } from 'pino';
import { listenForAppends } from '../src/replicas/follow-journal';
import { NO_LIMITS, openPool } from '../src/replicas/connect';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';

const program = ['/usr/sbin/pgbouncer', '/usr/bin/pgbouncer'].find((path) => existsSync(path));
const server = program === undefined ? undefined : TestPostgres.start();
if (!server) console.error('PgBouncer or PostgreSQL is not installed: skipping the pooler tests');

(server ? describe : describe.skip)('behind PgBouncer', () => {
  const postgres = server as TestPostgres;
  let folder: string;
  let pooler: ChildProcess;
  let url: string;
  /** The direct URL of a database that is also served with transaction pooling. */
  let pooled: URL;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'secagg-pooler-'));
    const direct = new URL(postgres.createDatabase());
    pooled = new URL(postgres.createDatabase());
    const port = await freePort();
    const file = join(folder, 'pgbouncer.ini');
    writeFileSync(
      file,
      `[databases]
transactions = host=127.0.0.1 port=${direct.port} user=secagg dbname=${pooled.pathname.slice(1)} pool_mode=transaction
* = host=127.0.0.1 port=${direct.port} user=secagg
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = ${port}
unix_socket_dir =
auth_type = any
pool_mode = session
`,
    );
    chmodSync(folder, 0o755);
    // PgBouncer does not run as root.
    const user = process.getuid?.() === 0 ? ['-u', 'nobody'] : [];
    pooler = spawn(program as string, ['-q', ...user, file], { stdio: 'ignore' });
    direct.port = String(port);
    url = direct.href;
    const pool = openPool(url, 1);
    await until(() =>
      pool.query('SELECT 1').then(
        () => true,
        () => false,
      ),
    );
    await pool.end();
  });
  afterAll(async () => {
    pooler.kill('SIGKILL');
    await once(pooler, 'exit');
    postgres.stop();
    rmSync(folder, { recursive: true });
  });

  it('applies the default session timeouts and those in the URL', async () => {
    const readLimits = async (of: string, limits = {}) => {
      const pool = openPool(of, 1, limits);
      const names = ['statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout'];
      const { rows } = await pool.query(
        `SELECT ${names.map((name) => `current_setting('${name}') AS ${name}`).join()}`,
      );
      await pool.end();
      return Object.values(rows[0] as object);
    };
    expect(await readLimits(url)).toEqual(['20s', '5s', '10s']);
    expect(await readLimits(url, NO_LIMITS)).toEqual(['0', '0', '0']);
    const direct = postgres.createDatabase();
    expect(await readLimits(`${direct}?statement_timeout=7000`)).toEqual(['7s', '5s', '10s']);
  });

  it('reports a migration lock that transaction pooling has left behind', async () => {
    const fleet = new CoordinatorFleet({
      store: { createDatabase: () => new URL('/transactions', url).href },
      routers: 4,
      committee: { size: 4, threshold: 2 },
    });
    await (await TestCoordinator.start(fleet)).stop();
    let log = '';
    const logger = pino({}, { write: (line: string) => void (log += line) });
    // Connect directly, because the pooler might assign the connection that holds the lock.
    const starting = TestCoordinator.start(fleet, { ...fleet.config(), databaseUrl: pooled.href }, { logger });
    await until(() => log.includes('migration lock'));
    expect(log).toContain('transaction pooling');
    const pool = openPool(pooled.href, 1);
    await pool.query("SELECT pg_terminate_backend(pid) FROM pg_locks WHERE locktype = 'advisory' AND granted");
    await pool.end();
    await (await starting).stop();
  });

  it('delivers notifications and starts an epoch', async () => {
    let heard = 0;
    const stop = listenForAppends(url, createTasks(), () => (heard += 1));
    const fleet = new CoordinatorFleet({
      store: { createDatabase: () => url },
      routers: 4,
      committee: { size: 4, threshold: 2 },
    });
    const running = await TestCoordinator.start(fleet);
    try {
      await until(() => heard > 0);
      heard = 0;
      running.startCommittee(4);
      await running.waitForEpoch();
      await until(() => heard > 0);
    } finally {
      await running.stop();
      await stop();
    }
  });
});
