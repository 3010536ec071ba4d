/** Runs every command that `check-source --signals` prints, in a shell and from the packed package. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type PublishedSignal } from '@secagg/client';
import { findFreePorts } from '@secagg/test-support/ports';
import { eventually } from '@secagg/test-support/wait';
import { readGuideCommands } from '@secagg/testbed/guide';
import { HELD_ROUND_OPTIONS, sendContributions } from '@secagg/testbed/held-round';
import { fetchWithToken } from '@secagg/testbed/node-token';
import { ShiftedClock } from '@secagg/testbed/shifted-clock';
import { usePackedProject } from './packed-project';

const WAIT_MS = 300_000;
const NODES = 6;
/** A production fleet with several owners carries totals, and therefore has more noise than a trial. */
const CARRY_NOISE = 1.12;
const [CHECK] = readGuideCommands('reward-signals', 'Connect your own router').filter((command) =>
  command.includes('check-source'),
);
/** Every value is as far as possible from the thresholds for publication. */
const PAIRS = {
  'large:chat': { success_rate: 0.75, avg_latency: 20, quality_score: 0.8, cost_efficiency: 5e-5, total_samples: 80 },
  "it's fast:chat": { success_rate: 1, avg_latency: 0.001, quality_score: 0.5, cost_efficiency: 0, total_samples: 80 },
};
const RARE_ENTRY = { ...PAIRS['large:chat'], success_rate: 1, total_samples: 1 };

const project = usePackedProject(['secagg']);
const clock = new ShiftedClock();
const running = new Set<ChildProcess>();
let cwd: string;

/** Over a day, the counts average to those of `PAIRS`. */
function createSignal(hour: number, worker = 0, workers = 1) {
  const entries = Object.entries(PAIRS).map(([key, entry]) => [
    key,
    { ...entry, total_samples: entry.total_samples / workers + (hour % 2 ? 4 : -4) },
  ]);
  return {
    schema_version: 1,
    aggregation_round: hour + 1,
    cluster_hash: 'production_cluster_EU',
    participant_count: 1,
    timestamp: new Date(Date.UTC(2025, 0, 1, hour, 0, worker)).toISOString(),
    reward_signals: { ...Object.fromEntries(entries), ...(hour === 23 && { 'rare:chat': RARE_ENTRY }) },
  };
}

function start(command: string) {
  const PATH = `${join(project.directory, 'node_modules/.bin')}:${process.env.PATH}`;
  // Offline, npx cannot fetch another package of the same name.
  const env = { ...process.env, ...clock.environment, PATH, npm_config_offline: 'true' };
  const child = spawn('sh', ['-c', command], { cwd, env, detached: true });
  running.add(child.once('close', () => running.delete(child)));
  const output = { out: '', err: '' };
  child.stdout.setEncoding('utf8').on('data', (text: string) => (output.out += text));
  child.stderr.setEncoding('utf8').on('data', (text: string) => (output.err += text));
  return { child, output };
}

async function run(command: string): Promise<string> {
  const { child, output } = start(command);
  const [status] = await once(child, 'close');
  if (status !== 0) throw new Error(`${command} exited with status ${status}:\n${output.out}${output.err}`);
  return output.out;
}

async function serve(command: string, isUp = async (out: string) => out.includes('is up at')): Promise<string> {
  const { child, output } = start(command);
  await eventually(command, async () => !running.has(child) || isUp(output.out), WAIT_MS);
  if (!running.has(child)) throw new Error(`${command} exited:\n${output.err}`);
  return output.out;
}

/** Returns the cells of a pair's row in a table. */
const readRow = (table: string, key: string): string[] =>
  String(table.split('\n').find((line) => line.startsWith(`${key} `))).split(/ {2,}/);

jest.setTimeout(2 * WAIT_MS);
beforeAll(() => {
  mkdirSync(join(project.directory, 'node_modules/.bin'));
  symlinkSync('../secagg/dist/tools/cli/main.js', join(project.directory, 'node_modules/.bin/secagg'));
});
afterEach(async () => {
  for (const child of running) {
    process.kill(-Number(child.pid), 'SIGINT');
    await once(child, 'close');
  }
});

interface TrialCase {
  readonly owners: 'one' | 'several';
  readonly workers: number;
  /** Whether the directory `fleet` already contains another fleet. */
  readonly hasOtherFleet: boolean;
}

