/**
 * Runs the commands of the chart's pods and of the sidecar patch as processes, which must form a fleet with several
 * owners. Each party has only its own Secrets, and reaches the coordinator only over TLS.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type RouterNodeStatus } from '@secagg/client';
import { TestPostgres } from '@secagg/fixtures/postgres';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_MS, sendContributions } from '@secagg/testbed/held-round';
import { canRunNginx } from '@secagg/testbed/nginx';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import {
  helm,
  listPods,
  maintainerValues,
  memberValues,
  operatorValues,
  type Pod,
  renderChart,
  type Resource,
  values,
} from '../src/chart';
import { CLI_FUNCTION, deployPath, readCodeBlock, readDeployYaml } from '../src/files';
import { IngressProxy } from './support/ingress-proxy';
import { PodRunner, type Secrets } from './support/pod-runner';

jest.setTimeout(600_000);

const NODES = ['berlin', 'lagos', 'lima', 'osaka'];
const postgres = helm === undefined || !canRunNginx() ? undefined : TestPostgres.start();

/**
 * Returns one node of each kind: a sidecar, a member's Helm release, one behind a Deployment and a patched StatefulSet.
 */
function renderNodes(member: readonly Resource[]): Record<string, Pod> {
  const [, berlin] = listPods(renderChart(...values, '--set', 'nodes[0].id=berlin'));
  const [lagos] = listPods(member);
  const [lima] = listPods(renderChart('-f', deployPath('helm/existing-deployment.yaml'), '--set', 'nodes[0].id=lima'));
  const [osaka] = listPods([readDeployYaml('kubernetes/sidecar-patch.yaml') as Resource]);
  return { berlin, lagos, lima, osaka };
}

