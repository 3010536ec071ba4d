/** Runs `secagg join --start` as a real process, which has to become the node. */
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { listChildren, type ServiceProcess } from '@secagg/fixtures/processes';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { freePort } from '@secagg/test-support/ports';
import { Launcher } from '@secagg/fixtures/launcher';
import { eventually } from '@secagg/test-support/wait';
import { json } from '../../apps/cli/test/support/secagg';

const script = findShippedProgram('cli');
const directory = mkdtempSync(join(tmpdir(), 'secagg-launch-'));
const launcher = new Launcher();
let url: string;
let invitation: string;

function spawnCli(args: readonly string[], environment: Record<string, string> = {}): ServiceProcess {
  return launcher.spawn({ name: args[0], script, cwd: directory, environment, args });
}

beforeAll(async () => {
  const fleet = join(directory, 'fleet');
  url = `http://127.0.0.1:${await freePort()}`;
  const policy = '--owners several --nodes a,b,c --models gpt-4o'.split(' ');
  await json('fleet', 'init', 'demo', '--dir', fleet, '--coordinator', url, ...policy);
  await spawnCli(['coordinator'], { SECAGG_CONFIG: join(fleet, 'parties/coordinator/coordinator.json') }).url;
  const { invitations } = await json('routers', 'invite', 'router-0', '--dir', fleet, '--json');
  invitation = (invitations as { join: string }[])[0].join.split(' ').at(-1) as string;
});
afterAll(async () => {
  await launcher.killAll();
  rmSync(directory, { recursive: true, force: true });
});

describe('when the node starts', () => {
  let node: ServiceProcess;
  beforeAll(async () => {
    const args = ['join', url, invitation, '--start', '--port', String(await freePort())];
    // The node would reject this key of a local operator.
    node = spawnCli(args, { SECAGG_STORE_KEY: 'not a key' });
    await node.url;
  });

  (process.platform === 'linux' ? it : it.skip)('leaves one process, which hides the invitation', () => {
    expect(listChildren(node.pid)).toEqual([]);
    expect(readFileSync(`/proc/${node.pid}/cmdline`, 'utf8')).toMatch(/^secagg join\0*$/);
  });

  it('ignores SIGHUP, and exits with status 0 on SIGTERM', async () => {
    node.signal('SIGHUP');
    await eventually('the warning', () => node.readLogTail().includes('ignoring SIGHUP'));
    expect(await node.stop()).toEqual({ code: 0, signal: null });
  });
});

it("exits with status 1 and reports a failed node's status", async () => {
  const taken = createServer().listen(0, '127.0.0.1');
  await once(taken, 'listening');
  const node = spawnCli(['join', url, invitation, '--start', '--port', String((taken.address() as AddressInfo).port)]);
  expect(await node.ended.finally(() => taken.close())).toEqual({ code: 1, signal: null });
  await eventually('the error', () =>
    /secagg: refused: the router-node exited with status \d\d/.test(node.readLogTail()),
  );
});

it('exits with the status of a failed set-up', async () => {
  expect(await spawnCli(['join', url, '--start']).ended).toEqual({ code: 2, signal: null });
});

it('stops a set-up in progress on SIGTERM', async () => {
  const silent = createServer((socket) => socket.resume()).listen(0, '127.0.0.1');
  await once(silent, 'listening');
  const node = spawnCli(['join', `http://127.0.0.1:${(silent.address() as AddressInfo).port}`, invitation, '--start']);
  await once(silent, 'connection');
  expect(await node.stop()).toEqual({ code: null, signal: 'SIGTERM' });
  // The server closes only after the child process has dropped its connection.
  await once(silent.close(), 'close');
});

it('waits for fleet up, and later restarts without it or the file', async () => {
  const address = `http://127.0.0.1:${await freePort()}`;
  const options = [
    'acme',
    '--dir',
    join(directory, 'acme'),
    '--coordinator',
    address,
    '--owners',
    'several',
    '--models',
    'm',
    '--nodes',
    'a,b,c',
  ];
  await json('fleet', 'init', ...options);
  const args = [
    'join',
    address,
    '@acme/invitations/b.txt',
    '--start',
    '--dir',
    'node',
    '--port',
    String(await freePort()),
  ];
  const node = spawnCli(args, { SECAGG_ID: 'b' });
  await eventually('the node waits', () => node.readLogTail().includes('waiting for the coordinator'));
  // Earlier releases recorded only the last occurrence of a list.
  const up = spawnCli(['fleet', 'up', '--models', 'x,y', '--nodes', 'a,z', ...options]);
  await eventually('the warnings', () =>
    ['ignores x, y;', 'ignores z;'].every((text) => up.readLogTail().includes(text)),
  );
  await node.url;
  await eventually('the approval', () => existsSync(join(directory, 'acme/parties/b/certificate.cbor')));
  expect(await up.stop()).toEqual({ code: 0, signal: null });
  await node.stop();
  rmSync(join(directory, 'acme/invitations/b.txt'));
  await expect(spawnCli(args, { SECAGG_ID: 'renamed' }).url).resolves.toBe(await node.url);
});
