import { type RoundLayout } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { type PoolableRound, type StoredRound } from '@secagg/schema/internal/layout/pool-rounds';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { buildWatchKeys } from '@secagg/schema/internal/signal/watch-keys';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { type PublishedSignal, publishedSignalSchema } from './published-signal';
import { serveSignal } from './serve-signal';

const COUNT_ERROR = 30;

/** Each model has 100 requests of 20 s, and half of them succeed. The sums are exact, but declare noise. */
function createRound(round: number, keys = ['m:t'], fields = defaultFields()): PoolableRound {
  const layout = { keys, fields, max_requests_per_router: 1000 } as RoundLayout;
  const rows = ['a', 'm'].flatMap((model) =>
    Array.from({ length: 100 }, (_, i) => ({
      model,
      task: 't',
      success: i < 50,
      latency_s: 20,
      cost_usd: 2,
      tokens: 1e6,
    })),
  );
  const noiseVariance = (COUNT_ERROR * layout.fields[0].scale) ** 2;
  const source = { kind: 'sums', sums: accumulate(layout, rows).vector, noiseVariance } as const;
  return { round, timeMs: 1000 * round, participants: 6, epsilon: 0.5, layout, source };
}

const stored: PublishedSignal = {
  signal: {
    schema_version: 1,
    aggregation_round: 9,
    cluster_hash: 'ab'.repeat(32),
    participant_count: 6,
    timestamp: '2026-01-01T00:00:00Z',
    reward_signals: {},
  },
  details: {},
  withheld: [],
  privacy: { unit: 'request', rho: 0.005, epsilon: 0.5, delta: 1e-6 },
};
const serve = (rounds: StoredRound[]): PublishedSignal => publishedSignalSchema.parse(serveSignal(stored, rounds));
const numbers = [9, 8, 7, 6, 5, 4, 3, 2, 1];

it('publishes a pair that every single round withholds', () => {
  expect(serve([createRound(9)]).withheld).toEqual([{ key: 'm:t', reason: 'noise' }]);
  expect(serve(numbers.map((round) => createRound(round)))).toMatchObject({
    signal: {
      aggregation_round: 9,
      noise_scale: 3 * COUNT_ERROR,
      reward_signals: { 'm:t': { total_samples: 900, success_rate: 0.5, avg_latency: 20 } },
    },
    bounds: { latency_s: 60 },
    pooled: { rounds: numbers, skipped: [] },
  });
});

it('serves the upper end of a pooled latency that is still noisy', () => {
  const { signal, details, noisy } = serve(
    numbers.map((round) => createRound(round, ['m:t'], defaultFields({ latencyBoundSeconds: 600 }))),
  );
  const { unclamped, standard_errors: errors } = noisy!['m:t'];
  expect(signal.reward_signals['m:t'].avg_latency).toBe(unclamped.avg_latency + 2 * errors.avg_latency);
  expect(details['m:t'].latency_withheld).toBe(true);
});

it('pools a new pair over the rounds that list it', () => {
  const { details } = serve(numbers.map((round) => createRound(round, round > 5 ? ['a:t', 'm:t'] : ['m:t'])));
  expect(details).toMatchObject({
    'a:t': { unclamped: { total_samples: 400 }, standard_errors: { total_samples: 2 * COUNT_ERROR } },
    'm:t': { unclamped: { total_samples: 900 }, standard_errors: { total_samples: 3 * COUNT_ERROR } },
  });
});

it('counts the rounds of a pair that is new in the catalogue', () => {
  const { pooled } = serve(numbers.map((round) => createRound(round, round > 5 ? ['a:t', 'm:t'] : ['m:t'])));
  expect(pooled?.pairs).toEqual({
    'a:t': { rounds: 4, missing_rounds: [5, 4, 3, 2, 1], total_errors: expect.anything() },
    'm:t': { rounds: 9, total_errors: expect.anything() },
  });
});

