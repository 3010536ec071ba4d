/** Runs waiting commands as PID 1 of their own namespace, as a container does, and stops them with SIGTERM. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { resolve } from 'node:path';
import { listChildren } from '@secagg/fixtures/processes';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { Fleet } from '../support/fleet';

const CLI = findShippedProgram('cli');
const TRAFFIC = resolve(__dirname, '../../deploy/compose/traffic.mjs');
const UNSHARE = ['--pid', '--fork', '--kill-child'];
const TERMINATED = 143;

const canUnshare = spawnSync('unshare', [...UNSHARE, 'true']).status === 0;
if (!canUnshare) console.error('cannot create a PID namespace: skipping the tests of signals in containers');

(canUnshare ? describe : describe.skip)('as PID 1', () => {
  let fleet: Fleet;
  let silent: Server;
  let address: string;
  let container: ChildProcess;

  function start(script: string, line: string, environment = {}): void {
    const args = line.replace('URL', `http://${address}`).split(' ');
    container = spawn('unshare', [...UNSHARE, process.execPath, script, ...args], {
      cwd: fleet.root,
      env: { ...process.env, ...environment },
      stdio: ['pipe', 'ignore', 'ignore'],
    });
  }

  async function terminate(): Promise<unknown> {
    process.kill(listChildren(container.pid as number)[0], 'SIGTERM');
    return (await once(container, 'exit'))[0];
  }

  beforeAll(async () => {
    fleet = new Fleet();
    await fleet.initialise({ options: '--models m' });
  });
  beforeEach(async () => {
    silent = createServer((socket) => socket.resume().on('error', () => undefined)).listen(0, '127.0.0.1');
    await once(silent, 'listening');
    address = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
  });
  afterEach(() => {
    container.kill('SIGKILL');
    silent.close();
  });
  afterAll(() => fleet.close());

  it.each([
    ['join URL @fleet/invitations/router-0.txt --dir router-0 --start', TERMINATED],
    ['status URL', TERMINATED],
    ['fleet maintain --once --coordinator URL', TERMINATED],
    ['fleet maintain --coordinator URL', 0],
  ])('stops `%s` while it waits for a response', async (line, status) => {
    start(CLI, line);
    await once(silent, 'connection');
    expect(await terminate()).toBe(status);
  });

  it('stops a coordinator that waits for its database', async () => {
    start(CLI, 'coordinator', {
      SECAGG_CONFIG: fleet.coordinatorFile,
      DATABASE_URL: `postgres://secagg@${address}/db`,
    });
    await once(silent, 'connection');
    expect(await terminate()).toBe(0);
  });

  it('stops a command that blocks on standard input', async () => {
    start(CLI, 'evidence check - --authority fleet/authority.pub');
    // This exceeds the pipe's capacity, so the write completes only once the command is reading.
    await new Promise((done) => container.stdin?.write(Buffer.alloc(4 * 1024 * 1024), done));
    expect(await terminate()).toBe(TERMINATED);
  });

  it("stops Compose's traffic generator", async () => {
    start(TRAFFIC, 'URL');
    await once(silent, 'connection');
    expect(await terminate()).toBe(0);
  });

  it("retains a command's own exit status", async () => {
    start(CLI, 'audit --unknown-option');
    expect(await once(container, 'exit')).toEqual([2, null]);
  });
});
