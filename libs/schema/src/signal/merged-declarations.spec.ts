import { addDeclaredMeasures } from './declared-measures';
import { type RequestSignal } from './request-signal';
import { addTotals, sumRequestSignal } from './totals';

const entry = { success_rate: 1, avg_latency: 2, total_samples: 10 };

it.each([1, 9])("prefers a signal's own declarations of %d to its owner's", (own) => {
  const create = () => ({
    request_bounds: { latency_s: own, cost_usd_per_token: own },
    reward_signals: { 'm:t': { ...entry, quality_samples: own, cost_samples: own } },
  });
  const signal = create() as unknown as RequestSignal;
  addDeclaredMeasures(signal, {
    signalMeasures: ['latency', 'quality', 'cost'],
    signalMaxLatencyS: 5,
    signalMaxCostUsdPerToken: 5,
  });
  expect(signal).toEqual(create());
});

it("never applies one signal's bound to another's unbounded mean", () => {
  const parts = [
    sumRequestSignal({ reward_signals: { 'm:t': entry }, request_bounds: { latency_s: 5 } }),
    sumRequestSignal({ reward_signals: { 'm:t': { ...entry, avg_latency: 1000 } } }),
  ];
  for (const order of [parts, parts.toReversed()])
    expect(addTotals(order).pairs['m:t']).toMatchObject({ latency: 20, latency_samples: 10, latency_withheld: 10 });
});
