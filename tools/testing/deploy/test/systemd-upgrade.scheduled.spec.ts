/**
 * Installs releases with their own recipes, on machines with a real systemd, and upgrades them in place as the manual
 * describes. The tests of a release share one fleet, and run in order.
 */
import { chmodSync, cpSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { type PublishedSignal } from '@secagg/client';
import { extractArchive } from '@secagg/testbed/release-archive';
import { workspace } from '../src/files';
import { exec } from './support/buildah';
import { describeWithSystemd } from './support/machines';
import { type Release, RELEASES } from './support/released-recipes';
import {
  FLEET_DIRECTORY,
  HOST,
  MACHINES,
  MEMBERS,
  readBlocks,
  useDeployment,
  waitFor,
} from './support/systemd-deployment';

const [RUN, UPGRADE] = ['guide/run-a-fleet', 'reference/upgrading'];
const { version } = JSON.parse(readFileSync(join(workspace, 'package.json'), 'utf8')) as { version: string };

/** Creates /mnt/released, which is the installed package with the release's archived programs, and /mnt/units. */
async function prepareRelease(release: Release, shared: string): Promise<void> {
  await exec('cp', ['-a', join(shared, 'package'), join(shared, 'released')]);
  const dist = join(shared, 'released/lib/node_modules/secagg/dist');
  const findProgram = extractArchive(release.commit, workspace, shared);
  for (const [name, path] of [
    ['cli', 'tools/cli'],
    ['coordinator', 'apps/coordinator'],
    ['router-node', 'apps/router-node'],
  ] as const) {
    rmSync(join(dist, path), { recursive: true });
    renameSync(dirname(findProgram(name)), join(dist, path));
    writeFileSync(join(dist, path, 'package.json'), '{ "type": "module" }');
  }
  // The archive omits the packages that a release bundles.
  for (const name of ['@opentelemetry/api', 'csv-parse', 'kysely'])
    cpSync(join(workspace, 'node_modules', name), join(dist, '../node_modules', name), { recursive: true });
  chmodSync(join(dist, 'tools/cli/main.js'), 0o755);
  cpSync(join(workspace, 'tools/testing/testbed/released-units', release.version), join(shared, 'units'), {
    recursive: true,
  });
}

jest.setTimeout(2_700_000);

describeWithSystemd().each(RELEASES)('an installation of $version', (release) => {
  const { fleet, step } = useDeployment();
  let first: PublishedSignal;
  const run = (machine: string, script: string): Promise<string> => fleet.machines.run(machine, script);
  const [findIgnoredRestore] = readBlocks(UPGRADE, 'A server from before 0.15.0');

  /** Returns the versions that the running coordinator and nodes report. */
  async function readVersions(): Promise<string[]> {
    const services = [['server', 9400] as const, ...MEMBERS.map((member) => [member, 9500] as const)];
    const scrapes = services.map(([name, port]) => run(name, `curl -fsS 127.0.0.1:${port}/metrics`));
    const versions = (await Promise.all(scrapes)).map(
      (text) => /^secure_agg_build_info\{.*\bversion="(.*?)"/m.exec(text)?.[1],
    );
    return [...new Set(versions.map(String))];
  }

  beforeAll(() => prepareRelease(release, fleet.machines.shared));

  step('publishes a round before the upgrade', async () => {
    for (const machine of MACHINES) await run(machine, release.install);
    await run('maintainer', release.maintainer);
    fleet.copy('maintainer', `${FLEET_DIRECTORY}/parties/coordinator`, 'server');
    await run('server', release.server);
    await waitFor('the coordinator', () => run('server', 'curl -fsS 127.0.0.1:9400/healthz'));
    for (const member of MEMBERS) {
      fleet.copy('maintainer', `${FLEET_DIRECTORY}/${release.invitation(member)}`, member);
      await run(member, release.member(member));
    }
    first = await fleet.expectNewRound();
    expect(await readVersions()).toEqual([release.version]);
  });

  step('finds a restore by the runbook of 0.14.0, and only then', async () => {
    expect(await run('server', findIgnoredRestore)).toBe('');
    await run(
      'server',
      `/opt/secagg/bin/secagg backup /var/lib/secagg-coordinator /root/coordinator.backup
      cd /etc/secagg && /opt/secagg/bin/secagg restore /root/coordinator.backup data`,
    );
    expect(await run('server', findIgnoredRestore)).toBe('/etc/secagg/data/coordinator.db');
    await run('server', 'mv /etc/secagg/data .');
  });

  step('retains its data, and publishes a round after the upgrade', async () => {
    await fleet.followSection('server', UPGRADE, 'Under systemd');
    expect(await run('server', 'ls /etc/systemd/system/*.wants | grep secagg')).toBe('secagg-coordinator.service');
    expect(await run('server', 'cat /etc/nginx/conf.d/secagg.conf')).toContain('proxy_max_temp_file_size');
    await run('server', readBlocks(UPGRADE, 'A server from before 0.16.0')[0]);
    for (const member of MEMBERS) {
      await fleet.followSection(member, UPGRADE, 'Under systemd');
      await waitFor(`${member} to be ready`, () => run(member, 'curl -fsS 127.0.0.1:9500/readyz'));
    }
    await fleet.followSection('maintainer', UPGRADE, 'Under systemd');
    await fleet.expectNewRound();
    await fleet.expectHealthy(first);
    expect(await readVersions()).toEqual([version]);
    expect(await fleet.followSection('server', RUN, 'Check the fleet')).toContain(
      '/var/lib/secagg-coordinator is writable',
    );
  });

  step('has current units, a working token and a backup', async () => {
    const shipped = '/opt/secagg/lib/node_modules/secagg/deploy/systemd';
    for (const machine of MACHINES) {
      await run(machine, `cd /etc/systemd/system; for unit in secagg-*.service; do cmp $unit ${shipped}/$unit; done`);
      expect(await run(machine, 'find /etc/systemd -name 00-edits.conf')).toBe('');
    }
    expect(await fleet.scrapeWithToken('berlin', 9500, '/var/lib/secagg-join/monitor.key')).toBe('200');
    expect(await run('server', 'systemctl start secagg-backup && ls /var/lib/secagg-backup')).toMatch(/\.backup$/);
  });

  step("accepts each role's installation, and changes no key or setting", async () => {
    const hashAll = (): Promise<string[]> => Promise.all(MACHINES.map((machine) => fleet.hashOwnFiles(machine)));
    const before = await hashAll();
    await fleet.operate('secagg service install maintainer fleet --ca /root/ca.pem');
    await fleet.followSection('server', RUN, 'Start the coordinator');
    await run(
      'berlin',
      `secagg service install node https://${HOST} @${basename(release.invitation('berlin'))} --ca ca.pem`,
    );
    expect(await hashAll()).toEqual(before);
    await fleet.expectNewRound();
    await fleet.expectHealthy(first);
  });
});
