/** Makes a real database fail to store a round's outcome. No router may pay for a further round of that cluster. */
import { execFileSync } from 'node:child_process';
import { closeSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { speedUpFailures } from '@secagg/fixtures/tasks';
import { isOpenable } from '@secagg/protocol/internal/core/coordinator/open-sums';
import { type ClusterHash, createClusterHash, type OpenRound } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { eventually } from '@secagg/test-support/wait';
import pg from 'pg';
import { TaskRunner } from '../src/replicas/tasks';
import { RoundTriggers } from '../src/schedule/start-rounds';
import { CoordinatorFleet, type Store } from './support/fleet';
import { HttpMember, HttpRouter, operatorRequest } from './support/parties';
import { TestCoordinator } from './support/test-coordinator';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the tests of unstored rounds on it');
afterAll(() => server?.stop());

const OTHER = createClusterHash('other', 'a-salt-for-tests-only');
const SCHEDULE = { trigger: { kind: 'interval', everyMs: 100, maxSkippedIntervals: 0, spreadBudget: false } };

let fleet: CoordinatorFleet;
let coordinator: TestCoordinator;
let running: TestCoordinator[];
let polling: AbortController;
let member: HttpMember;
let serving: Promise<void> | undefined;

function createFleet(store: Store): void {
  fleet = new CoordinatorFleet({ store, routers: 3, committee: { size: 1, threshold: 1 }, otherClusters: [OTHER] });
  fleet.planError(/planted fault/);
  member = new HttpMember(fleet.view, fleet.routers[0]);
  // To attest, the member would wait for the transcript that the coordinator cannot store.
  member.ignores.add('attest');
  polling = new AbortController();
  running = [];
  serving = undefined;
}

afterEach(async () => {
  jest.restoreAllMocks();
  polling.abort();
  member.stop();
  await serving;
  await stopAll();
});

const stopAll = () => Promise.all(running.splice(0).map((each) => each.stop()));

/** The second cluster has no schedule. */
function createConfig(plan: object = {}): object {
  const [own, other] = [plan, { cluster: OTHER }].map((terms) => fleet.config({}, terms).clusters as object[]);
  return fleet.config({ leaseMs: 500, clusters: [...own, ...other] });
}

async function use(starting: Promise<TestCoordinator>): Promise<void> {
  coordinator = await starting;
  running.push(coordinator);
  serving ??= member.serve(() => coordinator.origin);
  await coordinator.waitForEpoch();
}

const start = (plan?: object) => use(TestCoordinator.start(fleet, createConfig(plan)));
const getPath = (): string => join(fleet.folder, 'data', 'coordinator.db');

function runOnSqlite(script: string): string {
  const program = `const db = new (require('node:sqlite').DatabaseSync)(process.argv[1], { timeout: 60000 }); ${script}; db.close()`;
  return execFileSync(process.execPath, ['-e', program, getPath()], { cwd: __dirname, encoding: 'utf8' });
}

async function execute(statement: string): Promise<void> {
  if (fleet.databaseUrl === undefined) return void runOnSqlite(`db.exec(${JSON.stringify(statement)})`);
  const client = new pg.Client(fleet.databaseUrl);
  await client.connect();
  await client.query(statement).finally(() => client.end());
}

/** Rejects inserts into a table, and returns the function that accepts them again. */
async function rejectInserts(table: string, condition: string): Promise<() => Promise<void>> {
  const trigger = `CREATE TRIGGER reject BEFORE INSERT ON ${table} FOR EACH ROW WHEN (${condition})`;
  if (fleet.databaseUrl === undefined) {
    await execute(`${trigger} BEGIN SELECT RAISE(ABORT, 'planted fault'); END`);
    return () => execute('DROP TRIGGER reject');
  }
  const define = (body: string) =>
    execute(`CREATE OR REPLACE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ${body}; END $$`);
  await define("RAISE EXCEPTION 'planted fault'");
  await execute(`${trigger} EXECUTE FUNCTION reject()`);
  return () => define('RETURN NEW');
}
const rejectRecords = () => rejectInserts('finished_rounds', `NEW.cluster = '${fleet.cluster}'`);

function startRound(cluster: ClusterHash = fleet.cluster, terms: object = {}): Promise<OpenRound> {
  const request = operatorRequest(fleet, fleet.operator, { action: 'start-round', cluster, ...terms });
  return coordinator.client.startRound(cluster, request, { attempts: 1 });
}

const getNumber = ({ announcement }: OpenRound): number => roundConfigMessage.decode(announcement.body).round;

async function fillRound(cluster?: ClusterHash): Promise<void> {
  const open = await startRound(cluster);
  for (const identity of fleet.routers) {
    const router = new HttpRouter(fleet.view, identity);
    await router.send(coordinator.client, open, router.build(open, 3));
  }
}

const getState = () => coordinator.service.getJournal().state;
const getLatestRound = () => getState().latestRound.get(fleet.cluster);
const waitForPhase = (phase: string) =>
  eventually(`the phase ${phase}`, () => getState().rounds.get(`${fleet.cluster}/1`)?.phase === phase);

async function waitForChecks(): Promise<void> {
  const check = jest.spyOn(RoundTriggers.prototype, 'check').mockClear();
  await eventually('the schedule', () => check.mock.calls.length >= 5 * running.length);
}

/** Lets every router wait for round 2 until the test ends, as a node would. */
function waitAsRouters(): void {
  const { signal } = polling;
  for (const { id: router } of fleet.routers) {
    const poll = () =>
      coordinator.client.openRound(fleet.cluster, { after: 1, router, mark_ms: 1, waitMs: 1000 }, { signal });
    void (async () => {
      while (!signal.aborted && !(await poll().catch(() => pause(50))));
    })();
  }
}

/** Adds the schedule only after the first round, which it could otherwise overlap. */
async function schedule(): Promise<void> {
  await coordinator.service.reload(fleet.writeConfig(createConfig(SCHEDULE)));
  waitAsRouters();
}

/** Waits until round 2 is due, and the schedule has had several chances to start it. */
async function offerRound(): Promise<void> {
  await eventually('a due round', async () => {
    const { clusters, now } = await coordinator.client.overview();
    const next = clusters.find(({ cluster }) => cluster === fleet.cluster)?.next;
    return getLatestRound() !== 1 || (typeof next === 'string' && Date.parse(next) < Date.parse(now) + 100);
  });
  await waitForChecks();
}

async function listPaused({ client }: TestCoordinator = coordinator): Promise<string[]> {
  const { due } = await client.overview();
  return due.filter(({ reason }) => reason === 'outcome_not_stored').map(({ detail }) => detail);
}

async function expectResumption(): Promise<void> {
  await eventually('the next round', () => getLatestRound() === 2);
  for (const each of running) await eventually('the status', async () => (await listPaused(each)).length === 0);
}

describe.each<[string, Store]>([
  ['the embedded database', 'sqlite'],
  ...(server ? [['PostgreSQL', server] as [string, Store]] : []),
])('on %s', (_, store) => {
  beforeEach(() => {
    createFleet(store);
    return start();
  });

  it('pauses the schedule, also after a restart, and then resumes it', async () => {
    const repair = await rejectRecords();
    await fillRound();
    await waitForPhase('published');
    await schedule();
    await offerRound();
    expect(getLatestRound()).toBe(1);

    await stopAll();
    await start(SCHEDULE);
    await offerRound();
    expect(getLatestRound()).toBe(1);

    await repair();
    await expectResumption();
    expect((await coordinator.client.transcript(fleet.cluster, 1)).contributions).toHaveLength(3);
  });

  it("reports the pause and its cause, and rejects only that cluster's rounds", async () => {
    const { skip } = speedUpFailures('round_record');
    const repair = await rejectRecords();
    await fillRound();
    const readDue = async () => (await coordinator.client.overview()).due;
    await eventually('the cause', async () => (await readDue()).some(({ reason }) => reason === 'task_failing'));
    await waitForChecks();
    skip();
    await eventually('the pause', async () => (await listPaused()).length > 0);

    const { due, clusters } = await coordinator.client.overview();
    expect(due).toContainEqual(
      expect.objectContaining({ reason: 'outcome_not_stored', severity: 'broken', cluster: fleet.cluster }),
    );
    expect(due).toContainEqual(expect.objectContaining({ detail: expect.stringMatching(/round_record.*planted/) }));
    expect(clusters.find(({ cluster }) => cluster === fleet.cluster)?.can_start).toBe(false);
    const metrics = (await coordinator.client.readMetrics()).split('\n').filter((line) => line.endsWith('} 1'));
    expect(metrics).toContain(`federation_results_blocked{cluster="${fleet.cluster}"} 1`);
    expect(metrics).toContain(`secure_agg_round_waits_for{cluster="${fleet.cluster}",reason="other"} 1`);
    for (const terms of [{}, { force: true }])
      await expect(startRound(fleet.cluster, terms)).rejects.toThrow('has stored the outcome of round 1');
    expect(getNumber(await startRound(OTHER))).toBe(1);

    await repair();
    await eventually('the end of the pause', async () => (await listPaused()).length === 0);
    expect(getNumber(await startRound())).toBe(2);
    expect(coordinator.log.map(({ msg }) => msg).filter((msg) => msg.includes('paused'))).toEqual([
      "rounds are paused until this round's outcome is stored",
      'rounds are no longer paused',
    ]);
  });

  it('does not retry an aborted round until its abort is stored', async () => {
    const repair = await rejectRecords();
    await startRound(fleet.cluster, { overrides: { duration_ms: 1000 } });
    await waitForPhase('aborted');
    await schedule();
    await offerRound();
    expect(getLatestRound()).toBe(1);
    await repair();
    await expectResumption();
  });
});

(server ? describe : describe.skip)('with replicas', () => {
  beforeEach(() => {
    createFleet(server as TestPostgres);
    return start();
  });

  it('pauses a replica that has never seen the write fail', async () => {
    const repair = await rejectRecords();
    await fillRound();
    await waitForPhase('published');
    await schedule();
    // Only the first replica runs tasks.
    jest.spyOn(TaskRunner.prototype, 'start').mockReturnValueOnce();
    await start(SCHEDULE);
    await offerRound();
    expect(getLatestRound()).toBe(1);
    await repair();
    await expectResumption();
  });

  it('rejects a round while an answered one cannot be published', async () => {
    const repair = await rejectInserts('partial_sums', 'true');
    await fillRound();
    await eventually('the answers', () => [...getState().rounds.values()].some(isOpenable));
    await waitForChecks();
    speedUpFailures('round_record').skip();
    await expect(startRound()).rejects.toThrow('has stored the outcome of round 1');
    expect(await listPaused()).toHaveLength(1);
    await repair();
    await eventually('the end of the pause', async () => (await listPaused()).length === 0);
    expect(getNumber(await startRound())).toBe(2);
  });

  it('stores a record again that was deleted before its round', async () => {
    await fillRound();
    await coordinator.waitForFinishedRounds(1);
    await stopAll();
    await execute('DELETE FROM finished_rounds; DELETE FROM transcripts; DELETE FROM transcript_parts');
    await start(SCHEDULE);
    waitAsRouters();
    await offerRound();
    expect(getLatestRound()).toBe(1);
    speedUpFailures('round_record').skip();
    await expectResumption();
  });
});

describe('when the embedded database needs an operator', () => {
  beforeEach(async () => {
    createFleet('sqlite');
    fleet.planOutage();
    fleet.planError(/disk image is malformed|disk is full|disk I\/O error/);
    await start();
    await stopAll();
  });

  /** The process can exit before it has answered the last contribution. */
  async function runUntilExit(options?: { fileBlocks: number }): Promise<number | null> {
    await use(TestCoordinator.spawn(fleet, createConfig(), {}, options));
    await fillRound().catch(() => undefined);
    const { code } = await coordinator.ended();
    running = [];
    return code;
  }

  it('exits with 65 if the pages for transcripts are damaged', async () => {
    const query = "SELECT rootpage, page_size FROM sqlite_master, pragma_page_size WHERE name = 'transcript_parts'";
    const [page, size] = JSON.parse(
      runOnSqlite(`console.log(Object.values(db.prepare("${query}").get()))`),
    ) as number[];
    const file = openSync(getPath(), 'r+');
    writeSync(file, Buffer.alloc(size), 0, size, (page - 1) * size);
    closeSync(file);
    expect(await runUntilExit()).toBe(65);
    expect(coordinator.log.at(-1)?.msg).toContain('restore a backup');
  });

  it('exits with 74 if only the outcome exceeds the free space', async () => {
    await execute(`CREATE TRIGGER enlarge AFTER INSERT ON finished_rounds
      BEGIN INSERT INTO snapshots (name, body) VALUES ('large', zeroblob(20000000)); END`);
    expect(await runUntilExit({ fileBlocks: 10_000 })).toBe(74);
  });
});
