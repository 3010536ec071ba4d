/** Runs a vector schedule on two coordinator processes that share PostgreSQL. The tests run in order. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Overview, RouterNodeClient, type VectorResult } from '@secagg/client';
import { epsilonToRho } from '@secagg/dp-noise';
import { Launcher } from '@secagg/sandbox/launcher';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { bundled } from '@secagg/testbed/bundles';
import { TestPostgres } from '@secagg/testbed/postgres';
import { EmbeddedServices } from '../support/embedded-services';
import { json, secagg } from '../../apps/cli/test/support/secagg';

jest.setTimeout(300_000);

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the test of vector schedules');

const INIT =
  '--cluster eu --vector-length 4 --l2-bound 1 --min-participants 2 --max-participants 2 --round-s 8 --decay 2% ' +
  '--candidates a --committee 1 --threshold 1 --assumed-colluders 0 --json';

(server ? describe : describe.skip)('with two replicas and a schedule of two rounds', () => {
  const directory = mkdtempSync(join(tmpdir(), 'secagg-schedule-'));
  const operate = (line: string) => json(...line.split(' '), '--dir', join(directory, 'fleet'));
  const [launcher, services] = [new Launcher(), new EmbeddedServices()];
  const results: VectorResult[] = [];
  let ports: number[];
  let settings: Record<string, string>;
  let node: RouterNodeClient;

  /** The replicas get their database from the environment, so the CLI cannot see that they use this file. */
  async function changeSchedule(line: string): Promise<void> {
    const { status, err } = await secagg(...line.split(' '), '--dir', join(directory, 'fleet'));
    expect({ status, err }).toEqual({
      status: 0,
      err: expect.stringMatching(/^warning: cannot confirm .*DATABASE_URL.*\n?$/),
    });
  }

  async function startReplicas(): Promise<void> {
    const script = await bundled('coordinator');
    for (const port of ports) {
      const environment = { ...settings, SECAGG_PORT: String(port) };
      await launcher.spawn({ name: String(port), script, cwd: directory, environment }).url;
    }
  }

  async function readResult(): Promise<void> {
    let result: VectorResult | undefined;
    while (!result) result = await node.vectorResult({ after: results.at(-1)?.round ?? 0, waitMs: 25_000 });
    results.push(result);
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
    ports = [await freePort(), await freePort()];
    const made = await operate(`fleet init f --coordinator http://127.0.0.1:${ports[0]} ${INIT}`);
    settings = {
      SECAGG_CONFIG: String(made.coordinator),
      DATABASE_URL: (server as TestPostgres).createDatabase(),
      // Finished rounds leave the journal, so their count must survive in the snapshot.
      SECAGG_FINISHED_ROUND_RETENTION_MS: '1000',
    };
    await startReplicas();
    const configs: string[] = [];
    for (const [i, id] of ['a', 'b'].entries()) {
      const { invitations } = await operate(`routers invite ${id}`);
      const invitation = (invitations as { join: string }[])[0].join.split(' ').at(-1) as string;
      configs.push(
        String((await json('join', `http://127.0.0.1:${ports[i]}`, invitation, '--dir', join(directory, id))).config),
      );
    }
    await operate('routers approve --all');
    const environment = { SECAGG_PORT: '0', SECAGG_RETRY_MAX_MS: '300' };
    await services.start('router-node', configs[1], environment);
    node = new RouterNodeClient({ url: await services.start('router-node', configs[0], environment) });
  });

  afterAll(async () => {
    await Promise.all([node?.close(), services.close()]);
    await launcher.killAll();
    server?.stop();
    rmSync(directory, { recursive: true, force: true });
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
    for (const port of ports) await launcher.get(String(port)).kill();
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