it('counts the open rounds of a pair that some rounds left closed', () => {
  const pairs = { models: ['a'], maxRequests: 2500, minimum: { routers: 3, requests: 400 } };
  const fields = buildSignedFields(createSignedLayout({ measures: ['success'], pairs }));
  const [{ scale }] = fields;
  // A count of zero leaves the pair closed, with only its presence.
  const createClosedRound = (round: number, counts: number[]): PoolableRound => {
    const created = createRound(round, ['a:general', 'a:rare', 'b:general', 'b:rare'], fields);
    const sums = counts.flatMap((count) => [count * scale, 0, 400 * scale]);
    return { ...created, source: { ...created.source, sums } };
  };
  const { pooled } = serve([createClosedRound(9, [2000, 0, 0, 0]), createClosedRound(8, [2000, 1500, 0, 0])]);
  expect(pooled?.open_rounds).toEqual({ 'a:rare': 1 });
});

it("describes each model's cost and latency distribution over all tasks", () => {
  const fields = buildSignedFields(createSignedLayout());
  const [profile, ...others] =
    serve(numbers.map((round) => createRound(round, ['m:t', 'm:u', 'z:t'], fields))).pooled?.models ?? [];
  expect(others).toEqual([]);
  expect(profile).toMatchObject({ model: 'm', total_samples: 900, latency_p50: expect.closeTo(20, -0.5) });
  expect(profile.latency_distribution?.filter(({ share }) => share > 0)).toEqual([
    { latency_s: 16, share: 0.75 },
    { latency_s: 32, share: 0.25 },
  ]);
  // The noise could hide many expensive requests.
  expect(profile.estimates?.cost_efficiency).toMatchObject({ value: expect.closeTo(2e-6, 9), high: null });
  expect(profile.cost).toBeUndefined();
});

it('omits watched pairs', () => {
  expect(serve([createRound(9, buildWatchKeys(['a', 'm']))]).withheld).toEqual([]);
});

it.each([
  ['another bound', createRound(8, ['m:t'], defaultFields({ latencyBoundSeconds: 30 })), 'different_settings'],
  ['another measure', createRound(8, ['m:t'], defaultFields({ cost: true })), 'different_settings'],
  ['sampling', { ...createRound(8), drawnEpsilon: 3 }, 'different_settings'],
  ['a robust combination', { round: 8, source: { kind: 'result' } }, 'no_sums'],
])('skips and lists a round with %s', (_, other, reason) => {
  const { pooled } = serve([createRound(9), other, createRound(7)]);
  expect(pooled).toMatchObject({ rounds: [9, 7], skipped: [{ round: 8, reason }] });
  expect(pooled?.skipped[0].timestamp !== undefined).toBe(reason === 'different_settings');
});

describe.each([true, false])('after quotas have been switched to %s', (quotas) => {
  const createPairRound = (round: number, hasQuotas: boolean): PoolableRound => {
    const pairs = { models: ['m'], maxRequests: 2500, quotas: hasQuotas };
    const fields = buildSignedFields(createSignedLayout({ input: 'signals', pairs }));
    const created = createRound(round, ['m:t'], fields);
    return { ...created, source: { ...created.source, noiseVariance: fields[1].scale ** 2 } };
  };
  const rounds = [createPairRound(9, quotas), createPairRound(8, !quotas)];

  it('pools the rounds from before the switch', () => {
    expect(serve(rounds)).toMatchObject({
      signal: { reward_signals: { 'm:t': { total_samples: 200, success_rate: expect.closeTo(0.5, 5) } } },
      pooled: { rounds: [9, 8], skipped: [], models: [{ model: 'm', total_samples: 200 }] },
    });
  });

  it('adds the variances of the counts in requests', () => {
    const errors = rounds.map((round) => serve([round]).details['m:t'].standard_errors.total_samples);
    const { signal, details } = serve(rounds);
    expect(errors[0]).not.toBeCloseTo(errors[1], 1);
    expect(details['m:t'].standard_errors.total_samples).toBeCloseTo(Math.hypot(...errors), 6);
    expect(signal.noise_scale).toBeCloseTo(Math.hypot(...errors), 6);
  });
});

it('serves the stored result if the latest round has no sums', () => {
  expect(serve([{ round: 9 }, createRound(8)])).toMatchObject({ ...stored, pooled: { rounds: [9] } });
});
