/**
 * Follows "Run a fleet", "Join a fleet" and the runbook on machines with a real systemd, from the package's tarball.
 * The tests share one fleet, and run in order.
 */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { type PublishedSignal } from '@secagg/client';
import { describeWithSystemd } from './support/machines';
import {
  FLEET_DIRECTORY,
  HOST,
  MACHINES,
  MEMBERS,
  readBlocks,
  useDeployment,
  waitFor,
} from './support/systemd-deployment';

const [RUN, JOIN, RECOVER] = ['guide/run-a-fleet', 'guide/join-a-fleet', 'guide/recover'];

jest.setTimeout(2_700_000);

describeWithSystemd()('the production deployment', () => {
  const { fleet, step } = useDeployment();
  let first: PublishedSignal;
  const run = (machine: string, script: string): Promise<string> => fleet.machines.run(machine, script);

  async function install(machine: string): Promise<void> {
    await fleet.followSection(machine, RUN, 'Install the package');
    await fleet.followSection(machine, RUN, 'Trust a private certificate authority');
  }

  /** Replaces a machine with a new one, which has only the package and the named files of root's home directory. */
  async function loseDisk(machine: string, saved: readonly string[]): Promise<void> {
    const { machines } = fleet;
    for (const name of saved) cpSync(machines.resolve(machine, `/root/${name}`), join(machines.shared, name));
    await machines.destroy(machine);
    await fleet.boot(machine);
    await install(machine);
    for (const name of saved) await run(machine, `cp /mnt/${name} .`);
  }

  const waitForAdmission = (member: string): Promise<string> =>
    waitFor(`${member} to be ready`, () => run(member, 'curl -fsS 127.0.0.1:9500/readyz'));

  step('is well before any traffic arrives', async () => {
    for (const machine of MACHINES) await install(machine);
    const create = ["Prepare the maintainer's machine", 'Choose the policy'].flatMap((part) => readBlocks(RUN, part));
    await fleet.follow('maintainer', create.join('\n'));
    fleet.copy('maintainer', `${FLEET_DIRECTORY}/parties/coordinator`, 'server');
    await fleet.followSection('server', RUN, 'Start the coordinator');
    await fleet.followSection('server', RUN, 'Put nginx in front');
    await fleet.followSection('maintainer', RUN, 'Start the maintainer');
    await waitFor('the coordinator', () => run('server', 'curl -fsS 127.0.0.1:9400/healthz'));
    for (const member of MEMBERS) {
      fleet.copy('maintainer', `${FLEET_DIRECTORY}/invitations/${member}.txt`, member);
      await fleet.follow(member, readBlocks(JOIN, 'Start the node')[0]);
    }
    for (const member of MEMBERS) await waitForAdmission(member);
    await fleet.waitUntilWell();
    const checks = await fleet.followSection('server', RUN, 'Check the fleet');
    expect(checks).toContain('/var/lib/secagg-coordinator is writable');
    expect(checks).toMatch(/^federation_nodes_active 4$/m);
  });

  step('publishes a verified round', async () => {
    first = await fleet.expectNewRound();
    await fleet.expectHealthy(first);
    expect(await fleet.followSection('berlin', JOIN, 'Check the node')).toContain('node berlin: well');
  });

  step("tells root how to select the service's node", async () => {
    const error = await run('berlin', 'cd /var/lib/secagg-join && ! secagg status 2>&1');
    expect(error).toContain('the user secagg');
    expect(await run('berlin', `${/SECAGG_CONFIG=\S+ secagg status/.exec(error)?.[0]}`)).toContain('node berlin');
  });

  step('publishes a round after a reboot of the server', async () => {
    await fleet.machines.reboot('server');
    await fleet.expectNewRound();
    await fleet.expectHealthy(first);
  });

  step('publishes a round after a node is killed', async () => {
    await run('lagos', 'kill -9 "$(systemctl show --property MainPID --value secagg-join)"');
    await waitForAdmission('lagos');
    expect(await run('lagos', 'systemctl show --property NRestarts --value secagg-join')).toBe('1');
    await fleet.expectNewRound();
    await fleet.expectHealthy(first);
  });

  step("publishes a round after the server's disk is restored", async () => {
    await fleet.followSection('server', RUN, 'Back up the fleet');
    await fleet.followSection('server', RECOVER, 'Test a backup');
    await loseDisk('server', ['coordinator.backup', 'coordinator-files.tgz']);
    await fleet.follow('server', readBlocks(RUN, 'Put nginx in front')[0]);
    await fleet.followSection('server', RECOVER, 'The disk');
    await fleet.followSection('server', RECOVER, 'Restore the embedded database');
    await fleet.expectNewRound();
    await fleet.expectHealthy(first);
    expect(await run('server', 'journalctl -u secagg-coordinator')).toContain('restored from a backup');
    expect(await run('server', 'find /etc /root /var -name coordinator.db')).toBe(
      '/var/lib/secagg-coordinator/coordinator.db',
    );
    expect(await fleet.followSection('maintainer', RECOVER, 'Check the recovery')).toContain('VERIFIED');
  });

  step("publishes a round after a node's disk is restored", async () => {
    await fleet.followSection('lima', JOIN, 'Keep it running');
    await loseDisk('lima', ['node.backup', 'node-files.tgz']);
    await fleet.follow('lima', readBlocks(RECOVER, 'Restore a node')[0].replace('RHO', '0.034'));
    await fleet.expectNewRound();
    await fleet.expectHealthy(first);
  });

  step("replaces the coordinator's key", async () => {
    const [certify, restart] = readBlocks(RECOVER, "The coordinator's key");
    const [onServer, onMaintainer] = certify.split(/^(?=# On the maintainer)/m);
    await run('server', 'rm /etc/secagg/identity.key');
    const { public_key: key } = JSON.parse(await fleet.follow('server', onServer)) as { public_key: string };
    await fleet.follow('maintainer', onMaintainer.replace('KEY', key));
    for (const name of ['policy', 'roster', 'freshness'])
      fleet.copy('maintainer', `${FLEET_DIRECTORY}/${name}.cbor`, 'server');
    await fleet.follow('server', restart);
    await fleet.expectNewRound();
    await fleet.expectHealthy(first);
  });

  step("replaces a node's key", async () => {
    const [onMaintainer, onNode] = readBlocks(RECOVER, 'Replace a node')[0].split(/^(?=# On the node)/m);
    await fleet.follow('osaka', onMaintainer);
    fleet.copy('maintainer', `${FLEET_DIRECTORY}/invitations/osaka.txt`, 'osaka');
    await fleet.follow('osaka', onNode);
    await fleet.expectNewRound();
    await fleet.expectHealthy(first);
  });

  /** Lets one client exhaust a small rate limit, and returns the statuses that another client then receives. */
  async function requestAfterOtherClient(...variables: string[]): Promise<string[]> {
    const limits = ['SECAGG_LIMITS_PER_ADDRESS_BURST=200', 'SECAGG_LIMITS_PER_ADDRESS_PER_SECOND=1'];
    await run('server', `systemctl set-environment ${[...limits, ...variables].join(' ')}`);
    await run('server', 'systemctl restart secagg-coordinator');
    await waitFor('the coordinator', () => run('server', 'curl -fsS 127.0.0.1:9400/healthz'));
    const request = async (machine: string, count: number): Promise<string[]> => {
      const urls = Array.from({ length: count }, () => `-o /dev/null https://${HOST}/v1/fleet`).join(' ');
      return (await run(machine, `curl -s --cacert ca.pem -w '%{http_code} ' ${urls}`)).split(' ');
    };
    expect(await request('berlin', 1000)).toContain('429');
    return request('server', 150);
  }

  step('gives each client of the proxy its own rate limit', async () => {
    expect(await requestAfterOtherClient()).not.toContain('429');
    expect(await requestAfterOtherClient('SECAGG_LIMITS_TRUSTED_PROXIES=0')).toContain('429');
  });
});
