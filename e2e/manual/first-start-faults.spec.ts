/** Runs the README's example traffic against a stand-in for a node that starts late. */
import { execFile } from 'node:child_process';
import { createServer } from 'node:http';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { freePort } from '@secagg/test-support/ports';

it('reports the example traffic to a node that starts late', async () => {
  const port = await freePort();
  const node = createServer((request, response) => {
    request.resume().on('end', () => response.end('{"accepted":2400}'));
  });
  const traffic = promisify(execFile)(process.execPath, [resolve(__dirname, '../../examples/traffic.mjs'), `${port}`]);
  traffic.child.stderr?.once('data', () => node.listen(port, '127.0.0.1'));
  const { stdout } = await traffic.finally(() => node.close());
  expect(stdout).toContain('accepted 2400 requests');
});
