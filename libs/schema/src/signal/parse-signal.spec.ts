import fc from 'fast-check';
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

it('accepts any value in the place of a declaration', () => {
  const signal = accumulate();
  const value = fc.oneof(fc.jsonValue(), fc.double(), fc.record({ latency_s: fc.jsonValue() }));
  const property = fc.property(value, value, (outer, inner) => {
    const entry = { ...signal.reward_signals['m:t'], quality_samples: inner, cost_samples: inner };
    const declarations = { request_bounds: outer, period_start: outer, routed_samples: outer };
    const parsed = parseSignal({ ...signal, ...declarations, reward_signals: { 'm:t': entry } });
    expect(FederatedRewardSignal.parse(parsed)).toEqual(FederatedRewardSignal.parse(signal));
    expect(parseRequestSignal(parsed)).toEqual(parsed);
  });
  fc.assert(property);
});
