import { type PublishedSignal } from '@secagg/client';
import { serveSignal } from '@secagg/coordinator-api/serve-signal';
import { type RewardSignal, type RoundLayout } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { QUANTITIES } from '@secagg/schema/internal/signal/quantities';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { formatResultCsv } from './result-csv';
import { formatResultTable } from './result-output';

const formatTable = (result: PublishedSignal): string =>
  formatResultTable(serveSignal(result), { fields: defaultFields(), max_requests_per_router: 10_000 });

const ENTRY = { total_samples: 4800, success_rate: 0.9, quality_score: 0.8, avg_latency: 4.5, cost_efficiency: 12e-6 };
const ERRORS = { total_samples: 31, success_rate: 0.004, quality_score: 0.02, avg_latency: 0.3, cost_efficiency: 2e-7 };

const createResult = (errors: Partial<RewardSignal> = {}): PublishedSignal => ({
  signal: {
    schema_version: 1,
    aggregation_round: 2,
    cluster_hash: 'ab'.repeat(16),
    participant_count: 6,
    timestamp: '2026-01-01T00:00:00Z',
    privacy_budget_used: 0.4321,
    reward_signals: { 'm:chat': ENTRY },
  },
  details: { 'm:chat': { standard_errors: { ...ERRORS, ...errors }, unclamped: ENTRY, clamped: [] } },
  withheld: [{ key: 'idle:chat', reason: 'no_samples' }],
  privacy: { unit: 'request' } as PublishedSignal['privacy'],
});

it.each([
  ['requests', 2500, '2,500 requests per pair and round, or fewer with its own settings, so'],
  ['signals', 2500, '2,500 requests per pair and round, so'],
  ['requests', 100_000, undefined],
  ['signals', 5000, undefined],
] as const)('mentions the limit only if 4,800 %s can have reached %i', (input, limit, text) => {
  const fields = buildSignedFields(createSignedLayout({ input, pairs: { models: ['m'], maxRequests: limit } }));
  const layout = { input, fields, max_requests_per_router: limit, max_requests_per_pair: limit };
  const table = formatResultTable(serveSignal(createResult()), layout);
  expect(/counts at most (.* so) /.exec(table)?.[1]).toBe(text);
});

it("mentions the limit if a local node's own can have been reached", () => {
  const result = createResult();
  result.signal.reward_signals['m:chat'] = { ...ENTRY, total_samples: 60_000 };
  const layout = { fields: defaultFields(), max_requests_per_router: 100_000 };
  expect(formatResultTable(serveSignal(result), layout)).toContain('or fewer with its own settings');
});

describe('when a pair of the task general is withheld', () => {
  const withheld = [{ key: 'm:general', reason: 'no_samples' } as const];

  it('does not mention that pair if the routers use other tasks', () =>
    expect(formatTable({ ...createResult(), withheld })).not.toMatch(/withheld|--rounds/));

  it('mentions that pair if the catalogue has no other task', () => {
    const { signal, ...rest } = createResult();
    const result = { ...rest, signal: { ...signal, reward_signals: {} }, details: {}, withheld };
    expect(formatTable(result)).toContain('1 model–task pair is withheld');
  });
});

it('does not suggest pooling after the first round', () => {
  const result = createResult();
  expect(formatTable({ ...result, signal: { ...result.signal, aggregation_round: 1 } })).not.toContain('--rounds');
});

it('does not explain a cost that the table withholds', () =>
  expect(formatTable(createResult({ cost_efficiency: 3 }))).not.toContain('Cost is'));

it('shows all four measures with their units and errors', () => {
  expect(formatTable(createResult()).split('\n')).toEqual([
    'Round 2, verified: 6 routers, epsilon 0.43',
    'model:task  requests  success %  quality     mean latency s  USD/1M tokens',
    'm:chat      4800 ±62  90.0 ±1.2  0.80 ±0.04  4.5 ±0.6        12.0 ±0.4',
    'Add --rounds 7 to `round result` to pool recent rounds, which withholds fewer values and costs no budget.',
    '1 model–task pair is withheld: too few requests.',
    'Margins and ranges are 95% intervals.',
    'Cost is a mean over requests, not the bill divided by the tokens.',
  ]);
});

it('suggests pooling only if a value is withheld', () => {
  expect(formatTable({ ...createResult(), withheld: [] })).not.toContain('--rounds');
  expect(formatTable({ ...createResult({ quality_score: 3 }), withheld: [] })).toContain('--rounds 7');
});

