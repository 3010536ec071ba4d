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
