/**
 * Installs release 0.14.0 with its own systemd recipe, on machines with a real systemd, and upgrades it in place as the
 * manual describes. The tests share one fleet, and run in order.
 */
import { chmodSync, cpSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type PublishedSignal } from '@secagg/client';
import { extractArchive } from '@secagg/testbed/release-archive';
import { workspace } from '../src/files';
import { exec } from './support/buildah';
import { describeWithSystemd } from './support/machines';
import {
  FLEET_DIRECTORY,
  HOST,
  MACHINES,
  MEMBERS,
  MODELS,
  readBlocks,
  SHORT_PERIOD,
  useDeployment,
  waitFor,
} from './support/systemd-deployment';

const [RUN, UPGRADE] = ['guide/run-a-fleet', 'reference/upgrading'];
const RELEASE = { commit: '9d10cc06', version: '0.14.0' };
const { version } = JSON.parse(readFileSync(join(workspace, 'package.json'), 'utf8')) as { version: string };

/** The recipe "Under systemd" of that release. */
const RECIPE = {
  install: `useradd --system --home-dir /nonexistent --shell /usr/sbin/nologin secagg
    cp -a /mnt/released /opt/secagg
    mkdir -p /etc/secagg
    cp /mnt/units/*.service /etc/systemd/system/`,
  maintainer: `useradd --system --home-dir /nonexistent --shell /usr/sbin/nologin secagg-maintainer
    install -d -o secagg-maintainer -g secagg-maintainer -m 0700 /var/lib/secagg-maintainer
    cd /var/lib/secagg-maintainer
    /opt/secagg/bin/secagg fleet init acme --owners one --models ${MODELS} --nodes ${MEMBERS.join()} \\
      --coordinator https://${HOST} ${SHORT_PERIOD}
    systemctl enable --now secagg-maintainer`,
  server: `install -o secagg -g secagg -m 0600 -t /etc/secagg coordinator/*
    systemctl enable --now secagg-coordinator`,
  member: (id: string): string => `install -o secagg -g secagg -m 0600 -t /etc/secagg invitations.txt
    printf 'COORDINATOR_URL=https://${HOST}\\nSECAGG_ID=${id}\\n' > /etc/secagg/join.env
    systemctl enable --now secagg-join`,
};

/** Creates /mnt/released, which is the installed package with the release's archived programs, and /mnt/units. */
async function prepareRelease(shared: string): Promise<void> {
  await exec('cp', ['-a', join(shared, 'package'), join(shared, 'released')]);
  const dist = join(shared, 'released/lib/node_modules/secagg/dist');
  const findProgram = extractArchive(RELEASE.commit, workspace, shared);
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
  cpSync(join(__dirname, `support/units-${RELEASE.version}`), join(shared, 'units'), { recursive: true });
}

jest.setTimeout(2_700_000);

describeWithSystemd()(`an installation of ${RELEASE.version}`, () => {
  const { fleet, step } = useDeployment();
  let first: PublishedSignal;
  const run = (machine: string, script: string): Promise<string> => fleet.machines.run(machine, script);
  const [writeSettings, findIgnoredRestore] = readBlocks(UPGRADE, 'A server from before 0.15.0');

  /** Returns the versions that the running coordinator and nodes report. */
  async function readVersions(): Promise<string[]> {
    const services = [['server', 9400] as const, ...MEMBERS.map((member) => [member, 9500] as const)];
    const scrapes = services.map(([name, port]) => run(name, `curl -fsS 127.0.0.1:${port}/metrics`));
    const versions = (await Promise.all(scrapes)).map(
      (text) => /^secure_agg_build_info\{.*\bversion="(.*?)"/m.exec(text)?.[1],
    );
    return [...new Set(versions.map(String))];
  }

  beforeAll(() => prepareRelease(fleet.machines.shared));

  step('publishes a round before the upgrade', async () => {
    for (const machine of MACHINES) {
      await run(machine, RECIPE.install);
      // That recipe did not cover a private certificate authority.
      await fleet.followSection(machine, RUN, 'Trust a private certificate authority');
    }
    await run('maintainer', RECIPE.maintainer);
    fleet.copy('maintainer', `${FLEET_DIRECTORY}/parties/coordinator`, 'server');
    await run('server', RECIPE.server);
    await fleet.follow('server', readBlocks(RUN, 'Put nginx in front')[0]);
    for (const member of MEMBERS) {
      fleet.copy('maintainer', `${FLEET_DIRECTORY}/invitations.txt`, member);
      await run(member, RECIPE.member(member));
    }
    first = await fleet.expectNewRound();
    expect(await readVersions()).toEqual([RELEASE.version]);
  });

  step("finds a restore by that release's runbook, and only then", async () => {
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
    await run('server', writeSettings);
    await fleet.follow('server', readBlocks(RUN, 'Put nginx in front')[1]);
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
});
