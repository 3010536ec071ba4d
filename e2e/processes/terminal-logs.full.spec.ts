/** Tests the services' logs on a real pseudo-terminal. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { freePort } from '@secagg/test-support/ports';
import { Terminal } from '@secagg/testbed/terminal';

const secagg = [process.execPath, findShippedProgram('cli')];
const cwd = mkdtempSync(join(tmpdir(), 'secagg-terminal-logs-'));
const terminals: Terminal[] = [];
let url: string;
let up: string[];

async function start(command: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<Terminal> {
  const terminal = new Terminal(command, { cwd, env });
  terminals.push(terminal);
  await terminal.waitFor(/listening.*\n/);
  return terminal;
}

beforeAll(async () => {
  url = `http://127.0.0.1:${await freePort()}`;
  up = [
    ...secagg,
    ...`fleet up demo --owners several --dev --models m --nodes a,b,c,d,e,f --coordinator ${url}`.split(' '),
  ];
});
afterEach(() => Promise.all(terminals.splice(0).map((terminal) => terminal.close())));
afterAll(() => rmSync(cwd, { recursive: true, force: true }));

it('logs text without faults while the first node joins', async () => {
  const fleet = await start(up);
  const port = String(await freePort());
  const node = await start([...secagg, 'join', url, '@fleet/invitations/a.txt', '--start', '--port', port], {
    NO_COLOR: '1',
  });
  await node.waitFor(/INFO \(a\): waiting for nodes to join/);
  expect(node.text).not.toMatch(/WARN|ERROR/);
  expect(node.raw).not.toContain('\x1b');
  expect(fleet.raw).toContain('\x1b[32mINFO');
  expect(fleet.text).not.toMatch(/"msg"|not ready|does not fit/);
});

it('logs JSON with --json', async () => {
  expect((await start([...up, '--json'])).text).toContain('"msg":"coordinator is listening"');
});

it('logs JSON into a pipe, and stops together with its reader', async () => {
  const fleet = await start(['sh', '-c', 'trap : INT; "$@" | cat; echo both exited', 'sh', ...up]);
  expect(fleet.text).toContain('"msg":"coordinator is listening"');
  await fleet.waitFor(/is up/);
  fleet.interrupt();
  await fleet.waitFor(/both exited/);
});