it('does not suggest pooling for a clipped mean', () => {
  const { details, ...result } = createResult();
  const clipped = { avg_latency: { share: 0.5, raise: '--max-latency-s' } };
  const table = formatTable({ ...result, details: { 'm:chat': { ...details['m:chat'], clipped } }, withheld: [] });
  expect(table).toContain('is only a lower bound');
  expect(table).not.toContain('--rounds');
});

describe.each([
  ['avg_latency', /±0.04 +- +12.0/],
  ['quality_score', /±1.2 +- +4.5/],
  ['cost_efficiency', /±0.6 +-\n/],
])('when %s is mostly noise', (measure, row) => {
  const result = createResult({ [measure]: 3 });

  it('omits the value from the table', () => {
    expect(formatTable(result)).toMatch(row);
  });
});

it('omits a pair whose success rate is mostly noise', () => {
  expect(
    formatTable(createResult({ success_rate: 0.3 }))
      .split('\n')
      .slice(1),
  ).toEqual([
    "Only the catalogue's models count: idle, m. `secagg names` shows the names that a node has received since its last round.",
    expect.stringContaining('--rounds 7'),
    '2 model–task pairs are withheld: too few requests.',
  ]);
});

describe('with two pooled rounds of histograms', () => {
  const fields = buildSignedFields(createSignedLayout());
  const limits = { max_requests_per_router: 7500, max_requests_per_pair: 2500 };
  const layout = { keys: ['busy:t', 'idle:t', 'small:t'], fields, ...limits } as RoundLayout;
  const rows = Object.entries({ busy: 2500, small: 300 }).flatMap(([model, length]) =>
    Array.from({ length }, () => ({ model, task: 't', success: true, latency_s: 4 })),
  );
  const source = {
    kind: 'sums',
    sums: accumulate(layout, rows).vector,
    noiseVariance: (30 * fields[0].scale) ** 2,
  } as const;
  const rounds = [3, 2].map((round) => ({ round, timeMs: 0, participants: 6, epsilon: 0.5, layout, source }));
  const served = serveSignal(createResult(), [...rounds, { round: 1 }]);

  it.each([
    ['the pooled rounds', /^2 rounds from 2 to 3, verified/],
    ['the skipped round', /not pooled.*: 1\./],
    ['the limit per pair', /at most 2,500 requests per pair and round/],
    ["the nodes' own limit", /or fewer with its own settings/],
    ['the median first', /median s +p95 s +mean latency s/],
    ["a busy pair's intervals", /busy:t .* 4 \(3.6–4.4\) +4 \(2.8–5.7\) +4 \(3.9–4.8\)/],
    ['the cap', /mean latency counts each request as at most eight times the median/],
    ["a small pair's lower bounds", /small:t .* 4 \(2.8–5.7\) +at least 2.8 +at least 3.2/],
  ])('shows %s', (_, pattern) => {
    expect(formatResultTable(served, layout)).toMatch(pattern);
  });

  it('does not suggest pooling again', () => expect(formatResultTable(served, layout)).not.toContain('--rounds'));

  it('writes the same values to the CSV', () => {
    const [headings, ...lines] = formatResultCsv([served])
      .split('\n')
      .map((line) => line.split(','));
    expect(lines.map((cells) => Object.fromEntries(cells.map((cell, i) => [headings[i], cell])))).toMatchObject([
      { model: '"busy"', counted_requests: '5000', latency_mean_s: '4', success_percent_high: '100', withheld: '' },
      { model: '"idle"', counted_requests: '', withheld: 'no_samples' },
      {
        latency_p50_s: '4',
        latency_mean_s: '',
        latency_mean_s_low: expect.stringMatching(/^3\.2/),
        latency_mean_s_high: '',
      },
    ]);
  });
});

describe('with speed, and a router that reports milliseconds', () => {
  const measures = ['success', 'latency', 'speed'];
  const fields = buildSignedFields(createSignedLayout({ measures, pairs: { models: ['m'], maxRequests: 1 } }));
  const layout = { keys: ['m:t'], fields, max_requests_per_router: 10_000 } as RoundLayout;
  const request = { model: 'm', task: 't', success: true, latency_s: 2, output_tokens: 128 };
  const rows = Array.from({ length: 5000 }, (_, i) => (i < 50 ? { ...request, latency_s: 2048 } : request));
  const source = { kind: 'sums', sums: accumulate(layout, rows).vector, noiseVariance: 0 } as const;
  const served = serveSignal(createResult(), [{ round: 1, timeMs: 0, participants: 6, layout, source }]);

  it.each([
    /tokens\/s\n.* 2\.1 \([\d.–]+\)\* \(plain mean 22\) +- +6\d \(\d+–\d+\)\n/,
    /\* indicates that this cap lowers the mean/,
    /Speed is the median/,
  ])('shows %s in the table', (pattern) => {
    expect(formatResultTable(served, layout)).toMatch(pattern);
  });

  it('appends the speed and the limit to the released columns of the CSV', () => {
    const [headings, cells] = formatResultCsv([served])
      .split('\n')
      .map((line) => line.split(',').slice(27, 32));
    const speed = 'speed_p50_tokens_per_s';
    expect(headings).toEqual(['withheld', speed, `${speed}_low`, `${speed}_high`, 'latency_limit_s']);
    expect(cells.slice(1).map(Number)).toEqual([64, 56, 72, 16].map((value) => expect.closeTo(value, -1)));
  });
});

