import { type FederatedRewardSignal, type RewardSignal } from '../signal/signal';
import { withholdNoisyValues } from './noisy-values';

const entry = { success_rate: 0.9, avg_latency: 1.2, total_samples: 4000, quality_score: 0.8, cost_efficiency: 1e-5 };
const precise = { success_rate: 0.01, avg_latency: 0.1, total_samples: 50, quality_score: 0.01, cost_efficiency: 1e-6 };

const screen = (errors: Partial<RewardSignal>, values: RewardSignal = entry, unit = 'router', bounds?: object) =>
  withholdNoisyValues({
    signal: { reward_signals: { 'm:t': values } } as unknown as FederatedRewardSignal,
    details: { 'm:t': { standard_errors: { ...precise, ...errors }, unclamped: values, clamped: [] } },
    withheld: [],
    privacy: { unit },
    bounds,
  });

it('keeps precise values', () => {
  expect(screen({}).signal.reward_signals).toEqual({ 'm:t': entry });
});

it.each([0, 1.2, 4.1])('withholds a %d s latency whose standard error is 1.2 s', (avg_latency) => {
  const { signal, details, withheld } = screen({ avg_latency: 1.2 }, { ...entry, avg_latency });
  expect([signal.reward_signals, details, withheld]).toEqual([{}, {}, [{ key: 'm:t', reason: 'noise' }]]);
});

it('keeps a latency that is known to be close to zero', () => {
  expect(screen({ avg_latency: 0.02 }, { ...entry, avg_latency: 0.01 }).withheld).toEqual([]);
});

it('removes only the optional values that are noisy', () => {
  const { signal } = screen({ quality_score: 0.3, cost_efficiency: 1e-5 });
  expect(signal.reward_signals).toEqual({ 'm:t': { success_rate: 0.9, avg_latency: 1.2, total_samples: 4000 } });
});

describe('with the unit request', () => {
  it.each([
    [0, 1.2],
    [4.1, 1.2],
    [0, 0.02],
  ])('replaces a latency of %d ± %d s with the bound', (avg_latency, error) => {
    expect(screen({ avg_latency: error }, { ...entry, avg_latency }, 'request', { latency_s: 300 })).toMatchObject({
      signal: { reward_signals: { 'm:t': { ...entry, avg_latency: 300 } } },
      details: { 'm:t': { latency_withheld: true } },
      withheld: [{ key: 'm:t', measure: 'avg_latency', reason: 'noise' }],
      noisy: { 'm:t': { unclamped: { avg_latency } } },
    });
  });

  it('never lowers a latency if the bound is unknown', () => {
    const { signal } = screen({ avg_latency: 100 }, { ...entry, avg_latency: 200 }, 'request');
    expect(signal.reward_signals['m:t'].avg_latency).toBe(200);
  });

  it('does not withhold a placeholder again', () => {
    const result = screen({ avg_latency: 1.2 }, entry, 'request');
    expect(withholdNoisyValues(result)).toBe(result);
  });

  it('removes a noisy cost', () => {
    const { signal } = screen({ cost_efficiency: 1e-5 }, entry, 'request');
    expect(signal.reward_signals['m:t']).not.toHaveProperty('cost_efficiency');
  });
});
