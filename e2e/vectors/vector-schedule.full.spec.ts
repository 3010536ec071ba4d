/** Runs a vector schedule on two coordinator processes that share PostgreSQL. The tests run in order. */
import { type Overview, type VectorResult } from '@secagg/client';
import { epsilonToRho } from '@secagg/dp-noise';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { Fleet } from '../support/fleet';
import { type Running } from '../support/services';
import { secagg } from '../../apps/cli/test/support/secagg';

jest.setTimeout(300_000);

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the test of vector schedules');

const INIT =
  '--cluster eu --vector-length 4 --l2-bound 1 --min-participants 2 --max-participants 2 --decay 2% ' +
  '--candidates a --committee 1 --threshold 1 --assumed-colluders 0';

(server ? describe : describe.skip)('with two replicas and a schedule of two rounds', () => {
  const results: VectorResult[] = [];
  let fleet: Fleet;
  let replicas: Running[];
  let ports: number[];
  let settings: Record<string, string>;

  /** The replicas get their database from the environment, so the CLI cannot see that they use this file. */
  async function changeSchedule(line: string): Promise<void> {
    const { status, err } = await secagg(...line.split(' '));
    expect({ status, err }).toEqual({
      status: 0,
      err: expect.stringMatching(/^warning: cannot confirm .*DATABASE_URL.*\n?$/),
    });
  }

  /** The first replica starts last, so that the fleet's client connects to it. */
  async function startReplicas(): Promise<void> {
    replicas = [];
    for (const port of [...ports].reverse())
      replicas.push(await fleet.startCoordinator({ ...settings, SECAGG_PORT: String(port) }, findShippedProgram));
  }

  async function readResult(): Promise<void> {
    const after = results.at(-1)?.round ?? 0;
    await fleet.finishRound(await fleet.waitForRound(after));
    results.push((await fleet.node('a').client.vectorResult({ after, waitMs: 25_000 })) as VectorResult);
  }

  async function waitForReplicas(what: string, check: (overview: Overview) => boolean): Promise<void> {
    for (const port of ports)
      await eventually(what, async () =>
        check((await (await fetch(`http://127.0.0.1:${port}/v1/overview`)).json()) as Overview),
      );
  }

  const isFinished = ({ clusters: [{ next, latest }], due }: Overview): boolean =>
    next === null &&
    latest?.round === results.at(-1)?.round &&
    due.some(({ reason }) => reason === 'schedule_finished');

  beforeAll(async () => {
    fleet = new Fleet(['a', 'b']);
    // The test reads each replica's overview without a login.
    await fleet.initialise({ policy: `${INIT} --readers anyone` });
    ports = [Number(new URL(fleet.url).port), await freePort()];
    settings = {
      DATABASE_URL: (server as TestPostgres).createDatabase(),
      // Finished rounds leave the journal, so their count must survive in the snapshot.
      SECAGG_FINISHED_ROUND_RETENTION_MS: '1000',
    };
    await startReplicas();
    await fleet.enrol();
    await fleet.startNode('a');
    await fleet.startNode('b', { SECAGG_COORDINATOR_URL: `http://127.0.0.1:${ports[1]}` });
  });

  afterAll(async () => {
    await fleet.close();
    server?.stop();
  });

  it('stops after the second result', async () => {
    await changeSchedule('cluster set-vector --every-s 1 --rounds 2');
    await readResult();
    await readResult();
    await waitForReplicas('the end of the schedule', isFinished);
  });

  it('spends the --decay fraction of the remaining budget per round', () => {
    const shares = results.map(({ privacy }) => Number(privacy.rho) / epsilonToRho(8, 1e-6));
    expect(shares).toEqual([expect.closeTo(0.02, 6), expect.closeTo(0.02 * 0.98, 6)]);
  });

  it('remains stopped after both replicas are killed', async () => {
    for (const replica of replicas) await replica.stop();
    await startReplicas();
    await waitForReplicas('the end of the schedule', isFinished);
  });

  it('continues up to a higher total', async () => {
    await changeSchedule('cluster set-vector --rounds 3');
    await readResult();
    await waitForReplicas('the end of the schedule', isFinished);
  });

  it('stops an unlimited schedule on request', async () => {
    await changeSchedule('cluster set-vector --rounds 0 --every-s 3600');
    await waitForReplicas('a scheduled round', ({ clusters }) => clusters[0].next !== null);
    await changeSchedule('cluster stop-schedule');
    await waitForReplicas('no scheduled round', ({ clusters }) => clusters[0].next === null);
  });
});
