/** Breaks each background task of a coordinator in turn, and reads its status. */
import { TestPostgres } from '@secagg/fixtures/postgres';
import { speedUpFailures } from '@secagg/fixtures/tasks';
import { SecaggError } from '@secagg/schema';
import { eventually } from '@secagg/test-support/wait';
import pg from 'pg';
import { JoiningPeriod } from '../src/fleet/joining';
import { SiteCertificate } from '../src/monitoring/site-certificate';
import { CoordinatorJournal } from '../src/journal/journal';
import { kyselyOn, openPool } from '../src/replicas/connect';
import { ReplicaStore } from '../src/replicas/replica-store';
import { SessionCheck } from '../src/replicas/session-check';
import { SharedContributionStore } from '../src/replicas/shared-contributions';
import { ContactStore } from '../src/store/contact-store';
import { migrate, migrations, postgresTypes } from '../src/store/migrations';
import { RoundStore } from '../src/store/round-store';
import { SummaryStore } from '../src/store/summary-store';
import { TASKS } from '../src/tasks';
import { CoordinatorFleet, type Store } from './support/fleet';
import { HttpRouter, operatorRequest } from './support/parties';
import { TestCoordinator } from './support/test-coordinator';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the tests of failing tasks on it');
afterAll(() => server?.stop());

let fleet: CoordinatorFleet;
let running: TestCoordinator;
let pool: pg.Pool | undefined;

afterEach(async () => {
  jest.restoreAllMocks();
  await running.stop();
  await pool?.end();
  pool = undefined;
});

/** Causes a fault, and returns the function that repairs it. */
type Fault = () => Promise<() => unknown>;

const rejectStatement =
  (event: string, when?: string): Fault =>
  async () => {
    const scope = when ? `FOR EACH ROW WHEN (${when})` : '';
    await pool?.query(`
      CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS
        $$ BEGIN RAISE EXCEPTION 'planted fault' USING DETAIL = 'a private value'; END $$;
      CREATE TRIGGER reject BEFORE ${event} ${scope} EXECUTE FUNCTION reject()`);
    return () =>
      pool?.query(
        'CREATE OR REPLACE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NEW; END $$',
      );
  };
const rejectEvent = (type: string): Fault => rejectStatement('INSERT ON journal', `NEW.type = '${type}'`);

const breakMethod =
  <T extends object>(prototype: T, name: keyof T): Fault =>
  async () => {
    const spy = jest.spyOn(prototype as Record<string, () => unknown>, name as string).mockImplementation(() => {
      throw new Error('planted fault');
    });
    return () => spy.mockRestore();
  };

const rejectListen: Fault = async () => {
  const { query } = pg.Client.prototype as { query: (...args: unknown[]) => unknown };
  const spy = jest.spyOn(pg.Client.prototype, 'query').mockImplementation(function (this: unknown, ...args: unknown[]) {
    return String(args[0]).startsWith('LISTEN') ? Promise.reject(new Error('planted fault')) : query.apply(this, args);
  });
  return () => spy.mockRestore();
};

async function startRound() {
  running.startCommittee(1);
  await running.waitForEpoch();
  const request = operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster: fleet.cluster });
  return running.client.startRound(fleet.cluster, request);
}

async function fillRound(): Promise<void> {
  const open = await startRound();
  for (const router of fleet.routers.map((identity) => new HttpRouter(fleet.view, identity)))
    await router.send(running.client, open, router.build(open, 3));
}

async function contributeTwice(): Promise<void> {
  const open = await startRound();
  const [first, second] = [0, 1].map(() => new HttpRouter(fleet.view, fleet.routers[0]));
  await first.send(running.client, open, first.build(open, 3));
  await expect(second.send(running.client, open, second.build(open, 4))).rejects.toMatchObject({ code: 'duplicate' });
}

async function awaitSchedule(): Promise<void> {
  running.startCommittee(1);
  await running.client.connectRouters();
  // A round starts only while routers are waiting for it.
  running.client.waitForFirstRound().catch(() => undefined);
}

interface Case {
  readonly fault: Fault;
  /** Gives the task something to do. */
  readonly act?: () => Promise<unknown>;
  readonly plan?: object;
}

const scheduled = { trigger: { kind: 'interval', everyMs: 3_600_000 } };
const ON_BOTH: Record<string, Case> = {
  readiness: {
    fault() {
      // Otherwise, the start itself would call the broken method.
      jest.spyOn(JoiningPeriod.prototype, 'defer').mockReturnValue();
      return breakMethod(JoiningPeriod.prototype, 'check')();
    },
  },
  site_certificate: { fault: breakMethod(SiteCertificate.prototype, 'refresh') },
  contacts: { fault: breakMethod(ContactStore.prototype, 'read') },
  regression_report: { fault: breakMethod(SummaryStore.prototype, 'listRounds') },
};
const ON_SQLITE: Record<string, Case> = {
  ...ON_BOTH,
  retention: { fault: breakMethod(RoundStore.prototype, 'pruneRecords') },
  round_record: { fault: breakMethod(RoundStore.prototype, 'finishRound'), act: fillRound },
};
const ON_POSTGRES: Record<string, Case> = {
  ...ON_BOTH,
  retention: { fault: rejectStatement('DELETE ON finished_rounds') },
  epoch_renewal: { fault: rejectEvent('epoch-started') },
  round_start: { fault: rejectEvent('round-announced'), act: awaitSchedule, plan: scheduled },
  round_progress: { fault: rejectEvent('round-closed'), act: fillRound },
  round_sums: { fault: rejectStatement('INSERT ON partial_sums'), act: fillRound },
  round_record: { fault: rejectStatement('INSERT ON finished_rounds'), act: fillRound },
  round_cleanup: { fault: rejectStatement('DELETE ON partial_sums'), act: fillRound },
  evidence: { fault: rejectEvent('misbehaviour-proven'), act: contributeTwice },
  task_queue: { fault: rejectStatement('UPDATE ON tasks') },
  journal_poll: { fault: breakMethod(SharedContributionStore.prototype, 'refreshCounts') },
  journal_notifications: { fault: rejectListen },
  session_check: { fault: breakMethod(SessionCheck.prototype, 'run') },
  shared_polls: { fault: rejectStatement('INSERT ON waiting_routers', 'length(NEW.cluster) > 10'), plan: scheduled },
  shared_activity: { fault: rejectStatement('INSERT ON waiting_routers', "NEW.cluster = 'members'") },
  shared_clusters: {
    fault: async () => {
      const spy = jest.spyOn(ReplicaStore.prototype, 'sharedClusters').mockRejectedValue(new Error('planted fault'));
      return () => spy.mockRestore();
    },
  },
};

