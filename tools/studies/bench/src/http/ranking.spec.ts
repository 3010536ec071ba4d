import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ServiceProcess } from '@secagg/sandbox/processes';
import { useNode } from './ranking';

const directory = mkdtempSync(join(tmpdir(), 'secagg-bench-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const nodeThat = (does: string): ServiceProcess => {
  const script = join(directory, 'node.js');
  writeFileSync(script, `${does}; setInterval(() => undefined, 1000);`);
  return new ServiceProcess({ name: 'router-0', script, environment: {} });
};

it('stops the node if the measurement or the startup fails', async () => {
  const listening = nodeThat(`const server = require('node:http').createServer().listen(0, '127.0.0.1', () =>
    console.log(JSON.stringify({ msg: 'listening', port: server.address().port })))`);
  const failed = useNode(listening, () => Promise.reject(new Error('no such round')));
  await expect(failed).rejects.toThrow('no such round');
  expect(listening.isRunning).toBe(false);
  const failing = nodeThat(`throw new Error('the store is locked')`);
  await expect(useNode(failing, () => Promise.resolve())).rejects.toThrow('the store is locked');
});
