import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import {
  formatLog,
  type GeneratedCall,
  generateCalls,
  LOG_START_MS,
  type LogShape,
  SAMPLE_LOG,
} from '@secagg/sandbox/generated-log';
import { DEFAULT_ROUND_PLAN } from '@secagg/schema/internal/layout/round-defaults';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { json, onTerminal, secagg } from '../../test/support/secagg';
import { type Preview, type PreviewedPair } from '../preview/report';

jest.setTimeout(120_000);

const SAMPLE = resolve(__dirname, '../../../../examples/sample-log.csv.gz');
const directory = mkdtempSync(join(tmpdir(), 'secagg-preview-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

let files = 0;
function save(calls: Iterable<GeneratedCall>): string {
  const path = join(directory, `log-${files++}.csv`);
  writeFileSync(path, [...formatLog(calls)].join(''));
  return path;
}

/** By default, one pair has 500 calls on one day. */
const generate = (shape: Partial<LogShape> = {}): GeneratedCall[] => [
  ...generateCalls({ seed: 2, calls: 500, days: 1, models: { m: 1 }, tasks: { t: 1 }, scoredShare: 0.5, ...shape }),
];
const shift = (calls: readonly GeneratedCall[], days: number): GeneratedCall[] =>
  calls.map((call) => ({ ...call, timestamp: new Date(Date.parse(call.timestamp) + days * DAY_MS).toISOString() }));
const omitTimes = (calls: readonly GeneratedCall[]): GeneratedCall[] =>
  calls.map((call) => ({ ...call, timestamp: '' }));

/** These specs cover single rounds, and preview-carry.spec.ts the second attempts. */
const SINGLE_ROUNDS = ['--carry', 'off'];
const preview = async (...args: string[]): Promise<Preview> =>
  (await json('preview', ...args, ...SINGLE_ROUNDS, '--json')) as unknown as Preview;
const findPair = ({ pairs }: Preview, key = 'm:t'): PreviewedPair =>
  pairs.find((pair) => pair.key === key) as PreviewedPair;
const listKinds = ({ changes }: Preview): string[] => changes.map(({ kind }) => kind);
/** Returns the options of a command whose names need no quotes. */
const listOptions = (command: string): string[] => command.split(' my-fleet ')[1].split(' ');

describe('with the shipped sample', () => {
  let report: Preview;
  beforeAll(async () => {
    // To regenerate the sample, delete it and run this spec.
    if (!existsSync(SAMPLE)) writeFileSync(SAMPLE, gzipSync([...formatLog(generateCalls(SAMPLE_LOG))].join('')));
    report = await preview(SAMPLE);
  });

  it('reads the output of the generator', () =>
    expect(gunzipSync(readFileSync(SAMPLE)).toString()).toBe([...formatLog(generateCalls(SAMPLE_LOG))].join('')));

  it('has the schedule and epsilon of a new fleet by default', async () =>
    expect(await json('preview', SAMPLE, '--json')).toMatchObject({
      routers: 6,
      epsilon: DEFAULT_ROUND_PLAN.epsilon,
      period_s: DEFAULT_ROUND_PLAN.intervalMs / 1000,
    }));

  it('states the default period in its help', async () =>
    expect((await secagg('preview', '--help')).out).toMatch(
      /--every-s <n> +seconds between rounds \(default: a day\)/,
    ));

  it('publishes only the busy pairs', () =>
    expect(report.pairs.filter((pair) => pair.is_published).map(({ key }) => key)).toEqual([
      'large:chat',
      'large:code',
      'small:chat',
      'small:code',
    ]));

  it('accounts for every request', () => {
    const { total, reached, encrypted, withheld, unlisted } = report.requests;
    expect([total, reached + encrypted + withheld + unlisted]).toEqual([6 * SAMPLE_LOG.calls, total]);
    expect(report.reached_share).toBe(reached / total);
  });

  it('computes the true values from the calls', () => {
    const calls = [...generateCalls(SAMPLE_LOG)].filter(({ model, task }) => model === 'large' && task === 'code');
    const latencies = calls
      .filter(({ success }) => success)
      .map(({ latency_s: latency }) => latency)
      .sort((a, b) => a - b);
    const scores = calls.flatMap(({ quality }) => quality ?? []);
    const { values } = findPair(report, 'large:code');
    expect(values.total_samples?.true).toBe(6 * calls.length);
    expect(values.success_rate?.true).toBeCloseTo(latencies.length / calls.length, 9);
    expect(values.quality_score?.true).toBeCloseTo(scores.filter(Boolean).length / scores.length, 9);
    expect(values.latency_p95?.true).toBeCloseTo(latencies[Math.ceil(0.95 * latencies.length) - 1], 5);
    expect(1e6 * Number(values.cost_efficiency?.true)).toBeCloseTo(4, 5);
  });

  it('gives a reason for every missing pair', () => {
    const reasons = report.pairs
      .filter((pair) => !pair.is_published)
      .map(({ task, missing }) => [task === 'general', missing[0].reason].join());
    expect(new Set(reasons)).toEqual(new Set(['false,few_routers', 'true,no_requests']));
  });

  it('recommends merging the tasks first', () =>
    expect(report.changes[0]).toMatchObject({ kind: 'merge_tasks', reached_share: 1 }));

  it("reproduces each change's effect from its command", async () => {
    expect(listKinds(report)).toEqual(expect.arrayContaining(['longer_period', 'more_routers']));
    for (const { command, requests, published_pairs: published, epsilon } of report.changes) {
      const options = listOptions(command);
      const changed = await preview(SAMPLE, ...options, ...(options.includes('--tasks') ? [] : ['--tasks', 'general']));
      expect(changed).toMatchObject({ requests, published_pairs: published });
      expect(epsilon).toBe(report.epsilon);
    }
  });

  it('prints a command that fleet init accepts', async () => {
    const created = await json(
      'fleet',
      'init',
      'acme',
      ...listOptions(report.command),
      '--dir',
      join(directory, 'acme'),
      '--json',
    );
    expect(JSON.stringify(created)).toContain(`more than about ${report.minimums.requests?.needed} requests`);
  });

  it('prints the true values below the table of a result', async () => {
    const { out } = await onTerminal('preview', SAMPLE, ...SINGLE_ROUNDS);
    expect(out).toMatch(/^model:task +requests +success %.*\nlarge:chat +\d+ ±\d+ .*\n {2}true +9576 +97\.2 /m);
    expect(out).toMatch(/Preview \(best case\)[^]*not private[^]*Missing[^]*Merge all tasks[^]*All members see/);
  });

  it('exports every pair, and warns on standard error', async () => {
    const { out, err } = await secagg('preview', SAMPLE, ...SINGLE_ROUNDS, '--csv');
    const [headings, ...rows] = out.split('\n').map((line) => line.split(','));
    const read = (row: number): object => Object.fromEntries(headings.map((heading, i) => [heading, rows[row][i]]));
    expect(rows.map(({ length }) => length)).toEqual(report.pairs.map(() => headings.length));
    expect(read(0)).toMatchObject({
      model: '"large"',
      task: '"chat"',
      true_requests: '9576',
      best_case: 'true',
      withheld: '',
    });
    expect(read(2)).toMatchObject({ task: '"extraction"', success_percent: '', withheld: 'few_routers' });
    expect(err).toContain('not private');
  });
});

describe('with one log for each router', () => {
  it('leaves a pair encrypted that only two routers use', async () => {
    const paths = [0, 1, 2, 3, 4, 5].map((seed) =>
      save(generate({ seed, calls: 1500, models: seed < 2 ? { m: 0.3, rare: 0.7 } : { m: 1 } })),
    );
    const report = await preview(...paths);
    expect([report.best_case, findPair(report).is_published]).toEqual([false, true]);
    expect(findPair(report, 'rare:t').missing).toEqual([
      { reason: 'few_routers', detail: expect.stringMatching(/from 2 routers.* 800 count/) as string },
    ]);
  });

  it('weights the true values by the routers of each log', async () => {
    const saveWith = (latency: number): string =>
      save(generate().map((call) => ({ ...call, success: true, latency_s: latency })));
    const { values } = findPair(await preview(saveWith(1), saveWith(4), '--routers', '7'));
    expect([values.latency_p50?.true, values.latency_p95?.true, values.avg_latency?.true]).toEqual([1, 4, 16 / 7]);
  });
});

describe('with more calls than a router may count', () => {
  let path: string;
  beforeAll(() => (path = save(generate({ calls: 20_000, scoredShare: 0.05 }))));

  it('counts a sample, whose intervals contain the true values', async () => {
    const report = await preview(path, '--routers', '30');
    expect(report.requests).toMatchObject({ reached: 600_000, counted: 30 * 2500 });
    for (const name of ['success_rate', 'quality_score'] as const) {
      const { true: truth, published } = findPair(report).values[name]!;
      // This allows three standard errors.
      expect(Math.abs(truth! - published!.value)).toBeLessThan(0.75 * (published!.high! - published!.low));
    }
  });

  it('adds the scores of uncounted calls, up to the limit', async () => {
    const { published } = findPair(await preview(path, '--unsafe-no-noise', '--min-routers-per-pair', '1')).values
      .quality_score!;
    const { value, low } = published!;
    expect((4 * value * (1 - value)) / (value - low) ** 2 / (6 * 250)).toBeCloseTo(1, 1);
  });

  it.each([
    ['--requests-per-pair 1000', 6000],
    ['--owners one', 120_000],
    ['--quotas off --max-scores-per-pair off', 15_000],
  ])('applies %s', async (options, counted) =>
    expect((await preview(path, ...options.split(' '))).requests.counted).toBe(counted),
  );
});

describe('times', () => {
  it('uses only the latest week of an unsorted log', async () => {
    const calls = generate({ calls: 5000, days: 10, isUnsorted: true });
    const report = await preview(save(calls));
    const old = calls.filter(({ timestamp }) => Date.parse(timestamp) <= Date.parse(String(report.end)) - 7 * DAY_MS);
    expect([report.rounds, report.files[0].outside_week, report.requests.total]).toEqual([
      7,
      old.length,
      6 * (5000 - old.length),
    ]);
  });

  it('loses the calls of a round that leaves the pair encrypted', async () => {
    const report = await preview(save([...generate({ calls: 50 }), ...shift(generate(), 1)]));
    expect([report.rounds, findPair(report).open_rounds, report.requests.encrypted]).toEqual([2, 1, 300]);
    expect(report.notices).toContainEqual(expect.stringContaining("only 2 rounds instead of a week's 7"));
  });

  it('simulates only the time that all logs cover', async () => {
    const calls = generate({ calls: 1500, days: 3 });
    const { rounds, end } = await preview(save(calls), save(shift(calls, 1)));
    expect([rounds, Math.round((Date.parse(String(end)) - LOG_START_MS) / DAY_MS)]).toEqual([2, 3]);
  });

  it.each([
    ['calls without a time', () => [save(omitTimes(generate()))], /500 of 500 calls .* have no time; .*--covers/],
    ['a log shorter than a period', () => [save(generate({ days: 0.25 }))], /span 6 hours.*--covers/],
    ['logs of different days', () => [save(generate()), save(shift(generate(), 5))], /overlap for less.*--covers/],
    ['consecutive files', () => [save(generate()), save(shift(generate(), 1)), '--covers', '1d'], /in a directory/],
    ['a length that the times contradict', () => [save(generate({ days: 3 })), '--covers', '1d'], /span 3 days, but/],
  ])('rejects %s', async (_, listArguments, message) =>
    expect(await secagg('preview', ...listArguments())).toMatchObject({
      status: 1,
      out: '',
      err: expect.stringMatching(message) as string,
    }),
  );

  it('spreads a log that is sorted by model over all rounds', async () => {
    const calls = omitTimes([...generate(), ...generate({ models: { n: 1 } })]);
    expect(await preview(save(calls), '--covers', '7d')).toMatchObject({
      rounds: 7,
      published_pairs: 0,
      requests: { total: 6000 },
    });
  });

  it('warns if the few times of a log contradict its stated length', async () => {
    const { notices } = await preview(save([...generate({ days: 3 }), ...omitTimes(generate())]), '--covers', '1d');
    expect(notices).toContainEqual(expect.stringContaining('span 3 days'));
  });

  it('labels the extrapolation of a short log', async () => {
    const report = await preview(save(generate({ calls: 100, days: 0.25 })), '--covers', '6h');
    expect(report).toMatchObject({ rounds: 1, extrapolated_by: 4, requests: { reached: 2400, counted: 2400 } });
    expect(report.notices).toContainEqual(expect.stringContaining('Extrapolated: each call counts 4 times'));
  });

  it('states that a coordinator would lengthen the period of a quiet fleet', async () => {
    const { notices, changes } = await preview(save(generate({ calls: 800, days: 8 })));
    const number = changes.findIndex(({ kind }) => kind === 'longer_period') + 1;
    expect(notices).toContainEqual(expect.stringContaining(`lengthen it automatically. Change ${number} `));
  });
});

describe('names', () => {
  it('lists one name for the spellings that a node matches', async () => {
    const path = save(
      generate({ models: { 'openai/GPT-4o': 0.5, 'gpt-4o': 0.5 }, tasks: { 'Code-Review': 0.5, codereview: 0.5 } }),
    );
    expect((await preview(path)).command).toMatch(/--models gpt-4o --tasks codereview$/);
  });

  it('recommends one name for the quiet versions of a model', async () => {
    const { changes } = await preview(
      save(generate({ calls: 260, models: { 'm-2025-01-01': 0.5, 'm-2025-06-01': 0.5 } })),
    );
    expect(changes.find(({ kind }) => kind === 'merge_models')).toMatchObject({
      reached_share: 1,
      command: expect.stringContaining('--models m ') as string,
    });
  });

  it('reports the models and tasks that the options omit', async () => {
    const report = await preview(
      save([...generate(), ...generate({ calls: 10, models: { n: 1 } })]),
      '--models',
      'm',
      '--tasks',
      'u',
    );
    expect(report.unlisted_models).toEqual([{ model: 'n', requests: 60 }]);
    expect(findPair(report, 'm:general').is_published).toBe(true);
    expect(report.notices).toContainEqual(expect.stringContaining('count under general: t.'));
  });

  it('omits the rarest tasks if a fleet cannot list them all', async () => {
    const rare = generate({ calls: 700 }).map((call, i) => ({ ...call, task: `label-${i}` }));
    const report = await preview(save([...rare, ...generate({ tasks: { zebra: 1 } })]));
    expect(report.pairs.length).toBeLessThanOrEqual(512);
    expect([findPair(report, 'm:zebra').is_published, report.requests.unlisted]).toEqual([true, 0]);
  });

  it('keeps a name from becoming a formula or a command', async () => {
    const path = save(generate({ models: { '=$(x)': 1 } }));
    expect((await preview(path)).command).toContain("--models '=$(x)'");
    expect((await secagg('preview', path, '--csv')).out).toContain(`\n"'=$(x)","t"`);
  });
});

describe('when a measure is missing', () => {
  it('recommends omitting a measure that the logs lack', async () => {
    const report = await preview(save(generate({ scoredShare: 0 })));
    expect(findPair(report).missing).toMatchObject([{ measure: 'quality', reason: 'not_logged' }]);
    expect(report.changes.find(({ kind }) => kind === 'fewer_measures')?.command).toContain(
      '--measures success,latency,cost,speed',
    );
  });

  it('leaves the cost encrypted if only one router logs it', async () => {
    const omitCost = (call: GeneratedCall): GeneratedCall => ({ ...call, cost_usd: undefined });
    const paths = [0, 1, 2, 3, 4, 5].map((seed) =>
      save(generate({ seed }).map((call) => (seed === 0 ? call : omitCost(call)))),
    );
    const report = await preview(...paths);
    expect(findPair(report).missing).toMatchObject([{ measure: 'cost', reason: 'few_suppliers' }]);
    expect(report.measure_shares).toMatchObject({ success: 1, cost: 0 });
  });

  it('counts only the rounds that decrypt the measure', async () => {
    const report = await preview(save([...generate({ scoredShare: 0 }), ...shift(generate(), 1)]));
    expect([findPair(report).measure_open_rounds, report.measure_shares.quality]).toEqual([
      { quality: 1 },
      expect.closeTo(0.5, 1),
    ]);
  });

  it('counts the scores of a quality that is not published', async () => {
    const calls = generate().map((call, i) => ({ ...call, quality: i < 3 ? 1 : undefined }));
    const { missing, values } = findPair(await preview(save(calls)));
    expect(missing).toMatchObject([
      { measure: 'quality', reason: 'few_suppliers', detail: 'scores: 18 from 6 routers in 1 round' },
    ]);
    expect(values.quality_score).toEqual({ true: 1 });
  });
});

it('states the epsilon of one round if --rounds divides the budget', async () => {
  const path = save(generate({ days: 2 }));
  const divided = await preview(path, '--rounds', '40');
  const stated = await preview(path, '--epsilon', String(divided.epsilon));
  expect([stated.period_s, stated.minimums]).toEqual([divided.period_s, divided.minimums]);
});

it('writes no file, and repeats its report', async () => {
  const path = save(generate());
  const before = readdirSync(directory);
  expect(await preview(path)).toEqual(await preview(path));
  expect(readdirSync(directory)).toEqual(before);
});

it.each([
  ['a.csv ./a.csv', 'listed twice'],
  ['logs/a.csv logs', 'already a part of logs'],
  ['a b c d e f g --routers 6', '7 files for 6 routers'],
  ['a --routers 6 --nodes a,b', 'cannot be combined'],
  ['a --routers 1', 'from 3 to 1000'],
  ['a --csv --json', 'cannot be combined'],
  ['a --input signals', 'check-source --signals'],
  ['a --epsilon 5', 'lower --epsilon'],
  ['a --members a,b', 'omits the router router-1'],
  ['a --covers 7', 'such as 7d'],
  ['a --measures latency', 'invalid measures'],
])('rejects "%s" before it reads a file', async (line, message) =>
  expect(await secagg('preview', ...line.split(' '))).toMatchObject({
    status: 2,
    err: expect.stringContaining(message) as string,
  }),
);
