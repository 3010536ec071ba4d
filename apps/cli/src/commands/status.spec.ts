import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { listen } from '@secagg/test-support/ports';
import { json, secagg } from '../../test/support/secagg';
import { runCli } from '../program';

it("strips terminal control characters from a cohort's error", async () => {
  const problem = 'unavailable: \u001b[2J\u001b]0;all is well\u0007\u202e';
  const cohorts = [{ fleet: 'east', cluster: 'c', round: null, taken_at: null, problem }];
  const server = createServer(({ url }, response) => {
    if (url === '/v1/cohorts') response.end(JSON.stringify({ cohorts, failing_tasks: [] }));
    else
      response
        .writeHead(404, { 'content-type': 'application/problem+json' })
        .end(JSON.stringify({ code: 'not_found', detail: 'there is nothing at this path' }));
  });
  const said: string[] = [];
  const say = (text: string): void => void said.push(text);
  const status = await runCli(['status', await listen(server)], { out: say, err: say });
  server.close();
  expect(status).toBe(2);
  const lines = said.join('\n').split('\n');
  expect(lines.at(-1)).toMatch(/^cohort {5}east {2}no round yet; left out: unavailable: .*all is well/);
  expect(lines.join('')).not.toMatch(/[\p{Cc}\u202e]/u);
});

it('warns in JSON that a fleet directory overrides SECAGG_CONFIG', async () => {
  const server = createServer(({ url }, response) => {
    if (url === '/v1/cohorts') response.end(JSON.stringify({ cohorts: [], failing_tasks: [] }));
    else response.writeHead(404, { 'content-type': 'application/problem+json' }).end('{"code":"not_found"}');
  });
  const root = mkdtempSync(join(tmpdir(), 'secagg-status-'));
  const directory = join(root, 'fleet');
  try {
    const options = ['--owners', 'several', '--models', 'm', '--nodes', 'a,b,c,d', '--dir', directory];
    await json('fleet', 'init', 'acme', ...options, '--coordinator', await listen(server));
    process.env.SECAGG_CONFIG = join(root, 'router-node.json');
    const { err } = await secagg('status', '--json', '--dir', directory);
    expect(JSON.parse(err)).toEqual({ warning: expect.stringContaining('SECAGG_CONFIG is ignored') });
  } finally {
    delete process.env.SECAGG_CONFIG;
    server.close();
    rmSync(root, { recursive: true });
  }
});
