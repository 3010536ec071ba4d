import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { needsPosix, needsProgram } from '@secagg/test-support/platform';
import { getPort, listen } from '@secagg/test-support/ports';
import { ExitWithStatus } from '../base/output';
import { runCommand } from './run-command';

const LIMIT_MS = 600_000;

beforeEach(() => jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate', 'queueMicrotask'] }));
afterEach(() => jest.useRealTimers());

/** Starts a command whose child holds a connection for as long as it lives. Data on it makes the command exit. */
async function startWithChild(detached = false) {
  const server = createServer();
  await listen(server);
  const child = `process.on('SIGTERM', () => {}); net.connect(${getPort(server)}, '127.0.0.1').pipe(process.stdout)`;
  const parent = `child_process.spawn(process.execPath, ['-e', ${JSON.stringify(child)}], { detached: ${detached} })
    .stdout.on('data', () => process.exit(3))`;
  const running = runCommand([process.execPath, '-e', parent], process.env, LIMIT_MS);
  const [socket] = (await once(server, 'connection')) as [Socket];
  server.close();
  const childExit = new Promise((resolve) => socket.on('error', resolve).on('close', resolve).resume());
  return { socket, finish: async () => (await Promise.all([running, childExit]))[0] };
}

describe('at the time limit', () => {
  it('stops the command and its child', async () => {
    const { finish } = await startWithChild();
    jest.advanceTimersByTime(LIMIT_MS);
    expect(await finish()).toMatchObject({ hasTimedOut: true });
  });

  needsProgram(it, 'ps')('stops a child that has left the process group', async () => {
    const { finish } = await startWithChild(true);
    jest.advanceTimersByTime(LIMIT_MS);
    expect(await finish()).toMatchObject({ hasTimedOut: true });
  });
});

needsPosix(it, 'process groups')('stops a child that outlives the command', async () => {
  const { socket, finish } = await startWithChild();
  socket.write('exit');
  expect(await finish()).toMatchObject({ hasTimedOut: false, status: 3 });
});

it('explains that a program is missing', async () => {
  await expect(runCommand(['python ask.py'], process.env, LIMIT_MS)).rejects.toThrow('as separate words');
});

needsPosix(it, 'signals').each(['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const)(
  'stops the command on %s',
  async (signal) => {
    const others = process.listeners(signal);
    const { finish } = await startWithChild();
    const added = process.listeners(signal).filter((listener) => !others.includes(listener));
    for (const listener of added) listener(signal);
    if (added.length === 0) jest.advanceTimersByTime(LIMIT_MS);
    await expect(finish()).rejects.toBeInstanceOf(ExitWithStatus);
  },
);
