import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BenchFleet } from './fleet';
import { startBasicFleet } from './http/basic-fleet';

const directory = mkdtempSync(join(tmpdir(), 'secagg-bench-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

/** A service that responds to every request with an error. */
const LISTENING = `const server = require('node:http').createServer((_, response) => response.writeHead(400).end());
  server.listen(0, '127.0.0.1', () => console.log(JSON.stringify({ msg: 'listening', ...server.address() })));`;

function writeScript(name: string, source: string): string {
  writeFileSync(join(directory, name), source);
  return join(directory, name);
}

it.each([
  ['the startup', `throw new Error('the store is locked')`, 'the store is locked'],
  ['the measurement', LISTENING, 'no such round'],
])('leaves no process or file if %s fails', async (_, node, message) => {
  const scripts = { coordinator: writeScript('coordinator.js', LISTENING), routerNode: writeScript('node.js', node) };
  const fleet = new BenchFleet(scripts, { routers: 4 });
  fleet.waitForEpoch = () => Promise.resolve();
  const measure = async (): Promise<void> => {
    await startBasicFleet(fleet);
    throw new Error('no such round');
  };
  await expect(fleet.use(measure)).rejects.toThrow(message);
  expect([...fleet.launcher.processes.values()].map(({ isRunning }) => isRunning)).toEqual(Array(8).fill(false));
  expect(existsSync(fleet.folder)).toBe(false);
});
