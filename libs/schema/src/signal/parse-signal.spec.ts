import * as fc from 'fast-check';
import { SignalAccumulator } from './accumulator';
import { parseSignal } from './parse-signal';
import { parseRequestSignal } from './request-signal';
import { FederatedRewardSignal } from './signal';

function accumulate() {
  const accumulator = new SignalAccumulator();
  const request = { model: 'm', task: 't', success: true, latency_s: 3, quality: 0.5, cost_usd: 0.01, tokens: 1000 };
  accumulator.add(request);
  accumulator.add({ ...request, ranking_id: 'private' });
  return { ...accumulator.take(), cluster_hash: 'ab'.repeat(32) };
}

it.each([undefined, 1])("retains every declaration of an accumulator's signal (maxKeys: %s)", (maxKeys) => {
  const signal = accumulate();
  expect(signal).toMatchObject({ routed_samples: 1, reward_signals: { 'm:t': { cost_samples: 1 } } });
  expect(parseSignal(signal, { maxKeys })).toStrictEqual(signal);
});

it('retains a valid bound next to an invalid one', () => {
  const request_bounds = { latency_s: 10, cost_usd_per_token: -1, region: 'eu' };
  expect(parseSignal({ ...accumulate(), request_bounds }).request_bounds).toEqual({ latency_s: 10 });
});

describe.each([
  ['quality_score', 'quality_samples'],
  ['cost_efficiency', 'cost_samples'],
])('an empty %s', (mean, count) => {
  const entry = { success_rate: 1, avg_latency: 1, total_samples: 7 };
  const parseEntry = (fields: object) =>
    parseSignal({ ...accumulate(), reward_signals: { 'm:t': Object.freeze({ ...entry, ...fields }) } }).reward_signals[
      'm:t'
    ];

  it.each([
    [0, 0],
    [null, 0],
    [Infinity, 0],
    [NaN, 0],
    [NaN, undefined],
    ['NaN', null],
  ])('is absent with the mean %p and the count %p', (value, samples) => {
    expect(parseEntry({ [mean]: value, [count]: samples })).toStrictEqual(entry);
  });

  it('causes a warning if it is NaN with a positive count', () => {
    const emitWarning = jest.spyOn(process, 'emitWarning').mockImplementation();
    expect(parseEntry({ [mean]: NaN, [count]: 3 })).toStrictEqual(entry);
    expect(emitWarning.mock.calls).toEqual([[expect.stringContaining(mean), { code: 'secagg_signal_mean_nan' }]]);
    emitWarning.mockRestore();
  });
});

it('accepts any value in the place of a declaration', async () => {
  const signal = accumulate();
  const value = fc.oneof(fc.jsonValue(), fc.double(), fc.record({ latency_s: fc.jsonValue() }));
  const property = fc.property(
    value,
    value.filter((count) => count !== 0),
    (outer, inner) => {
      const entry = { ...signal.reward_signals['m:t'], quality_samples: inner, cost_samples: inner };
      const declarations = { request_bounds: outer, period_start: outer, routed_samples: outer };
      const parsed = parseSignal({ ...signal, ...declarations, reward_signals: { 'm:t': entry } });
      expect(FederatedRewardSignal.parse(parsed)).toEqual(FederatedRewardSignal.parse(signal));
      expect(parseRequestSignal(parsed)).toEqual(parsed);
    },
  );
  await fc.assert(property);
});