describe('when a sixth of the costs is in cents', () => {
  const measures = ['success', 'cost', 'speed'];
  const fields = buildSignedFields(createSignedLayout({ measures, pairs: { models: ['m'], maxRequests: 1 } }));
  const layout = { keys: ['m:t'], fields, max_requests_per_router: 10_000 } as RoundLayout;
  const request = { model: 'm', task: 't', success: true, latency_s: 2, tokens: 1e6, cost_usd: 2 };
  const rows = Array.from({ length: 600 }, (_, i) => (i < 100 ? { ...request, cost_usd: 200 } : request));
  const source = { kind: 'sums', sums: accumulate(layout, rows).vector, noiseVariance: 0 } as const;
  const served = serveSignal(createResult(), [{ round: 1, timeMs: 0, participants: 6, layout, source }]);

  it.each([/ from (1.9|2) to 3[56] /, /depends on requests above 24 times the median/])(
    'shows %s in the table',
    (pattern) => {
      expect(formatResultTable(served, layout)).toMatch(pattern);
    },
  );

  it('has both ends, the limit and the plain mean in the CSV', () => {
    const [headings, cells] = formatResultCsv([served])
      .split('\n')
      .map((line) => line.split(','));
    const read = (name: string): string => cells[headings.indexOf(name.replace('*', 'usd_per_1m_tokens'))];
    expect(read('mean_*')).toBe('');
    expect(
      ['mean_*_low', 'mean_*_high', 'limit_*', 'plain_mean_*'].map((name) => Math.round(Number(read(name)))),
    ).toEqual([2, 35, 54, 35]);
  });
});

it.each([
  ['=1+1', `"'=1+1"`],
  ['@cf/llama', `"'@cf/llama"`],
  ['a;=1', `"a;'=1"`],
  ['a; @b;"+1', `"a;' @b;'""+1"`],
  ['a;b-1', '"a;b-1"'],
  ['1e5', `"'1e5"`],
  ['mar-1', `"'mar-1"`],
  ['TRUE', `"'TRUE"`],
  ['a,"b":8b', '"a,""b"":8b"'],
])('writes the model %s as text in the CSV', (model, cell) => {
  const csv = formatResultCsv([{ ...createResult(), withheld: [{ key: `${model}:t`, reason: 'noise' }] }]);
  expect(csv).toContain(`,6,${cell},"t",`);
});

it("states each round's definition of latency in the CSV", () => {
  const before = { ...createResult(), withheld: [] };
  const lines = formatResultCsv([before, { ...before, latency_of: 'successes' }]).split('\n');
  expect(lines.map((line) => line.split(',')[26])).toEqual(['latency_of', 'all', 'successes']);
});

describe("the CSV's header", () => {
  const headings = formatResultCsv([]).split(',');

  it('starts with the released columns, in their order', () => {
    const withInterval = (name: string): string[] => [name, `${name}_low`, `${name}_high`];
    const released = [
      ...['round', 'time', 'routers', 'model', 'task'],
      ...['counted_requests', 'success_percent', 'quality'].flatMap(withInterval),
      ...['latency_p50_s', 'latency_p95_s', 'latency_mean_s', 'mean_usd_per_1m_tokens'].flatMap(withInterval),
      ...['latency_of', 'withheld', ...withInterval('speed_p50_tokens_per_s'), 'latency_limit_s'],
      ...['latency_plain_mean_s', 'limit_usd_per_1m_tokens', 'plain_mean_usd_per_1m_tokens'],
      ...['requests_from', 'requests_to', 'requests_rounds', 'scores_from', 'scores_to', 'scores_rounds'],
    ];
    expect(headings.slice(0, released.length)).toEqual(released);
  });

  it.each(QUANTITIES)('has the estimate of $name at its declared position', ({ csv: { heading, position } }) => {
    expect(headings.slice(position - 1, position + 2)).toEqual([heading, `${heading}_low`, `${heading}_high`]);
  });
});
