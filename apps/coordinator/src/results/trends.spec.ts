import { createSignedRoundLayout, sumRows } from '@secagg/fixtures/noisy-round';
import { decodeSums } from '@secagg/schema/internal/layout/decode';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { buildTrends } from './trends';

describe('when the second round counts only the latency of successes', () => {
  const results = [{ latency: 1.3 }, { latency: 3, latency_of: 'successes' }].map(({ latency, latency_of }) => ({
    signal: { reward_signals: { 'm:t': { avg_latency: latency, success_rate: 0.4, total_samples: 1000 } } },
    details: {},
    latency_of,
  }));
  const store = {
    finishedRounds: async () => [2, 1].map((round) => ({ key: String(round), round, finishedAtMs: round })),
    signal: async (key: string) => JSON.stringify(results[Number(key) - 1]),
  } as unknown as Parameters<typeof buildTrends>[0];

  it('restarts the trend of latency, and counts only the successes', async () => {
    expect(await buildTrends(store, 'c', 'avg_latency', 10)).toMatchObject({
      latency_of: 'successes',
      keys: { 'm:t': [null, [3, 0]] },
      requests: { 'm:t': [null, 400] },
    });
  });

  it('continues the other trends', async () => {
    expect((await buildTrends(store, 'c', 'success_rate', 10)).requests).toEqual({ 'm:t': [1000, 1000] });
  });
});

it.each([
  ['avg_latency', { keys: { 'm:t': [[expect.closeTo(2.15, 1), expect.any(Number)]] }, limited: ['m:t'] }],
  [
    'cost_efficiency',
    { keys: { 'm:t': [null] }, ranges: { 'm:t': [[expect.closeTo(2e-6, 7), expect.closeTo(4.2e-6, 7)]] } },
  ],
] as const)('follows the served %s if some requests are extreme', async (measure, expected) => {
  const signed = createSignedLayout({
    measures: ['success', 'latency', 'cost', 'speed'],
    pairs: { models: ['m'], maxRequests: 1 },
  });
  const layout = createSignedRoundLayout(['m:t'], signed);
  const request = { model: 'm', task: 't', success: true, tokens: 1e6 };
  const source = sumRows(
    layout,
    [
      [{ ...request, latency_s: 2, cost_usd: 2 }, 9000],
      [{ ...request, latency_s: 2048, cost_usd: 200 }, 100],
    ],
    0,
    unsafeSeededRandom('none'),
  );
  const header = { aggregation_round: 1, cluster_hash: '', timestamp: '', participant_count: 6 };
  const result = {
    ...decodeSums(layout, source.sums, { noiseVariance: 0, header }),
    privacy: {},
    latency_of: 'successes',
  };
  const store = {
    finishedRounds: async () => [{ key: '1', round: 1, finishedAtMs: 1 }],
    signal: async () => JSON.stringify(result),
  } as unknown as Parameters<typeof buildTrends>[0];
  const trends = await buildTrends(store, 'c', measure, 1, async (round) => ({
    round,
    layout,
    source,
  }));
  expect(trends).toMatchObject(expected);
});

it('states the number of scores behind each value of quality', async () => {
  const layout = createSignedRoundLayout(['m:t'], createSignedLayout());
  const request = { model: 'm', task: 't', success: true, latency_s: 1 };
  const rows = [
    [request, 900],
    [{ ...request, quality: 1 }, 100],
  ] as const;
  const source = sumRows(layout, rows, 0, unsafeSeededRandom('none'));
  const header = { aggregation_round: 1, cluster_hash: '', timestamp: '', participant_count: 6 };
  const store = {
    finishedRounds: async () => [{ key: '1', round: 1, finishedAtMs: 1 }],
    signal: async () =>
      JSON.stringify({ ...decodeSums(layout, source.sums, { noiseVariance: 0, header }), privacy: {} }),
  } as unknown as Parameters<typeof buildTrends>[0];
  const trends = await buildTrends(store, 'c', 'quality_score', 1, async (round) => ({ round, layout, source }));
  expect(trends).toMatchObject({ keys: { 'm:t': [[1, 0]] }, requests: { 'm:t': [100] } });
});

it.each([
  ['avg_latency', 'latency_clipped'],
  ['cost_efficiency', 'cost_clipped'],
] as const)('has no point for a clipped %s', async (measure, count) => {
  const pairs = { models: ['m'], maxRequests: 1000, countsClipping: true };
  const signed = createSignedLayout({ input: 'signals', measures: ['success', 'latency', 'cost'], pairs });
  const layout = createSignedRoundLayout(['m:t'], signed);
  const request = { model: 'm', task: 't', success: true, latency_s: 20, tokens: 1e6, cost_usd: 20 };
  const source = sumRows(layout, [[request, 1000]], 0, unsafeSeededRandom('none'));
  const offset = layout.fields.findIndex(({ name }) => name === count);
  const clipped = { ...source, sums: source.sums.with(offset, 300 * layout.fields[offset].scale) };
  const header = { aggregation_round: 1, cluster_hash: '', timestamp: '', participant_count: 6 };
  const store = {
    finishedRounds: async () => [2, 1].map((round) => ({ key: String(round), round, finishedAtMs: round })),
    signal: async () =>
      JSON.stringify({ ...decodeSums(layout, source.sums, { noiseVariance: 0, header }), privacy: {} }),
  } as unknown as Parameters<typeof buildTrends>[0];
  const findRound = async (round: number) => ({ round, layout, source: round === 1 ? clipped : source });
  expect((await buildTrends(store, 'c', measure, 2, findRound)).keys).toEqual({ 'm:t': [null, expect.any(Array)] });
});