(postgres ? describe : describe.skip)("the chart's commands", () => {
  let directory: string;
  let ingress: IngressProxy;
  let runner: PodRunner;
  let pods: Record<string, Pod>;
  let secrets: Record<string, Secrets>;
  let headers: Record<string, string>;
  let nodes: ServiceProcess[];
  const start = (name: string): ServiceProcess => runner.start(name, pods[name], secrets[name] ?? {});
  const sh = (script: string): Buffer =>
    execFileSync('bash', ['-euc', `${CLI_FUNCTION}\n${runner.resolveService(script)}`], {
      cwd: directory,
      env: { ...process.env, NODE_EXTRA_CA_CERTS: ingress.certificateFile },
      stdio: 'pipe',
    });
  const getStatus = async (node: ServiceProcess): Promise<RouterNodeStatus> =>
    (await (await fetch(`${await node.url}/v1/status`, { headers })).json()) as RouterNodeStatus;

  /** Runs the documented `fleet init` with fewer nodes, and returns the coordinator's files. */
  function createFleet(): Record<string, Buffer> {
    const [init] = readCodeBlock('reference/deploy.md', 'Several owners', 'sh').split('\nkubectl');
    // The first result needs a whole period, which is six hours by default.
    sh(`${init.replace(/--nodes \S+/, `--nodes ${NODES.join()}`)} --every-s 30`);
    const own = join(directory, 'fleet/parties/coordinator');
    const config = JSON.parse(readFileSync(join(own, 'coordinator.json'), 'utf8')) as { clusters: object[] };
    const plan = { ...config.clusters[0], durationMs: HELD_ROUND_MS, maxParticipants: NODES.length };
    writeFileSync(join(own, 'coordinator.json'), JSON.stringify({ ...config, clusters: [plan] }));
    return Object.fromEntries(readdirSync(own).map((name) => [name, readFileSync(join(own, name))]));
  }

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'secagg-chart-fleet-'));
    const [operator, member] = [renderChart(...operatorValues), renderChart(...memberValues)];
    const port = await freePort();
    ingress = await IngressProxy.start(directory, operator, port);
    runner = new PodRunner(directory, port, ingress);
    const [coordinator, maintainer] = listPods([...operator, ...renderChart(...maintainerValues)]);
    pods = { coordinator, maintainer, ...renderNodes(member) };
    const token = atob(member.find(({ metadata }) => metadata.name === 'secagg-token')?.data?.token ?? '');
    headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
    const url = (postgres as TestPostgres).createDatabase();
    secrets = { coordinator: { 'secagg-coordinator': createFleet(), 'secagg-database': { url } } };
    secrets.maintainer = { 'secagg-fleet': { 'fleet.tgz': sh('tar -czf - -C fleet .') } };
    for (const name of NODES) {
      // Only the member's Helm release has no id, so it needs the file's original name.
      const key = name === 'lagos' ? 'lagos.txt' : 'invitations.txt';
      const invitation = { [key]: readFileSync(join(directory, `fleet/invitations/${name}.txt`)) };
      secrets[name] = {
        'secagg-invitations': invitation,
        'secagg-token': { token },
        'fleet-berlin-sidecar-token': { token },
        'gateway-token': { token },
      };
    }
  });
  afterAll(async () => {
    await runner?.stopAll();
    await ingress?.stop();
    postgres?.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  it('reach a result that every node verifies', async () => {
    await start('coordinator').port;
    nodes = NODES.map(start);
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
      JSON.parse(String(sh('cd maintainer/var/lib/secagg; secagg round result https://secagg.example'))),
    ).toMatchObject({
      details: { 'large:general': { unclamped: { success_rate: expect.closeTo(0.75, 0.5) as number } } },
    });
  });

  it('reject a client without the token on every node', async () => {
    for (const node of nodes) expect((await fetch(`${await node.url}/v1/status`)).status).toBe(401);
  });

  it.each([
    ['/', 302],
    ['/dashboard/', 200],
    ['/healthz', 200],
    ['/metrics', 404],
    ['/readyz', 404],
  ])('respond to %s through the Ingress with %i', async (path, status) =>
    expect(await ingress.fetchStatus(path)).toBe(status),
  );

  it('limit each client of the Ingress by its real address', async () => {
    const logIn = (localAddress: string, claimed: string) => {
      const own = { 'content-type': 'application/json', 'x-forwarded-for': claimed };
      return ingress.fetchStatus('/v1/session', { method: 'POST', localAddress, headers: own }, '{"token":"wrong"}');
    };
    const statuses: unknown[] = [];
    while (statuses.length < 200 && !statuses.includes(429))
      statuses.push(await logIn('127.0.0.2', `192.0.2.${statuses.length}`));
    expect([statuses.at(-1), await logIn('127.0.0.3', '127.0.0.2')]).toEqual([429, 401]);
  });

  describe('after a remount without the one-time Secrets', () => {
    let before: RouterNodeStatus;
    beforeAll(async () => {
      before = await getStatus(nodes[1]);
      await runner.stopAll();
      secrets = { coordinator: secrets.coordinator, lagos: { 'secagg-token': secrets.lagos['secagg-token'] } };
      sh('chmod -R g+rw */var/lib/secagg');
    });

    it("restart a member's node with its ledger, without the coordinator", async () => {
      expect((await getStatus(start('lagos'))).privacy?.spent_rho).toBe(before.privacy?.spent_rho);
    });

    describe('with a new token for the gateway', () => {
      const token = 'the-new-token-of-the-gateway';
      const call = async (sidecar: ServiceProcess, headers = {}): Promise<number> =>
        (await fetch(`${await sidecar.url}/v1/status`, { headers })).status;

      it('restart a sidecar with that token', async () => {
        const sidecar = runner.start('berlin', pods.berlin, { 'fleet-berlin-sidecar-token': { token } });
        expect([await call(sidecar, { authorization: `Bearer ${token}` }), await call(sidecar, headers)]).toEqual([
          200, 401,
        ]);
      });

      it('require no token if the sidecar has joined without one', async () => {
        sh(`cd osaka/var/lib/secagg/node && rm token.key
          node -e 'const file = "router-node.json"; fs.writeFileSync(file, JSON.stringify({ ...JSON.parse(fs.readFileSync(file)), tokenFile: undefined }))'`);
        expect(await call(runner.start('osaka', pods.osaka, { 'gateway-token': { token } }))).toBe(200);
      });
    });

    it.each(['berlin', 'osaka'])('keep the sidecar of %s running if it cannot join', async (name) => {
      const sidecar = runner.start(`emptied-${name}`, pods[name], {
        'fleet-berlin-sidecar-token': { token: 'x'.repeat(43) },
      });
      await eventually('a failed attempt', () => sidecar.readLogTail().includes('retrying in 10 s'));
      expect(sidecar.isRunning).toBe(true);
      expect(await sidecar.stop()).toMatchObject({ signal: null });
    });

    it('restart the maintainer, and the coordinator with its outdated roster', async () => {
      const maintainer = start('maintainer');
      await eventually('a failed pass', () => maintainer.readLogTail().includes('retrying'));
      await start('coordinator').port;
      await eventually('a successful pass', () => maintainer.readLogTail().includes('resumed maintenance'));
    });
  });
});