/** Creates the fleet and its tables, causes the fault, and starts the coordinator. Returns the fault's repair. */
async function start(store: Store, { fault, plan }: Case): Promise<() => unknown> {
  fleet = new CoordinatorFleet({ store, routers: 3, committee: { size: 1, threshold: 1 } });
  fleet.planError(/planted fault/);
  if (fleet.databaseUrl !== undefined) {
    pool = openPool(fleet.databaseUrl, 1);
    await migrate(kyselyOn(pool), postgresTypes, migrations);
  }
  const repair = await fault();
  running = await TestCoordinator.start(fleet, fleet.config({ leaseMs: 500, finishedRoundRetentionMs: 0 }, plan));
  return repair;
}

/** A request fails if it coincides with a transaction that the fault rolls back. */
const readDue = () =>
  running.client.overview().then(
    ({ due }) => due,
    () => undefined,
  );
const listFailing = async () => (await readDue())?.filter(({ reason }) => reason === 'task_failing');
const countInternal = async () =>
  Number(/^secure_agg_failures_total\{reason="internal"\} (\d+)/m.exec(await running.client.readMetrics())?.[1]);

function testCases(store: Store, cases: Record<string, Case>): void {
  it.each(Object.entries(cases))('names %s while it fails, and then clears it', async (name, found) => {
    speedUpFailures(name);
    const repair = await start(store, found);
    await found.act?.();
    // The journal's poll fails too if it shares a transaction that the fault rolls back.
    const listOwn = async () =>
      (await listFailing())?.filter(({ detail }) => name === 'journal_poll' || !detail.includes('task journal_poll '));
    let failing = await listOwn();
    await eventually('the condition', async () => Boolean((failing = await listOwn())?.length));
    expect(failing).toEqual([
      expect.objectContaining({ severity: 'due', detail: expect.stringMatching(`task ${name} .*planted fault`) }),
    ]);
    expect(await countInternal()).toBeGreaterThan(0);
    await eventually('readiness', async () => (await running.client.read('/readyz/store')).ok);
    expect(JSON.stringify([failing, running.log])).not.toContain('a private value');
    expect(running.log).not.toContainEqual(expect.objectContaining({ msg: 'the database is unavailable' }));

    await repair();
    await eventually('the end of the condition', async () => (await listFailing())?.length === 0);
  });
}

describe('on the embedded database', () => testCases('sqlite', ON_SQLITE));

it('identifies itself to the doctor while its commits fail', async () => {
  await start('sqlite', { fault: async () => () => undefined });
  const rolledBack = new SecaggError('unavailable', 'planted fault');
  jest.spyOn(CoordinatorJournal.prototype, 'reading').mockReturnValue(() => Promise.reject(rolledBack));
  expect(await running.client.service({ attempts: 1 })).toMatchObject({ title: 'Secagg coordinator' });
});

(server ? describe : describe.skip)('on PostgreSQL', () => {
  const postgres = server as TestPostgres;
  testCases(postgres, ON_POSTGRES);

  it('remains ready while its clean-up fails, and logs the SQLSTATE', async () => {
    expect(Object.keys(ON_POSTGRES).sort()).toEqual(
      Object.values(TASKS)
        .map(({ name }) => name)
        .sort(),
    );
    speedUpFailures('retention');
    await start(postgres, ON_POSTGRES.retention);
    await eventually('the condition', async () => Boolean((await listFailing())?.length));
    expect((await running.client.read('/readyz')).status).toBe(200);
    expect(running.log).toContainEqual(
      expect.objectContaining({ msg: 'a database statement failed', sqlstate: 'P0001' }),
    );
  });

  it('reports only the outage if the database becomes read-only', async () => {
    await start(postgres, { fault: async () => () => undefined });
    fleet.planOutage();
    const hasOutage = async () => (await readDue())?.some(({ reason }) => reason === 'store_unwritable');
    const setReadOnly = async (value: string): Promise<void> => {
      await pool?.query(`ALTER SYSTEM SET default_transaction_read_only = ${value}`);
      await pool?.query('SELECT pg_reload_conf()');
    };
    await setReadOnly('on');
    try {
      // Nothing has probed or scraped the coordinator.
      await eventually('the outage', async () => (await hasOutage()) === true);
      const failures = speedUpFailures('task_queue');
      await eventually('further failures', () => failures.count() > 4);
      expect(await listFailing()).toEqual([]);
    } finally {
      await setReadOnly('off');
    }
    await eventually('the end of the outage', async () => (await hasOutage()) === false);
    expect(await listFailing()).toEqual([]);
  });
});
