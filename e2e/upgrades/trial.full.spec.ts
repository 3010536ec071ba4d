/** Resumes a trial that release 0.18.0 created, in which `--local` implied `--owners one`. The tests run in order. */
import { type ChildProcess, execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { findFreePorts } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_OPTIONS, sendContributions } from '@secagg/testbed/held-round';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { readManifest, unpackFleet } from '@secagg/testbed/stored-fleets/archive';
import { FleetDirectory } from '../../apps/cli/src/fleet-directory/fleet-directory';
import { readNodeSettings, writeNodeSettings } from '../../apps/cli/src/node/node-directory';

const WAIT_MS = 180_000;
const CLI = findShippedProgram('cli');
const cwd = mkdtempSync(join(tmpdir(), 'secagg-trial-'));
const clock = new ShiftedClock();
const children: ChildProcess[] = [];
let port: number;
let up: string;

const listNodes = () =>
  [1, 2, 3].map((offset) => ({ url: `http://127.0.0.1:${port + offset}`, directory: join(cwd, 'fleet') }));

function run(command: string) {
  const env = { ...process.env, ...clock.environment };
  const child = execFile(process.execPath, [CLI, ...command.split(' ')], { cwd, env });
  children.push(child);
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', (text: string) => (output += text));
  return { child, closed: once(child, 'close'), readOutput: () => output };
}

async function start(command: string): Promise<void> {
  const { child, readOutput } = run(command);
  await eventually('the fleet is up', () => readOutput().includes('is up') || child.exitCode !== null, WAIT_MS);
  expect(readOutput()).toContain('is up');
}

jest.setTimeout(2 * WAIT_MS);
beforeAll(async () => {
  port = await findFreePorts(4);
  up = `fleet up trial --local --nodes a,b,c --models m --coordinator http://127.0.0.1:${port}`;
  unpackFleet('local-trial', cwd, port);
  for (const [index, id] of ['a', 'b', 'c'].entries()) {
    const directory = join(cwd, 'fleet/nodes', id);
    writeNodeSettings(directory, { ...readNodeSettings(directory), port: port + 1 + index });
  }
  clock.advance(readManifest('local-trial').timeMs - clock.nowMs);
});
afterAll(async () => {
  const running = children.filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null);
  await Promise.all(running.map((child) => (child.kill(), once(child, 'close'))));
  rmSync(cwd, { recursive: true });
});

it('rejects other owners', async () => {
  const { closed, readOutput } = run(`${up} --owners several`);
  expect(await closed).toEqual([1, null]);
  expect(readOutput()).toContain('different options (--owners)');
});

it('publishes a round after its original command, under its original terms', async () => {
  await start(up);
  const round = run(`round start --wait ${HELD_ROUND_OPTIONS}`);
  await sendContributions(clock, listNodes(), 1);
  await round.closed;
  expect(JSON.parse(round.readOutput())).toMatchObject({ signal: { participant_count: 3 } });
  const { pairs } = new FleetDirectory(join(cwd, 'fleet')).policy().clusters[0].layout ?? {};
  expect(pairs).toEqual({ models: ['m'], tasks: ['general'], max_requests: 100_000, proofs: true });
});

it('now rejects clients without the token', async () => {
  for (const { url } of listNodes()) expect((await fetch(`${url}/v1/own-values`)).status).toBe(401);
});

it('lets a command find that token', async () => {
  expect(await run(`names ${listNodes()[1].url}`).closed).toEqual([0, null]);
});
