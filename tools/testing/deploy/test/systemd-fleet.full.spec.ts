/** Runs the commands of the systemd units as processes, on the files that `secagg fleet init` generates. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { Launcher } from '@secagg/fixtures/launcher';
import { freePort } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { CLI, readDeployText } from '../src/files';

const root = mkdtempSync(join(tmpdir(), 'secagg-units-'));
const launcher = new Launcher();

function startUnit(name: string, environmentFile: Readonly<Record<string, string>> = {}): ServiceProcess {
  const unit = readDeployText(`systemd/secagg-${name}.service`).replace(/\/(etc|var)\//g, `${root}$&`);
  const read = (key: string): string =>
    [...unit.matchAll(new RegExp(`^${key}=(.*)$`, 'gm'))].map(([, value]) => value).join(' ');
  mkdirSync(join(root, 'var/lib', read('StateDirectory')), { recursive: true });
  const command = read('ExecStart').replace('/opt/secagg/bin/secagg', '"$@"');
  return launcher.spawn({
    name,
    script: CLI,
    cwd: read('WorkingDirectory'),
    environment: environmentFile,
    wrap: (cli) => ['sh', '-c', `exec env ${read('Environment')} SECAGG_MONITOR_PORT= ${command}`, 'sh', ...cli],
  });
}

afterAll(async () => {
  await launcher.stopAll();
  rmSync(root, { recursive: true, force: true });
});

it('admits an invited node, and stops every unit cleanly', async () => {
  const url = `http://127.0.0.1:${await freePort()}`;
  const fleet = join(root, 'var/lib/secagg-maintainer/fleet');
  const options = ['--dir', fleet, '--coordinator', url, '--models', 'small,large', '--nodes', 'eu-0,eu-1,us-0,us-1'];
  execFileSync(process.execPath, [CLI, 'fleet', 'init', 'acme', ...options]);
  cpSync(join(fleet, 'parties/coordinator'), join(root, 'etc/secagg'), { recursive: true });
  cpSync(join(fleet, 'invitations/eu-0.txt'), join(root, 'etc/secagg/invitations.txt'));
  await startUnit('coordinator').port;
  await startUnit('join', { COORDINATOR_URL: url, SECAGG_ID: 'eu-0', SECAGG_PORT: '0' }).port;
  const maintainer = startUnit('maintainer');
  await eventually('the approval', () => maintainer.readLogTail().includes('approved eu-0'));
  for (const service of launcher.processes.values()) expect(await service.stop()).toEqual({ code: 0, signal: null });
});
