import { parseLocalSignal } from '@secagg/schema/internal/signal/local-signal';
import * as fc from 'fast-check';
import { gatherEvidence } from './evidence';

const getTime = (hour: number): string => new Date(Date.UTC(2026, 0, 1, hour)).toISOString();
type Change = (hour: number) => object;
const none: Change = () => ({});

function examine(changeEntry: Change, changeSignal = none, hours = 24) {
  const signals = Array.from({ length: hours }, (_, hour) => {
    const total = 301 + (hour % 2);
    const entry = { success_rate: 200 / total, avg_latency: 400 / total, total_samples: total, ...changeEntry(hour) };
    const header = {
      schema_version: 1,
      aggregation_round: hour + 1,
      cluster_hash: 'a'.repeat(16),
      participant_count: 1,
    };
    return { ...header, timestamp: getTime(hour + 1), reward_signals: { 'm:t': entry }, ...changeSignal(hour) };
  });
  const evidence = gatherEvidence(
    signals.map((value) => ({ body: JSON.stringify(value), signal: parseLocalSignal(value).signal })),
  );
  return {
    ...evidence,
    findings: evidence.findings.map(({ code, isContradiction }) => (isContradiction ? `!${code}` : code)),
  };
}

it.each<[string, Change, object]>([
  ['exact rates', none, { rateDecimals: undefined, measures: ['latency'], findings: [] }],
  ['rounded rates', () => ({ success_rate: 0.66 }), { rateDecimals: 2, measures: [], findings: ['rates_rounded'] }],
  [
    '32-bit rates',
    (hour) => ({ success_rate: Math.fround(1 / 3), total_samples: 300 + 3 * (hour % 2) }),
    { rateDecimals: undefined, findings: ['rates_nearly_exact'] },
  ],
  ['smoothed rates', () => ({ success_rate: 0.6512345 }), { rateDecimals: undefined, findings: ['!rates_not_exact'] }],
  ['a score in every entry', () => ({ quality_score: 1 }), { declaredMeasures: ['latency', 'quality'] }],
  [
    'a score in some entries',
    (hour) => ({ quality_score: hour ? 1 : undefined }),
    { measures: ['latency'], findings: ['quality_incomplete'] },
  ],
  [
    'counted scores',
    (hour) => (hour ? { quality_score: 1, quality_samples: 3 } : {}),
    { measures: ['latency', 'quality'], declaredMeasures: ['latency'] },
  ],
  [
    'counted costs without a bound',
    () => ({ cost_efficiency: 1e-5, cost_samples: 3 }),
    { declaredMeasures: ['latency', 'cost'] },
  ],
  [
    'a missing cost, which a declaration would lose',
    (hour) => (hour ? { cost_efficiency: 1e-5, cost_samples: 3 } : { cost_efficiency: null }),
    { declaredMeasures: ['latency'], findings: ['cost_incomplete'] },
  ],
  [
    'a missing cost whose count is 0',
    (hour) => (hour ? { cost_efficiency: 1e-5, cost_samples: 3 } : { cost_samples: 0 }),
    { declaredMeasures: ['latency', 'cost'], findings: [] },
  ],
  ['exact means', (hour) => ({ avg_latency: (900 + hour) / 301, cost_efficiency: hour / 301e4 }), { findings: [] }],
  ['rounded latencies', (hour) => ({ avg_latency: 0.001 * (8123 + hour) }), { findings: ['latency_rounded'] }],
  ['latencies in whole seconds', () => ({ avg_latency: 2 }), { findings: ['latency_rounded'] }],
  ['rounded scores', (hour) => ({ quality_score: 0.7 + (hour % 2) / 10 }), { findings: ['quality_rounded'] }],
  ['rounded costs', (hour) => ({ cost_efficiency: (250 + hour) * 1e-8 }), { findings: ['cost_rounded'] }],
  ['a price that changes once', (hour) => ({ cost_efficiency: hour < 9 ? 3e-6 : 2e-6 }), { findings: [] }],
  ['a price with floating-point errors', (hour) => ({ cost_efficiency: 3e-6 + hour * 1e-21 }), { findings: [] }],
  ['single scores', (hour) => ({ quality_score: hour / 100, quality_samples: 1 }), { findings: [] }],
  [
    'a window of the latest requests',
    (hour) => ({ success_rate: 1, total_samples: hour ? 1000 : 600 }),
    { findings: ['constant_counts'] },
  ],
  ['running totals', (hour) => ({ success_rate: 1, total_samples: hour + 1 }), { findings: ['!running_totals'] }],
  [
    'running totals with a restart',
    (hour) => ({ success_rate: 1, total_samples: (hour % 15) + 1 }),
    { findings: ['!running_totals'] },
  ],
])('recognises %s', (_, change, expected) => expect(examine(change)).toMatchObject(expected));

