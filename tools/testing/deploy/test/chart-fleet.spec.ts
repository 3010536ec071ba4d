/** Runs the commands of the chart's pods and of the sidecar patch as processes, which must form a fleet. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type RouterNodeStatus } from '@secagg/client';
import { freePort } from '@secagg/test-support/ports';
import { type ServiceProcess } from '@secagg/sandbox/processes';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_MS, sendContributions } from '@secagg/testbed/held-round';
import { TestPostgres } from '@secagg/testbed/postgres';
import { helm, listPods, maintainerValues, type Pod, renderChart, type Resource, values } from '../src/chart';
import { CLI_FUNCTION, deployPath, readCodeBlock, readDeployYaml } from '../src/files';
import { PodRunner } from './support/pod-runner';

jest.setTimeout(600_000);

const TOKEN = 'the-token-of-all-replicas';
const headers = { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' };
const postgres = helm === undefined ? undefined : TestPostgres.start();

const getStatus = async (node: ServiceProcess): Promise<RouterNodeStatus> =>
  (await (await fetch(`${await node.url}/v1/status`, { headers })).json()) as RouterNodeStatus;

/** Returns the pods of the example, with one node behind a Deployment and one in a patched StatefulSet. */
function renderPods(): Record<string, Pod> {
  const [coordinator, sidecar, plain] = listPods(renderChart(...values));
  const [shared] = listPods(
    renderChart('-f', deployPath('helm/existing-deployment.yaml'), '--set', 'nodes[0].id=router-2'),
  );
  const [patched] = listPods([readDeployYaml('kubernetes/sidecar-patch.yaml') as Resource]);
  const [maintainer] = listPods(renderChart(...maintainerValues));
  return { coordinator, maintainer, 'router-0': sidecar, 'router-1': plain, 'router-2': shared, 'router-3': patched };
}

(postgres ? describe : describe.skip)("the chart's commands", () => {
  let directory: string;
  let runner: PodRunner;
  let pods: Record<string, Pod>;
  let nodes: ServiceProcess[];
  const start = (name: string): ServiceProcess => runner.start(name, pods[name]);
  const sh = (script: string): Buffer =>
    execFileSync('bash', ['-euc', `${CLI_FUNCTION}\n${runner.resolveService(script)}`], {
      cwd: directory,
      stdio: 'pipe',
    });

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'secagg-chart-fleet-'));
    runner = new PodRunner(directory, await freePort());
    pods = renderPods();
    // The first result needs a whole period, which is six hours by default.
    sh(`${readCodeBlock('reference/deploy.md', 'On Kubernetes', 'sh').split('\nkubectl')[0]} --every-s 30`);
    const own = join(directory, 'fleet/parties/coordinator');
    const config = JSON.parse(readFileSync(join(own, 'coordinator.json'), 'utf8')) as { clusters: object[] };
    const plan = { ...config.clusters[0], durationMs: HELD_ROUND_MS, maxParticipants: 4 };
    writeFileSync(join(own, 'coordinator.json'), JSON.stringify({ ...config, clusters: [plan] }));
    runner.secrets
      .set(
        'secagg-coordinator',
        Object.fromEntries(readdirSync(own).map((name) => [name, readFileSync(join(own, name))])),
      )
      .set('secagg-invitations', { 'invitations.txt': readFileSync(join(directory, 'fleet/invitations.txt')) })
      .set('secagg-fleet', { 'fleet.tgz': sh('tar -czf - -C fleet .') })
      .set('secagg-database', { url: (postgres as TestPostgres).createDatabase() })
      .set('secagg-token', { token: TOKEN });
  });
  afterAll(async () => {
    await runner.stopAll();
    postgres?.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  it('reach a result that every node verifies', async () => {
    await start('coordinator').port;
    nodes = ['router-0', 'router-1', 'router-2', 'router-3'].map(start);
    await Promise.all(nodes.map(({ port }) => port));
    const rows = Array.from({ length: 2000 }, (_, index) => ({
      model: 'large',
      task: 'general',
      success: index % 4 > 0,
      latency_s: 1,
    }));
    for (const node of nodes) {
      const response = await fetch(`${await node.url}/v1/observations`, {
        method: 'POST',
        headers,
        body: JSON.stringify(rows),
      });
      expect(response.ok).toBe(true);
    }
    start('maintainer');
    await sendContributions(
      runner.clock,
      nodes.map((node) => ({ status: () => getStatus(node) })),
      1,
    );
    for (const node of nodes) {
      const url = `${await node.url}/v1/signal`;
      await eventually(
        `the result of ${node.name}`,
        async () => (await fetch(url, { headers })).status === 200,
        400_000,
      );
    }
    expect(
      JSON.parse(String(sh('cd maintainer/var/lib/secagg; secagg round result http://fleet-coordinator:8400'))),
    ).toMatchObject({
      signal: { reward_signals: { 'large:general': { success_rate: expect.closeTo(0.75, 0.5) as number } } },
    });
  });

  describe('after a remount without the one-time Secrets', () => {
    let before: RouterNodeStatus;
    beforeAll(async () => {
      before = await getStatus(nodes[0]);
      await runner.stopAll();
      for (const name of ['secagg-invitations', 'secagg-fleet']) runner.secrets.delete(name);
      sh('chmod -R g+rw */var/lib/secagg');
    });

    it('restart a node with its ledger, without the coordinator', async () => {
      expect((await getStatus(start('router-0'))).privacy?.spent_rho).toBe(before.privacy?.spent_rho);
    });

    it.each(['router-0', 'router-3'])('keep the sidecar of %s running if it cannot join', async (name) => {
      const sidecar = runner.start(`emptied-${name}`, pods[name]);
      await eventually('a failed attempt', () => sidecar.lastWords().includes('retrying in 10 s'));
      expect(sidecar.isRunning).toBe(true);
      expect(await sidecar.stop()).toMatchObject({ signal: null });
    });

    it('restart the maintainer, and the coordinator with its outdated roster', async () => {
      const maintainer = start('maintainer');
      await eventually('a failed pass', () => maintainer.lastWords().includes('retrying'));
      await start('coordinator').port;
      await eventually('a successful pass', () => maintainer.lastWords().includes('resumed maintenance'));
    });
  });
});
