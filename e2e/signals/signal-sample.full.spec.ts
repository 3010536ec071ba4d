/** Follows the commands that `check-source --signals` prints for a day of plain GAP-371 signals. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, writeFileSync } from 'node:fs';
import { type PublishedSignal } from '@secagg/client';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { freePort } from '@secagg/test-support/ports';
import { readGuideCommands } from '@secagg/testbed/guide';
import { HELD_ROUND_MS } from '@secagg/testbed/held-round';
import { type SignalCheck } from '../../apps/cli/src/source-check/signals/report';
import { Fleet } from '../support/fleet';

const HASH = 'production_cluster_EU';
const PRINTED_URL = 'http://127.0.0.1:8400';
const HOURLY_REQUESTS = { 'gpt-4:chat': 300, 'gpt-4:code': 200, 'llama3:8b:chat': 250, 'rare:code': 3 };
const MEANS = ['success_rate', 'avg_latency', 'quality_score', 'cost_efficiency'] as const;
const fleet = new Fleet(Array.from({ length: 6 }, (_, i) => `router-${i}`));

type Request = Record<(typeof MEANS)[number], number>;

function createRequests(key: string, router: number, hour: number): Request[] {
  const seed = key.length + key.charCodeAt(key.length - 1) + router + hour;
  const length = HOURLY_REQUESTS[key as keyof typeof HOURLY_REQUESTS] + (hour % 3);
  return Array.from({ length }, (_, i) => ({
    success_rate: Number(i % (3 + (seed % 7)) > 0),
    avg_latency: 8 + ((i * seed) % 23),
    quality_score: 0.4 + ((i + seed) % 6) / 10,
    cost_efficiency: (2 + ((i + seed) % 5)) * 1e-5,
  }));
}

const summarise = (requests: readonly Request[]) => ({
  ...(Object.fromEntries(
    MEANS.map((name) => [name, requests.reduce((sum, request) => sum + request[name], 0) / requests.length]),
  ) as Request),
  total_samples: requests.length,
});

const createSignal = (router: number, hour: number, endMs: number, change = {}) => ({
  schema_version: 1,
  aggregation_round: hour + 1,
  cluster_hash: HASH,
  participant_count: 1,
  timestamp: new Date(endMs).toISOString(),
  reward_signals: Object.fromEntries(
    Object.keys(HOURLY_REQUESTS).map((key) => [key, { ...summarise(createRequests(key, router, hour)), ...change }]),
  ),
});

const createDay = (getChange = (_hour: number): object => ({})) =>
  Array.from({ length: 24 }, (_, hour) => createSignal(0, hour, Date.UTC(2025, 0, 1, hour + 1), getChange(hour)));

/** Uses six-hour rounds unless the options differ, so that a sample of one day has several rounds. */
const runCheck = (signals: readonly object[], ...options: string[]) =>
  runDefaultCheck(signals, ...options, ...(options.includes('--every-s') ? [] : ['--every-s', '21600']));

function runDefaultCheck(signals: readonly object[], ...options: string[]): Promise<{ status: unknown; out: string }> {
  const commands = readGuideCommands('reward-signals', 'Connect your own router');
  const [, ...args] = String(commands.find((command) => command.includes('check-source'))).split(' ');
  writeFileSync(fleet.at('signals.jsonl'), signals.map((signal) => `${JSON.stringify(signal)}\n`).join(''));
  return new Promise((resolve) => {
    execFile(
      process.execPath,
      [findShippedProgram('cli'), ...args, ...options],
      { cwd: fleet.root, env: { ...process.env, npm_lifecycle_event: '' } },
      (error, out, err) => resolve({ status: error ? error.code : 0, out: out || err }),
    );
  });
}

async function readCheck(signals: readonly object[], ...options: string[]): Promise<SignalCheck> {
  const { status, out } = await runCheck(signals, '--json', ...options);
  const check = JSON.parse(out) as SignalCheck;
  expect(status).toBe(check.agrees ? 0 : 1);
  return check;
}

jest.setTimeout(600_000);
afterAll(() => fleet.close());