it('only notes a few rising counts', () => {
  expect(examine((hour) => ({ success_rate: 1, total_samples: hour + 1 }), none, 4).findings).toEqual([
    'running_totals',
  ]);
});

it.each<[string, Change, string, string[]]>([
  ['one sender', none, 'disjoint', []],
  ['one sender that restarts', (hour) => ({ aggregation_round: (hour % 15) + 1 }), 'disjoint', []],
  ['consecutive periods', (hour) => ({ period_start: getTime(hour), aggregation_round: 1 }), 'dated', []],
  ['a sliding window', (hour) => ({ period_start: getTime(hour - 2) }), 'disjoint', ['!periods_overlap']],
  ['a constant round', () => ({ aggregation_round: 1 }), 'several', ['several_senders']],
  ['two counters', (hour) => ({ aggregation_round: 1 + hour + 100 * (hour % 2) }), 'several', ['several_senders']],
])('recognises %s', (_, change, senders, findings) =>
  expect(examine(none, change)).toMatchObject({ senders, findings }),
);

it("suggests only the commonest cluster's names that an option can list", () => {
  const entry = { success_rate: 1, avg_latency: 1, total_samples: 1 };
  const change: Change = (hour) =>
    hour === 0
      ? { cluster_hash: 'b'.repeat(16), reward_signals: { 'other:t': entry } }
      : { reward_signals: { 'llama3:8b:general': entry, 'a,b:code': entry } };
  expect(examine(none, change)).toMatchObject({ clusterHash: 'a'.repeat(16), models: ['llama3:8b'], tasks: ['code'] });
});

it('remarks on a window that all pairs share', () => {
  const entry = (total_samples: number) => ({ success_rate: 1, avg_latency: 1 / 3, total_samples });
  const change: Change = (hour) => ({ reward_signals: { 'a:t': entry(300 + hour), 'b:t': entry(700 - hour) } });
  expect(examine(none, change).findings).toEqual(['constant_counts']);
});

describe('with a day of hourly signals from several workers', () => {
  const workerRates = fc.array(fc.integer({ min: 20, max: 2000 }), { minLength: 2, maxLength: 40, size: 'max' });
  const firstHour = fc.integer({ min: 0, max: 23 });
  const countHour = (rate: number, hour: number) => Math.round(rate * (1.2 + Math.sin((hour * Math.PI) / 12)));
  const countSinceMidnight = (rate: number, hour: number): number =>
    countHour(rate, hour) + (hour > 0 ? countSinceMidnight(rate, hour - 1) : 0);

  function listFindings(count: typeof countHour, rates: number[], start: number, hours = 24) {
    const getHour = (index: number) => start + Math.floor(index / rates.length);
    // The workers send in another order each hour.
    const getRate = (index: number) => rates[(index + 7 * getHour(index)) % rates.length];
    return examine(
      (index) => ({ success_rate: 1, total_samples: count(getRate(index), getHour(index) % 24) }),
      (index) => ({ aggregation_round: 1, timestamp: getTime(getHour(index)) }),
      hours * rates.length,
    ).findings;
  }

  it("only remarks on a morning's growth", () =>
    expect(listFindings(countHour, [900, 500, 700], 18, 12)).toEqual(['several_senders', 'running_totals']));

  it.each([
    ['rejects running totals', countSinceMidnight, ['several_senders', '!running_totals']],
    ['accepts a daily rhythm', countHour, ['several_senders']],
  ])('%s', async (_, count, findings) => {
    const property = fc.property(workerRates, firstHour, (rates, start) => {
      expect(listFindings(count, rates, start)).toEqual(findings);
    });
    await fc.assert(property, { numRuns: 30 });
  });
});

describe('with running totals that restart every six signals', () => {
  it.each([
    [1, ['!running_totals']],
    [4, ['several_senders', 'running_totals']],
  ])('notices those of %d workers', (workers, findings) => {
    const getRound = (index: number) => 1 + (Math.floor(index / workers) % 6);
    const changeEntry: Change = (index) => ({
      success_rate: 1,
      total_samples: getRound(index) * (90 - (index % workers)),
    });
    const changeSignal: Change = (index) => ({ aggregation_round: getRound(index) });
    expect(examine(changeEntry, changeSignal, 24 * workers).findings).toEqual(findings);
  });
});
