/** Tests PostgreSQL behind the installed PgBouncer. */
import { createTasks } from '@secagg/fixtures/tasks';
import { TestPooler } from '@secagg/fixtures/pgbouncer';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { until } from '@secagg/test-support/wait';
import { pino } from 'pino';
import { listenForAppends } from '../src/replicas/follow-journal';
import { clientOptions, NO_LIMITS, openPool } from '../src/replicas/connect';
import { SessionCheck } from '../src/replicas/session-check';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';

const server = TestPooler.isInstalled ? TestPostgres.start() : undefined;
if (!server) console.error('PgBouncer or PostgreSQL is not installed: skipping the pooler tests');

(server ? describe : describe.skip)('behind PgBouncer', () => {
  const postgres = server as TestPostgres;
  let pooler: TestPooler;
  let url: string;
  /** The direct URL of a database that is also served with transaction pooling. */
  let pooled: URL;

  beforeAll(async () => {
    const direct = postgres.createDatabase();
    pooled = new URL(postgres.createDatabase());
    const target = `host=127.0.0.1 port=${pooled.port} user=secagg`;
    const poolTransactions = ({ pathname }: URL): string =>
      `${target} dbname=${pathname.slice(1)} pool_mode=transaction`;
    pooler = await TestPooler.start({
      databases: [
        `transactions = ${poolTransactions(pooled)}`,
        `shared = ${poolTransactions(new URL(postgres.createDatabase()))}`,
        `* = ${target}`,
      ],
      settings: ['auth_type = any'],
    });
    url = pooler.rewrite(direct);
  });
  afterAll(async () => {
    await pooler.stop();
    postgres.stop();
  });

  const createFleet = (databaseUrl: string): CoordinatorFleet =>
    new CoordinatorFleet({
      store: { createDatabase: () => databaseUrl },
      routers: 4,
      committee: { size: 4, threshold: 2 },
    });
  const inOptions = 'options=-c%20statement_timeout%3D2min%20--lock-timeout%3D9s';

  it.each([
    ['', ['20s', '5s', '10s'], ['0', '0', '0']],
    ['statement_timeout=7000', ['7s', '5s', '10s'], ['7s', '0', '0']],
    ['lock_timeout=0&idle_in_transaction_session_timeout=1min', ['20s', '0', '1min'], ['0', '0', '1min']],
    [inOptions, ['2min', '9s', '10s'], ['0', '0', '0']],
    [`${inOptions}&lock_timeout=3s`, ['2min', '3s', '10s'], ['0', '3s', '0']],
  ])('applies the timeouts for "%s"', async (parameters, usual, inMigration) => {
    const readLimits = async (limits = {}) => {
      const pool = openPool(`${url}?${parameters}`, 1, limits);
      const names = ['statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout'];
      const { rows } = await pool
        .query(`SELECT ${names.map((name) => `current_setting('${name}') AS ${name}`).join()}`)
        .finally(() => pool.end());
      return Object.values(rows[0] as object);
    };
    expect(await readLimits()).toEqual(usual);
    expect(await readLimits(NO_LIMITS)).toEqual(inMigration);
  });

  it('waits longer than a statement timeout in options', () => {
    expect(clientOptions(`${url}?${inOptions}`).query_timeout).toBe(121_000);
  });

  it('names the remedy for other options, which the pooler rejects', async () => {
    const fleet = createFleet(`${url}?options=-csearch_path%3Dapp`);
    await expect(TestCoordinator.start(fleet)).rejects.toThrow(/the pooler rejects a setting.*ALTER ROLE/);
  });

  it('raises a condition with transaction pooling, and continues to run', async () => {
    const running = await TestCoordinator.start(createFleet(new URL('/shared', url).href));
    try {
      await until(() => running.log.some(({ reason }) => reason === 'session_settings_lost'));
      const problem = (await running.client.overview()).due.find(({ reason }) => reason === 'session_settings_lost');
      expect(problem).toMatchObject({ severity: 'due', action: expect.stringContaining('session mode') });
    } finally {
      await running.stop();
    }
  });

  it('reports lost settings in session mode only after a reset', async () => {
    const pools = [openPool(url, 1), openPool(url, 1)];
    const check = new SessionCheck(pools, pino({ level: 'silent' }));
    try {
      for (const pool of pools) await pool.query('SELECT 1');
      await check.run();
      expect(check.listConditions()).toEqual([]);
      await pools[1].query('DISCARD ALL');
      await check.run();
      expect(check.listConditions()).toMatchObject([{ reason: 'session_settings_lost' }]);
    } finally {
      await Promise.all(pools.map((pool) => pool.end()));
    }
  });

  it('reports a migration lock that transaction pooling has left behind', async () => {
    const fleet = createFleet(new URL('/transactions', url).href);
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
    const running = await TestCoordinator.start(createFleet(url));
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
