/**
 * Builds the images, and follows the member's and the operator's Compose recipes on a real Docker engine. The tests
 * share one fleet, and run in order.
 */
import { type PublishedSignal } from '@secagg/client';
import { freePort } from '@secagg/test-support/ports';
import { readCodeBlock, workspace } from '../src/files';
import { ComposeDeployment, EXTRA_ROUND_MS, PROXIED_MEMBER, REPORT_TRAFFIC } from './support/compose-deployment';
import { describeWithDocker } from './support/docker-engine';
import { MEMBERS, readBlocks, waitFor } from './support/systemd-deployment';

const [startNode, checkNode, backUpNode] = readBlocks('guide/join-a-fleet', 'Run the node in a container');
const [createFleet, startServer, operate, backUpFleet] = readBlocks('reference/deploy', 'Run a fleet with Compose');
const [restoreNode, restoreServer, restoreMaintainer] = readBlocks('guide/recover', 'Restore a container');
const RHO = 0.2;

jest.setTimeout(2_700_000);

describeWithDocker()('the recipes for Docker Compose', () => {
  const fleet = new ComposeDeployment();
  const { engine } = fleet;
  let first: PublishedSignal;
  let failedStep: string | undefined;
  beforeAll(() => fleet.start());
  afterAll(() => fleet.close());

  /** Adds the containers' logs to a failure. Later steps then fail immediately, because they depend on earlier ones. */
  const step = (name: string, test: () => Promise<void>): void =>
    it(name, async () => {
      if (failedStep !== undefined) throw new Error(`an earlier step failed: ${failedStep}`);
      failedStep = name;
      try {
        await test();
      } catch (error) {
        await fleet.printLogs();
        throw error;
      }
      failedStep = undefined;
    });

  const inspect = (machine: string, service: string, format: string): Promise<string> =>
    fleet.run(machine, `docker inspect --format '${format}' $(docker compose ps --all --quiet ${service})`);

  const waitUntilWell = (): Promise<string> => waitFor('the fleet to be well', () => fleet.operate('status'));

  /** Returns what a node must never lose. */
  async function readState(member: string): Promise<object> {
    const { privacy, observations } = await waitFor(member, () => fleet.readNodeStatus(member));
    const keys = await fleet.run(member, 'docker compose exec node sha256sum node/identity.key node/store.key');
    const stored = observations.waiting + observations.taken;
    const spent = privacy?.spent_rho ?? 0;
    expect(Math.min(stored, spent)).toBeGreaterThan(0);
    return { keys, stored, spent };
  }

  step('starts the gateways while their nodes wait for the coordinator', async () => {
    await fleet.follow('maintainer', createFleet);
    for (const member of MEMBERS) {
      await fleet.run(member, `mv ../maintainer/invitations/${member}.txt .`);
      await fleet.follow(member, `umask 077\n${startNode.replace(/.*$/, 'install -m 644 ca.pem files\n$&')}`);
    }
    await waitFor('a node to wait', () => fleet.run('berlin', 'docker compose logs node | grep "waiting for"'));
    expect(await inspect('berlin', 'gateway', '{{.State.Status}}')).toBe('running');
    await expect(fleet.run('berlin', 'docker compose exec node secagg status')).rejects.toThrow('has joined its fleet');
  });

  step("names the owner of the coordinator's files if chown was omitted", async () => {
    await fleet.run('server', 'mv ../maintainer/coordinator .');
    await expect(fleet.run('server', 'docker compose run --rm coordinator')).rejects.toThrow(
      'it belongs to uid 0, but this process runs as uid 10001',
    );
  });

  step("starts the coordinator without the authority's key", async () => {
    const extend = `s/"durationMs": 30000/"durationMs": ${30_000 + EXTRA_ROUND_MS}/`;
    await fleet.run('server', `sed -i '${extend}' coordinator/coordinator.json`);
    await fleet.follow('server', startServer.replace(/\n.* doctor$/, ''));
    await waitUntilWell();
    expect(await fleet.follow('server', startServer.split('\n').at(-1) as string)).toContain('service is running');
    const search = 'docker compose exec coordinator find /etc/secagg /var/lib/secagg -name "*.key"';
    expect((await fleet.run('server', search)).split('\n').sort()).toEqual([
      '/etc/secagg/identity.key',
      '/etc/secagg/monitor.key',
    ]);
  });

  step('checks every node without further options', async () => {
    for (const member of MEMBERS) {
      const output = await waitFor(`${member} to be well`, () => fleet.follow(member, checkNode));
      expect(output).toContain(`node ${member}: well`);
      await waitFor(
        'a health check',
        async () => (await inspect(member, 'node', '{{.State.Health.Status}}')) === 'healthy',
      );
    }
    expect(await fleet.run(PROXIED_MEMBER, 'docker compose logs proxy')).toContain('CONNECT');
  });

  step('confines every service, and publishes ports only on loopback', async () => {
    const format = '{{.Config.User}} {{.HostConfig.ReadonlyRootfs}} {{.HostConfig.CapDrop}}';
    const mounts = '{{range .Mounts}}{{if .RW}}{{.Name}}{{end}}{{end}}';
    for (const [machine, service] of Object.entries({
      berlin: 'node',
      server: 'coordinator',
      maintainer: 'maintainer',
    })) {
      const volume = `${engine.prefix}-${machine}_${service}`;
      expect(await inspect(machine, service, `${format} ${mounts}`)).toBe(`10001:10001 true [ALL] ${volume}`);
      expect(await inspect(machine, service, '{{json .HostConfig.PortBindings}}')).not.toMatch(/"HostIp":"(?!127\.)/);
    }
    const withoutToken = `docker compose exec -e ROUTER_NODE_TOKEN= gateway ${REPORT_TRAFFIC}`;
    await expect(fleet.run('berlin', withoutToken)).rejects.toThrow('status 401');
  });

  step('verifies a round whose sums match its traffic', async () => {
    first = await fleet.waitForMatchingRound();
  });

  step('makes every backup, and can repeat the commands', async () => {
    const backUp = async (machine: string, commands: string): Promise<void> => {
      for (let day = 0; day < 2; day++) await fleet.follow(machine, commands);
    };
    await Promise.all([backUp('server', backUpFleet), backUp('berlin', backUpNode)]);
    // The runbook's examples omit the time from each name.
    for (const file of [
      'server/coordinator.backup',
      'maintainer/fleet.tgz',
      'berlin/node.backup',
      'berlin/node-files.tgz',
    ]) {
      const latest = `"$(ls ${file.replace('.', '-2*.')} | tail -n 1)"`;
      expect(await fleet.run('.', `mv ${latest} ${file} && stat -c %a ${file}`)).toBe('600');
    }
  });

  step("runs the operator's commands", async () => {
    await waitUntilWell();
    await fleet.follow('maintainer', operate);
    expect(await fleet.run('maintainer', 'cat tokyo.txt')).toMatch(/^secagg\d-/);
  });

  step('recreates the nodes without their invitations and the coordinator', async () => {
    for (const machine of ['server', 'maintainer']) await fleet.run(machine, 'docker compose down');
    await fleet.reportTraffic();
    const before = await Promise.all(MEMBERS.map(readState));
    const recreate = 'rm files/invitation.txt && docker compose down && docker compose up --detach';
    await Promise.all(MEMBERS.map((member) => fleet.run(member, recreate)));
    expect(await Promise.all(MEMBERS.map(readState))).toEqual(before);
  });

  step('restarts a killed node with its data', async () => {
    const before = await readState('lagos');
    process.kill(Number(await inspect('lagos', 'node', '{{.State.Pid}}')), 'SIGKILL');
    await waitFor('the restart', async () => (await inspect('lagos', 'node', '{{.RestartCount}}')) === '1');
    expect(await readState('lagos')).toEqual(before);
  });

  step('recreates the coordinator and the maintainer with their data', async () => {
    for (const machine of ['server', 'maintainer']) await fleet.run(machine, 'docker compose up --detach --wait');
    expect(await fleet.readResult(first.signal.aggregation_round)).toEqual(first);
  });

  step('restores the maintainer and the coordinator into new volumes', async () => {
    await fleet.run('maintainer', 'docker compose down --volumes');
    await fleet.follow('maintainer', restoreMaintainer);
    await fleet.run('maintainer', 'docker compose run --rm maintainer secagg fleet renew coordinator');
    await fleet.run('maintainer', 'docker compose up --detach');
    await fleet.run('server', 'docker compose down --volumes');
    await fleet.follow('server', restoreServer);
    expect(await fleet.run('server', 'docker compose logs')).toContain('restored from a backup');
    expect(await fleet.readResult(first.signal.aggregation_round)).toEqual(first);
  });

  step('restores a node into a new volume, with its spending', async () => {
    await fleet.run('berlin', 'docker compose down --volumes');
    await fleet.follow('berlin', restoreNode.replace('RHO', String(RHO)));
    const { privacy } = await waitFor('berlin', () => fleet.readNodeStatus('berlin'));
    // The backup has the charge of at least one round, which is 0.0044 after all four nodes have contributed.
    expect(privacy?.spent_rho).toBeGreaterThan(RHO + 0.004);
    expect(privacy?.remaining_rounds).toBeGreaterThan(50);
    await waitFor('a new epoch', () => fleet.operate('epoch start'));
  });

  step('verifies another round after the restores', async () => {
    await fleet.waitForMatchingRound();
    await waitUntilWell();
    expect(await fleet.operate('audit')).toContain('VERIFIED');
  });

  step("lets a gateway reach a node on its host's network", async () => {
    const printed = readCodeBlock('reference/deploy.md', "A node on the gateway's host", 'json');
    const settings = JSON.stringify(JSON.parse(printed.replace('172.17.0.1', fleet.bridgeAddress)));
    const edit = `const file = "node/router-node.json"; fs.writeFileSync(file, JSON.stringify({ ...JSON.parse(fs.readFileSync(file)), ...${settings} }))`;
    await fleet.run('osaka', `docker compose exec node node -e '${edit}'`);
    const token = await fleet.run('osaka', "docker compose exec node sh -c 'cp token node/token.key && cat token'");
    // Like the systemd unit, the CLI's image sets neither the node's address nor its token.
    const [name, image, port] = [`${engine.prefix}-host-node`, `${engine.prefix}/secagg`, await freePort()];
    await fleet.run(
      'osaka',
      `docker compose stop node
      docker run --detach --name ${name} --network host --volume ${engine.prefix}-osaka_node:/var/lib/secagg \\
        --workdir /var/lib/secagg ${image} join ${fleet.url} @missing.txt --dir node --start --port ${port}`,
    );
    try {
      const log = await waitFor('the node', () => engine.run(`docker logs ${name} 2>&1 | grep 'node listening'`));
      expect(log).toContain(`"host":"${fleet.bridgeAddress}"`);
      const report = `docker run --rm --add-host host.docker.internal:host-gateway --entrypoint '' \\
        --env ROUTER_NODE_URL=http://host.docker.internal:${port} --env ROUTER_NODE_TOKEN=${token} \\
        --volume ${workspace}/examples/traffic.mjs:/traffic.mjs:ro ${image} ${REPORT_TRAFFIC}`;
      expect(await engine.run(report)).toContain('accepted 1600 requests');
      expect(await engine.run(`docker exec ${name} secagg status || [ $? = 2 ]`)).toContain('node osaka');
    } finally {
      await engine.run(`docker rm --force ${name}`);
    }
  });

  step('starts the evaluation fleet, which publishes a round', async () => {
    await fleet.removeProjects();
    fleet.addEvaluationFleet();
    // A disposable engine cannot pull the images of Prometheus and Grafana.
    const all = (await fleet.run('trial', 'docker compose config --services')).split('\n');
    const services = all.filter((name) => !engine.isDisposable || !['prometheus', 'grafana'].includes(name));
    await fleet.run('trial', `docker compose up --no-build --detach ${services.join(' ')}`);
    const read = (): Promise<string> => fleet.run('trial', 'docker compose exec maintainer secagg round result --json');
    const { signal } = JSON.parse(await waitFor('a round', read)) as PublishedSignal;
    expect(signal.reward_signals).toHaveProperty(['large:writing']);
    const running = (await fleet.run('trial', 'docker compose ps --services --status running')).split('\n');
    expect(running.sort()).toEqual(services.filter((name) => name !== 'fleet').sort());
  });
});
