import * as fc from 'fast-check';
import { type DeclaredMeasures } from './declared-measures';
import { parseLocalSignal } from './local-signal';

const entry = { success_rate: 1, avg_latency: 1, total_samples: 7 };
const parse = (change: object, declared?: DeclaredMeasures) =>
  parseLocalSignal(
    {
      schema_version: 1,
      aggregation_round: 1,
      cluster_hash: 'ab'.repeat(8),
      participant_count: 1,
      timestamp: '2026-01-01T00:00:00Z',
      reward_signals: { 'm:t': entry },
      ...change,
    },
    declared,
  );

it('drops an idle pair whatever its name and means', async () => {
  const property = fc.property(fc.string(), fc.anything(), (name, mean) => {
    const idle = { total_samples: 0, success_rate: mean, avg_latency: mean };
    const { signal, notes, warning } = parse({ reward_signals: { [`x${name}`]: idle, 'm:t': entry } });
    expect(signal.reward_signals).toEqual({ 'm:t': entry });
    expect([notes[0].code, warning]).toEqual(['signal_idle_pairs', undefined]);
  });
  await fc.assert(property);
});

it.each(['', 'm', 'm:', ':t', 'm\n:t', '__proto__', `${'m'.repeat(199)}:t`])('drops invalid name %#', (name) => {
  const { signal, warning } = parse({ reward_signals: { [name]: entry, 'm:t': entry } });
  expect(signal.reward_signals).toEqual({ 'm:t': entry });
  expect(warning?.detail).toMatch(/^7 requests/);
});

describe.each([NaN, null, undefined])('with a quality of %p', (mean) => {
  it.each([
    [4, 'quality', 'signal_mean_nan'],
    [0, 'quality', undefined],
    [undefined, 'latency', undefined],
  ] as const)('with the count %p and a declared %s, reports %p', (count, measure, code) => {
    const pairs = { 'm:t': { ...entry, quality_score: mean, quality_samples: count } };
    expect(parse({ reward_signals: pairs }, { signalMeasures: [measure] }).nanWarning?.code).toBe(code);
  });
});

it('reads a null map as empty', () => {
  expect(parse({ reward_signals: null }).signal.reward_signals).toEqual({});
});

it.each([
  ['2026-01-31T12:00:01.123456789+01:00[Europe/Paris]', '2026-01-31T11:00:01.123Z'],
  ['2026-01-31T12:00-05:00[America/Port-au-Prince]', '2026-01-31T17:00:00Z'],
  ['2026-01-31T12:00:01Z[Etc/UTC]', '2026-01-31T12:00:01Z'],
  ['2026-01-31T12:00Z', '2026-01-31T12:00:00Z'],
  ['2026-01-31 12:00:00+00:00', '2026-01-31T12:00:00Z'],
  ['2026-01-31 12:00:01.123456-03:30', '2026-01-31T15:30:01.123Z'],
])('reads the time %s', (time, utc) => {
  const { timestamp, period_start: start = '' } = parse({ timestamp: time, period_start: time }).signal;
  for (const parsed of [timestamp, start]) expect(Date.parse(parsed)).toBe(Date.parse(utc));
});

it.each([
  [{ timestamp: '2026-01-31T12:00:00.123456' }, 'timestamp: has no time zone'],
  [{ period_start: '2026-01-31 12:00:00' }, 'period_start: has no time zone'],
  [{ timestamp: '2026-02-30 12:00:00+00:00' }, 'timestamp: must be a time such as 2026-01-31T12:00:00+01:00'],
  [{ period_start: '2026-01-31T12:00:00+0000' }, 'period_start: must be a time such as 2026-01-31T12:00:00+01:00'],
  [{ timestamp: undefined }, 'timestamp: is missing'],
  [{ reward_signals: undefined }, 'reward_signals'],
  [{ reward_signals: [entry] }, 'reward_signals'],
  [{ reward_signals: { 'm:t': { ...entry, total_samples: -1 } } }, 'total_samples'],
  [{ reward_signals: { 'm:t': { ...entry, avg_latency: null } } }, 'including failures'],
])('rejects %j', (change, message) => {
  expect(() => parse(change)).toThrow(message);
});
