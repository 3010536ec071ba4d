/** A local fleet whose routers send only the fields of GAP-371. The tests run in order. */
import { type ChildProcess, execFile } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { findFreePorts } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { HELD_ROUND_OPTIONS, sendContributions } from '@secagg/testbed/held-round';
import { fetchWithToken } from '@secagg/testbed/node-token';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';

const CLI = findShippedProgram('cli');
const WAIT_MS = 180_000;
const HASH = 'production_cluster_EU';
const VALUES = { success_rate: 0.8, avg_latency: 8, quality_score: 0.7, cost_efficiency: 3e-5 };
const cwd = mkdtempSync(join(tmpdir(), 'secagg-signals-'));
const clock = new ShiftedClock();

interface Run {
  readonly child: ChildProcess;
  readonly output: { out: string; err: string };
  readonly result: Promise<{ status: number | null; out: string; err: string }>;
}
let nodes: string[];
let up: string;
let fleet: Run | undefined;

function run(command: string): Run {
  const env = { ...process.env, ...clock.environment };
  const child = execFile(process.execPath, [CLI, ...command.split(' ')], { cwd, env });
  const output = { out: '', err: '' };
  child.stdout?.on('data', (text: string) => (output.out += text));
  child.stderr?.on('data', (text: string) => (output.err += text));
  return { child, output, result: new Promise((done) => child.once('close', (status) => done({ status, ...output }))) };
}

async function stop(): Promise<void> {
  fleet?.child.kill();
  await fleet?.result;
}

/** Returns the standard error of the command once the fleet is up. */
async function restart(command: string): Promise<() => string> {
  await stop();
  const { child, output } = (fleet = run(command));
  await eventually('the fleet is up', () => output.out.includes('is up at') || child.exitCode !== null, WAIT_MS);
  expect(output).toMatchObject({ out: expect.stringContaining('is up at') });
  return () => output.err;
}

async function runRound(round: number): Run['result'] {
  const header = { schema_version: 1, aggregation_round: round, participant_count: 1, cluster_hash: HASH };
  const reward_signals = { 'm:general': { ...VALUES, total_samples: 50_000 } };
  const body = JSON.stringify({ ...header, timestamp: new Date().toISOString(), reward_signals });
  const headers = { 'content-type': 'application/json' };
  const directory = join(cwd, 'fleet');
  for (const url of nodes)
    expect((await fetchWithToken(directory, `${url}/v1/signal`, { method: 'PUT', headers, body })).status).toBe(204);
  const { result } = run(`round start --wait ${HELD_ROUND_OPTIONS}`);
  await sendContributions(
    clock,
    nodes.map((url) => ({ url, directory })),
    round,
  );
  return result;
}

jest.setTimeout(2 * WAIT_MS);
beforeAll(async () => {
  const port = await findFreePorts(4);
  nodes = [1, 2, 3].map((offset) => `http://127.0.0.1:${port + offset}`);
  // One owner's limit per pair counts enough requests for the tolerance below.
  up = `fleet up trial --owners one --nodes a,b,c --models m --coordinator http://127.0.0.1:${port}`;
});
afterAll(async () => {
  await stop();
  rmSync(cwd, { recursive: true });
});

it.each([
  ['--input signals --signal-measures all', 'require --local'],
  ['--local --signal-periods-disjoint', 'require --input signals'],
  ['--local --input signals --signal-rate-decimals 2', '--measures success'],
])('rejects %s before it writes anything', async (options, message) => {
  expect((await run(`${up} ${options}`).result).err).toContain(message);
  expect(existsSync(join(cwd, 'fleet'))).toBe(false);
});

describe('without --signal-measures', () => {
  it('names the option when the fleet starts', async () => {
    const readErr = await restart(
      `${up} --local --input signals --signal-cluster-hash ${HASH} --signal-periods-disjoint`,
    );
    await eventually('the warning', () => readErr().includes('pass --signal-measures'), WAIT_MS);
  });

  it('names the option next to the substitute', async () => {
    const { out, err } = await runRound(1);
    expect(JSON.parse(out).details['m:general']).toMatchObject({ latency_withheld: true });
    expect(err).toMatch(/no router supplied a latency.*--signal-measures all/);
  });

  it.each([
    ['--table', 'out'],
    ['--csv', 'err'],
  ] as const)('repeats that note with round result %s', async (format, stream) =>
    expect((await run(`round result ${format}`).result)[stream]).toContain('no router supplied a latency'),
  );
});

describe('after a restart with --signal-measures', () => {
  it('states the declaration', async () => {
    const readErr = await restart('fleet up trial --signal-measures all');
    await eventually('the terms', () => readErr().includes('at most 60 s and 0.0001 USD per token'), WAIT_MS);
  });

  it('publishes all four values without a note', async () => {
    const { out, err } = await runRound(2);
    const entry = JSON.parse(out).signal.reward_signals['m:general'];
    for (const [name, value] of Object.entries(VALUES)) expect(entry[name] / value).toBeCloseTo(1, 1);
    expect(err).toBe('');
  });
});
