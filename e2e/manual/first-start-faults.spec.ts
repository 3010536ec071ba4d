/** Runs the README's first start against stand-ins for services that fail or start late. */
import { execFile, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { freePort } from '@secagg/test-support/ports';
import { readGuideBlocks } from '@secagg/testbed/guide';

it('stops waiting and starts no node if fleet up fails', () => {
  const [commands] = readGuideBlocks('README', 'Start a fleet', 'sh');
  const cwd = mkdtempSync(join(tmpdir(), 'secagg-first-start-'));
  try {
    const { error } = spawnSync('sh', ['-c', `npx() { return 1; }\n${commands}\nwait`], { cwd, timeout: 60_000 });
    expect(error).toBeUndefined();
    expect(readdirSync(cwd)).toEqual(['fleet.log']);
  } finally {
    rmSync(cwd, { recursive: true });
  }
});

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
