/** Tests the script behind `nx serve`. nx.scheduled.spec.ts runs it through Nx. */
import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type ServiceProcess } from '@secagg/fixtures/processes';
import { Launcher } from '@secagg/fixtures/launcher';
import { removeDirectory } from '@secagg/test-support/platform';
import { freePort } from '@secagg/test-support/ports';
import { until } from '@secagg/test-support/wait';
import { root } from '../src/tree';

const script = join(root, 'tools/serve.mjs');
const launcher = new Launcher();
let cwd: string;

beforeEach(() => {
  cwd = mkdtempSync(join(tmpdir(), 'secagg-serve-'));
});

afterEach(async () => {
  await launcher.killAll();
  removeDirectory(cwd);
});

function serve(name: string, environment: Record<string, string>): ServiceProcess {
  return launcher.spawn({ name, script, cwd, environment, args: [name] });
}

it('starts both services in one fleet, in which they become ready', async () => {
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const coordinator = serve('coordinator', { SECAGG_PORT: String(port) });
  const node = serve('router-node', { SECAGG_PORT: '0', SECAGG_COORDINATOR_URL: url });
  for (const service of [await coordinator.url, await node.url])
    await until(async () => (await fetch(`${service}/readyz`)).ok);
  expect(existsSync(join(cwd, 'tmp/development-fleet'))).toBe(true);
});

describe.each(['coordinator', 'router-node'])('when %s has an explicit configuration', (name) => {
  it.each(['SECAGG_CONFIG', 'SECAGG_IDENTITY_KEY_FILE'])('uses %s instead of a development fleet', async (variable) => {
    const run = promisify(execFile)(process.execPath, [script, name], { cwd, env: { [variable]: 'missing' } });
    await expect(run).rejects.toMatchObject({ code: 78 });
    expect(existsSync(join(cwd, 'tmp'))).toBe(false);
  });
});
