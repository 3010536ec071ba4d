/** Tests that signals stop the coordinator cleanly and promptly, even during startup or with clients connected. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { signalLatestProcess } from '@secagg/fixtures/logged-process';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';

let fleet: CoordinatorFleet;
let coordinator: TestCoordinator | undefined;
const sockets: Socket[] = [];

beforeEach(() => {
  fleet = new CoordinatorFleet({ routers: 5, committee: { size: 1, threshold: 1 } });
});
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await coordinator?.kill();
  coordinator = undefined;
});

const HALF_HEAD = 'POST /v1/evidence HTTP/1.1\r\nhost: localhost\r\n';
const HALF_BODY = `${HALF_HEAD}content-type: application/cbor\r\ncontent-length: 100\r\n\r\nhalf`;

it.each([
  // The long grace period would time the test out if shutdown waited for clients without a request in progress.
  ['nothing', '', 600_000],
  ['partial headers', HALF_HEAD, 600_000],
  ['a partial body', HALF_BODY, 100],
])('exits with 0 while a client has sent %s', async (_what, text, shutdownGraceMs) => {
  coordinator = await TestCoordinator.spawn(fleet, fleet.config({ shutdownGraceMs }));
  const socket = connect(coordinator.port, '127.0.0.1');
  sockets.push(socket.on('error', () => undefined));
  await once(socket, 'connect');
  if (text !== '') socket.write(text);
  await coordinator.client.ready();
  expect(await coordinator.stop()).toEqual({ code: 0, signal: null });
});

it('installs signal handlers before loading anything else', () => {
  const entry = readFileSync(findShippedProgram('coordinator'), 'utf8');
  // A static import would load before the first line runs, and loading is the slowest part of startup.
  expect(entry).not.toMatch(/^import\b(?!\()|\bfrom ["']/m);
  expect(entry.indexOf('SIGTERM')).toBeLessThan(entry.indexOf('import('));
});

it('defers a SIGHUP received during startup until it is running', async () => {
  const pipe = join(fleet.folder, 'config');
  execFileSync('mkfifo', [pipe]);
  const started = TestCoordinator.spawn(fleet, {}, { SECAGG_CONFIG: pipe });
  const config = await open(pipe, 'w');
  signalLatestProcess('SIGHUP');
  const write = async (file: FileHandle) => {
    await file.writeFile(JSON.stringify(fleet.config({ logLevel: 'info' })));
    await file.close();
  };
  await write(config);
  coordinator = await started;
  // Opening the pipe blocks until the process reads it again.
  await write(await open(pipe, 'w'));
  expect(await coordinator.stop()).toEqual({ code: 0, signal: null });
});

it('exits with 0 on SIGTERM before reading its configuration', async () => {
  const pipe = join(fleet.folder, 'config');
  execFileSync('mkfifo', [pipe]);
  const started = TestCoordinator.spawn(fleet, {}, { SECAGG_CONFIG: pipe }).then(
    () => 'listens',
    (error: Error) => error.message,
  );
  // Opening the pipe blocks until the process starts reading its configuration.
  const config = await open(pipe, 'w');
  signalLatestProcess('SIGTERM');
  await config.writeFile(JSON.stringify(fleet.config({})));
  await config.close();
  expect(await started).toMatch(/^exit 0: $/);
});
