import { type RewardSignal } from '@secagg/schema';
import { formatResultTable, markNoisyValues } from './result-output';

type Result = Parameters<typeof formatResultTable>[0];

const ENTRY = { total_samples: 4800, success_rate: 0.9, quality_score: 0.8, avg_latency: 4.5, cost_efficiency: 12e-6 };
const ERRORS = { total_samples: 31, success_rate: 0.004, quality_score: 0.02, avg_latency: 0.3, cost_efficiency: 2e-7 };

const createResult = (errors: Partial<RewardSignal> = {}): Result => ({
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
  privacy: { unit: 'request' } as Result['privacy'],
});

it('shows all four measures with their units and errors', () => {
  expect(formatResultTable(createResult()).split('\n')).toEqual([
    'Round 2, verified: 6 routers, epsilon 0.43',
    'model:task  requests  success %  quality     latency s  USD/1M tokens',
    'm:chat      4800 ±31  90.0 ±0.4  0.80 ±0.02  4.5 ±0.3   12.0 ±0.2',
    '± is one standard error.',
    '1 model–task pair is withheld: too few requests.',
  ]);
});

it('adds nothing to the JSON of an accurate result', () => {
  expect(markNoisyValues(createResult())).toEqual(createResult());
});

describe.each([
  ['avg_latency', /±0.02 +- +12.0/],
  ['quality_score', /±0.4 +- +4.5/],
  ['cost_efficiency', /±0.3 +-\n/],
])('when %s is mostly noise', (measure, row) => {
  const result = createResult({ [measure]: 3 });

  it('omits the value from the table', () => {
    expect(formatResultTable(result)).toMatch(row);
  });

  it('marks the value in the JSON, and changes no released field', () => {
    const marks = [{ key: 'm:chat', measure, reason: 'noise' }];
    expect(markNoisyValues(result)).toEqual({ ...result, withheld_by_services: marks });
  });
});

it('omits a pair whose success rate is mostly noise', () => {
  expect(
    formatResultTable(createResult({ success_rate: 0.3 }))
      .split('\n')
      .slice(1),
  ).toEqual(['2 model–task pairs are withheld: too few requests.']);
});
