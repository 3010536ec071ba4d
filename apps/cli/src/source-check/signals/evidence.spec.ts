import { type RequestSignal } from '@secagg/schema';
import { gatherEvidence } from './evidence';

const getTime = (hour: number): string => new Date(Date.UTC(2026, 0, 1, hour)).toISOString();
type Change = (hour: number) => object;
const none: Change = () => ({});

function examine(changeEntry: Change, changeSignal = none, hours = 24) {
  const signals = Array.from({ length: hours }, (_, hour) => {
    const total = 301 + (hour % 2);
    const entry = { success_rate: 200 / total, avg_latency: 1, total_samples: total, ...changeEntry(hour) };
    const header = {
      schema_version: 1,
      aggregation_round: hour + 1,
      cluster_hash: 'a'.repeat(16),
      participant_count: 1,
    };
    return { ...header, timestamp: getTime(hour + 1), reward_signals: { 'm:t': entry }, ...changeSignal(hour) };
  });
  const evidence = gatherEvidence(signals as RequestSignal[]);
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
    () => ({ success_rate: Math.fround(1 / 3), total_samples: 300 }),
    { rateDecimals: undefined, findings: ['rates_nearly_exact'] },
  ],
  ['smoothed rates', () => ({ success_rate: 0.6512345 }), { rateDecimals: undefined, findings: ['!rates_not_exact'] }],
  ['a score in every entry', () => ({ quality_score: 1 }), { declaredMeasures: ['latency', 'quality'] }],
  [
    'a score in some entries',
    (hour) => ({ quality_score: hour || undefined }),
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