describe('with a day of exact signals', () => {
  let check: SignalCheck;
  beforeAll(async () => void (check = await readCheck(createDay())));

  it('counts every request', () => {
    const requests = 24 * (300 + 200 + 250 + 3 + 4);
    expect(check).toMatchObject({ agrees: true, counting: { requests, counted: requests, lost: 0, warnings: [] } });
  });

  it('prints the commands, and warns not to share the report', async () => {
    const { out } = await runCheck(createDay());
    const { up, ...printed } = check.commands;
    expect(out).not.toContain(up);
    for (const command of Object.values(printed)) expect(out).toContain(`\n  ${command}\n`);
    expect(out).toMatch(/^Do not share this report/);
  });

  it('leads to a result with the true values and the predicted errors', async () => {
    fleet.url = `http://127.0.0.1:${await freePort()}`;
    const run = (command: string, ...args: string[]) =>
      fleet.operate(command.replace('secagg ', '').replace(PRINTED_URL, fleet.url).replaceAll(/["']/g, ''), ...args);
    fleet.cluster = String((await run(check.commands.init)).cluster);
    fleet.configure({ durationMs: HELD_ROUND_MS, trigger: { kind: 'manual' } });
    await fleet.startCoordinator();
    for (const id of fleet.ids) await run(check.commands.join.replace(' --start', '').replace('router-0', id));
    await fleet.operate('routers approve --all');
    await fleet.startNodes();

    const hours = [0, 1, 2, 3, 4, 5];
    const startMs = Date.now();
    for (const hour of hours) {
      fleet.clock.advanceTo(startMs + (hour + 0.5) * HOUR_MS);
      for (const [router, id] of fleet.ids.entries())
        await fleet.node(id).client.submitSignal(createSignal(router, hour, Date.now()) as never);
    }
    await fleet.runRound();

    const { signal, details, withheld } = (await fleet.node('router-0').client.signal()) as PublishedSignal;
    expect(signal.cluster_hash).toBe(HASH);
    expect(check.prediction.pairs.map(({ outcome }) => outcome)).toEqual([
      'published',
      'published',
      'published',
      'encrypted',
    ]);
    for (const { key, requests, standard_errors: predicted } of check.prediction.pairs) {
      if (!predicted) {
        expect(withheld).toContainEqual({ key, reason: 'few_routers' });
        continue;
      }
      const truth = summarise(
        fleet.ids.flatMap((_, router) => hours.flatMap((hour) => createRequests(key, router, hour))),
      );
      expect(requests).toBe(truth.total_samples);
      for (const name of [...MEANS, 'total_samples'] as const) {
        const error = Number(details[key].standard_errors[name]);
        expect(Math.abs(Number(signal.reward_signals[key][name]) - truth[name])).toBeLessThan(6 * error);
        expect(Number(predicted[name]) / error).toBeCloseTo(1, 1);
      }
    }
  });
});

describe('when a mean exceeds the default bound', () => {
  const day = createDay((hour) => (hour === 7 ? { avg_latency: 77 } : {}));

  it('fails, and derives no bound from the sample', async () => {
    const check = await readCheck(day);
    expect(check).toMatchObject({ agrees: false, contradictions: [{ code: 'bound_exceeded' }] });
    expect(check.commands.init).not.toContain('--max-latency-s');
  });

  it("passes with the owner's own bound", async () => {
    const { agrees, commands } = await readCheck(day, '--max-latency-s', '300');
    expect([agrees, commands.init]).toEqual([true, expect.stringContaining('--max-latency-s 300')]);
  });
});

it('counts the requests of invalid and overlong signals as lost', async () => {
  const day = createDay((hour) => (hour === 3 ? { avg_latency: null } : {})).filter(
    (_, hour) => hour < 10 || hour > 17,
  );
  const { agrees, counting } = await readCheck([...day, day[0]]);
  expect({ agrees, ...counting }).toMatchObject({
    ...{ agrees: false, lost: 2 * 753, retries: 1 },
    rejections: [
      { signals: 1, first: 'line 4', message: expect.stringContaining('avg_latency') },
      { signals: 1, first: 'line 11', message: expect.stringContaining('spans at most one period') },
    ],
  });
});

it('accepts the rounded rates of several workers with weaker declarations', async () => {
  const day = createDay().flatMap((signal) => {
    for (const entry of Object.values(signal.reward_signals))
      entry.success_rate = Number(entry.success_rate.toFixed(3));
    return [signal, { ...signal, worker: 2 }];
  });
  const { agrees, commands, counting } = await readCheck(day);
  expect([agrees, counting.requests]).toEqual([true, 48 * 757]);
  expect(commands.init).toMatch(/--measures success --every-s 21600$/);
  expect(commands.join).toMatch(/--signal-rate-decimals 3 --several-senders$/);
});

describe('when every pair would stay encrypted', () => {
  const day = createDay((hour) => ({ success_rate: 1, total_samples: 14 + (hour % 3) }));

  it('fails', async () =>
    expect(await readCheck(day)).toMatchObject({ agrees: false, contradictions: [{ code: 'all_pairs_encrypted' }] }));

  it.each(['--every-s 345600', '--routers 30', '--owners one'])('passes with the advised %s', async (option) => {
    const { agrees, prediction } = await readCheck(day, ...option.split(' '));
    expect([agrees, prediction.pairs[0].outcome]).toEqual([true, 'published']);
  });
});

it('predicts daily rounds by default', async () => {
  const day = createDay((hour) => ({ success_rate: 1, total_samples: 14 + (hour % 3) }));
  expect(JSON.parse((await runDefaultCheck(day, '--json')).out)).toMatchObject({
    agrees: true,
    prediction: {
      period_s: 86_400,
      pairs: expect.arrayContaining([expect.objectContaining({ requests: 6 * 24 * 15 })]),
    },
  });
});

it('predicts only the rounds that the budget can pay for', async () => {
  const { observations, prediction } = await readCheck(createDay(), '--every-s', '3600');
  expect(observations).toMatchObject([{ code: 'budget_limits_rounds' }]);
  // The window of 31 days pays for 158 rounds with three honest routers, and these rounds have four.
  const hours = (31 * 24) / ((158 * 4) / 3);
  expect(prediction.period_s / 3600).toBeCloseTo(hours, 1);
  expect(prediction.pairs[0].requests / (6 * 301)).toBeCloseTo(hours, 1);
});

it('marks a pair that the noise can leave encrypted', async () => {
  const { prediction } = await readCheck(createDay((hour) => ({ success_rate: 1, total_samples: 30 + (hour % 3) })));
  expect(prediction.pairs[0].borderline).toContain('total_samples');
});

describe('with a nightly batch above the limit per pair', () => {
  let check: SignalCheck;
  beforeAll(async () => {
    check = await readCheck(createDay((hour) => ({ success_rate: 1, total_samples: hour === 20 ? 50_000 : 2 })));
  });

  it('applies the limit to each round', () => expect(check.prediction.pairs[0].requests).toBe((6 * (2500 + 36)) / 4));
  it('marks the pairs that other rounds leave encrypted', () =>
    expect(check.prediction.pairs[0].borderline).toContain('total_samples'));
});

it.each([{ period_start: '0001-01-01T00:00:00Z' }, { timestamp: '1970-01-01T00:00:00Z' }])(
  'predicts the same traffic despite one %j',
  async (change) => {
    const [first, ...others] = createDay();
    const { prediction } = await readCheck([{ ...first, ...change }, ...others]);
    expect(prediction.pairs[0].requests / (36 * 301)).toBeCloseTo(1, 1);
  },
);

it('predicts the traffic of workers that send in bursts', async () => {
  const signals = [0, 1, 2].flatMap((hour) =>
    [0, 1, 2, 3].map((worker) => createSignal(worker, hour, Date.UTC(2025, 0, 1, hour, 0, worker))),
  );
  const { prediction } = await readCheck(signals, '--owners', 'one');
  expect(prediction.pairs[0].requests).toBe(6 * 6 * 4 * 301);
});

describe('with more pairs than a fleet can list', () => {
  function createWideSample(models: number) {
    const [signal] = createDay();
    const keys = Array.from({ length: models }, (_, index) => `model-${index}:task-${index % 14}`);
    const entry = signal.reward_signals['gpt-4:chat'];
    return [{ ...signal, reward_signals: Object.fromEntries(keys.map((key) => [key, entry])) }];
  }

  it('omits the tasks, and loses no request', async () => {
    const { commands, counting, observations } = await readCheck(createWideSample(40));
    expect(commands.init).not.toContain('--tasks');
    expect([counting.counted, observations[0].code]).toEqual([40 * 300, 'tasks_omitted']);
  });

  it('names no foreign option if the models alone are too many', async () => {
    const { out } = await runCheck(createWideSample(513));
    expect(out).toContain('513 models');
    expect(out).not.toContain('--');
  });
});

it.each([[['--signals', 'later.json']], [['later.json']]])('adds the signals of %j', async (args) => {
  const day = createDay();
  writeFileSync(fleet.at('later.json'), JSON.stringify(day.slice(10)));
  const { out } = await runCheck(day.slice(0, 10), ...args);
  expect(out).toContain('has 24 signals');
  expect(out).toMatch(/ send signals.jsonl --dir signal-trial\n.* send later.json --dir signal-trial\n/);
});

it.each(['SIGINT', 'SIGKILL'] as const)('shows progress, and leaves no file after %s', async (signal) => {
  const directory = mkdtempSync(fleet.at('interrupted-'));
  const env = { ...process.env, TMPDIR: directory };
  const child = spawn(process.execPath, [findShippedProgram('cli'), 'check-source', '--signals', '-'], {
    cwd: directory,
    env,
  });
  const [first] = createDay();
  const signals = Array.from({ length: 20_000 }, (_, index) => ({ ...first, aggregation_round: index + 1 }));
  child.stdin.end(JSON.stringify(signals));
  const exit = once(child, 'exit');
  const [progress] = await once(child.stderr, 'data');
  child.kill(signal);
  expect(String(progress)).toMatch(/^Checked \d+ of 20000 signals/);
  expect(await exit).toEqual([null, signal]);
  expect(readdirSync(directory)).toEqual([]);
});