/** Defines the tests of one case. Importing this module installs the package for the calling spec. */
export function testSignalTrial({ owners, workers, hasOtherFleet }: TrialCase): void {
  let report: string;
  let commands: string[];
  let firstPort: number;

  beforeAll(async () => {
    cwd = mkdtempSync(join(project.directory, 'trial-'));
    const day = Array.from({ length: 24 * workers }, (_, i) =>
      createSignal(Math.floor(i / workers), i % workers, workers),
    );
    writeFileSync(join(cwd, 'signals.jsonl'), day.map((signal) => JSON.stringify(signal)).join('\n'));
    if (hasOtherFleet) await run('npx secagg fleet init trial --nodes a,b,c --models small');
    report = await run(`npx ${CHECK} --owners ${owners}`);
    firstPort = await findFreePorts(1 + NODES);
    // A test must own its ports.
    commands = [...report.matchAll(/^ {2}((?:npx|secagg|node|SECAGG_\w+=)\b.*[^.\n])$/gm)].map(([, command]) =>
      command.replace(/\b8[46]0(\d)\b/g, (_, offset: string) => String(firstPort + Number(offset))),
    );
  });

  it('prints seven commands', () => expect(commands).toHaveLength(7));

  it("omits npx from the server's and the members' commands", () =>
    expect(report).not.toMatch(/npx secagg (coordinator|join)/));

  it('publishes the predicted result in a local round', async () => {
    const [up, send, round] = commands;
    expect(await serve(up)).not.toContain('reward-signal.py');
    await run(send);
    const directory = join(cwd, String(/--dir (\S+)/.exec(up)?.[1]));
    const nodes = Array.from({ length: NODES }, (_, i) => ({
      url: `http://127.0.0.1:${firstPort + 1 + i}`,
      directory,
    }));
    const [out] = await Promise.all([run(`${round} ${HELD_ROUND_OPTIONS}`), sendContributions(clock, nodes, 1)]);
    const { withheld, ...served } = JSON.parse(out) as PublishedSignal;
    // The estimates of a pair with a withheld value are in `noisy`.
    const details = { ...served.details, ...served.noisy };
    const table = await run(round.replace('start --wait', 'result --table'));
    expect(table).toContain(`Round 1, verified: ${NODES} routers`);

    const { prediction } = JSON.parse(await run(`${CHECK} --owners ${owners} --json`));
    for (const [key, hourly] of Object.entries(PAIRS)) {
      const truth = { ...hourly, total_samples: NODES * 24 * hourly.total_samples };
      const predicted = prediction.pairs.find((pair: { key: string }) => pair.key === key);
      expect(predicted.requests).toBe(truth.total_samples);
      for (const field of Object.keys(truth) as (keyof typeof truth)[]) {
        const error = Number(details[key].standard_errors[field]);
        expect(predicted.standard_errors[field] / error).toBeCloseTo(owners === 'several' ? CARRY_NOISE : 1, 1);
        expect(Math.abs(Number(details[key].unclamped[field]) - truth[field])).toBeLessThan(6 * error);
      }
      const listShown = (text: string) =>
        readRow(text, key)
          .slice(-4)
          .map((cell) => cell.includes('±'));
      expect(listShown(report)).toEqual([true, true, key === 'large:chat', key === 'large:chat']);
      // Noise lifts even a true zero above the threshold of four standard errors in one of 30,000 rounds.
      const { unclamped, standard_errors: errors } = details[key];
      const areAboveThreshold = (['avg_latency', 'cost_efficiency'] as const).map(
        (field) => Number(unclamped[field]) >= 4 * Number(errors[field]),
      );
      expect(listShown(table)).toEqual([true, true, ...areAboveThreshold]);
    }
    const rare = withheld.find(({ key, measure }) => key === 'rare:chat' && !measure);
    expect(rare).toBeDefined();
    expect(readRow(report, 'rare:chat')[2]).toBe(rare?.reason === 'few_routers' ? 'encrypted' : 'withheld');
  });

  it('starts a production node that counts a signal', async () => {
    const [init, coordinator, maintain, joinFleet] = commands.slice(3);
    const url = `http://127.0.0.1:${firstPort + 1}`;
    const call = (path: string, init?: RequestInit) => fetchWithToken(join(cwd, 'router-0'), url + path, init);
    const readStatus = async () => (await call('/v1/status')).json() as Promise<{ certificate?: object }>;
    await run(init);
    await serve(coordinator, () =>
      fetch(`http://127.0.0.1:${firstPort}/healthz`).then(
        ({ ok }) => ok,
        () => false,
      ),
    );
    start(maintain);
    await serve(`${joinFleet} --port ${firstPort + 1}`, () =>
      readStatus().then(
        ({ certificate }) => Boolean(certificate),
        () => false,
      ),
    );
    const body = JSON.stringify({ ...createSignal(0), timestamp: new Date().toISOString() });
    const headers = { 'content-type': 'application/json', prefer: 'return=representation' };
    const response = await call('/v1/signal', { method: 'PUT', headers, body });
    expect(await response.json()).toMatchObject({ requests: 2 * 76, warnings: [] });
  });
}
