/** Runs the README's example traffic against a stand-in for a node that starts late. */
import { execFile } from 'node:child_process';
import { createServer } from 'node:http';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { freePort } from '@secagg/test-support/ports';

it('reports the example traffic to a node that starts late', async () => {
  const port = await freePort();
  let body = '';
  const node = createServer((request, response) => {
    request.on('data', (chunk) => (body += chunk)).on('end', () => response.end('{"accepted":2400}'));
  });
  const traffic = promisify(execFile)(process.execPath, [resolve(__dirname, '../../examples/traffic.mjs'), `${port}`]);
  traffic.child.stderr?.once('data', () => node.listen(port, '127.0.0.1'));
  const { stdout } = await traffic.finally(() => node.close());
  expect(stdout).toContain('accepted 2400 requests');
  // The README of 0.6.0 creates a fleet with only this task.
  expect(JSON.parse(body)[0].task).toBe('writing');
});
