import { type HistoryPoint, type PairHistory } from '@secagg/coordinator-api';
import { type PairSeries } from '@secagg/regressions';
import { describeReach, listCharts } from './history-charts';

const toTime = (day: number): string => new Date(2031, 0, day, 12).toISOString();
const createPoint = (day: number, estimate?: HistoryPoint['estimate']): HistoryPoint => ({
  from: toTime(day),
  to: toTime(day),
  rounds: 1,
  estimate,
});
const history: PairHistory = {
  pair: 'm:t',
  retained: { rounds: 3, from: toTime(1), to: toTime(3) },
  measures: {
    latency_p95: {
      step: 'day',
      points: [
        createPoint(1, { value: 4, low: 3, high: 6 }),
        createPoint(2),
        createPoint(3, { value: 9, low: 7, high: null }),
      ],
    },
    success_rate: { step: 'round', points: [createPoint(1, { value: 0.99, low: 0.98, high: 1, error: 0.005 })] },
  },
};
const charts = listCharts(history, []);
const [success, latency] = charts;

it('draws a bound at its lower end, and nothing in a gap', () =>
  expect(latency.lines).toEqual([
    { values: [4, null, null], band: { lows: [3, null, null], highs: [6, null, null] } },
    { values: [null, null, 7], isDashed: true },
  ]));

it('states the first and the latest value in words', () =>
  expect(latency.summary).toBe('By day, with gaps: 4 (3–6) on 1\u00a0Jan, then at least 7 on 3\u00a0Jan.'));

it('does not magnify small differences', () =>
  expect([success.axis, latency.axis]).toEqual([{ from: 0.9, max: 1 }, { from: 0 }]));

it('spans ten points for a rate near zero', () => {
  const points = [createPoint(1, { value: 0.01, low: 0.005, high: 0.015, error: 0.0025 })];
  const [{ axis }] = listCharts({ pair: 'm:t', measures: { success_rate: { step: 'round', points } } }, []);
  expect(axis).toEqual({ from: 0, to: 0.1, max: 1 });
});

it('states how far the history reaches', () =>
  expect(describeReach(history, charts)).toMatch(/back to 1\sJan\s2031, and covers 3 rounds.*"at least"/));

it('prefers a series of the report, which combines robust rounds', () => {
  const columns = { from_round: 1, to_round: 3, times_s: [1, 2], values: [0.5, 0.6], lows: [0, 0], highs: [1, 1] };
  const listed = listCharts(history, [{ measure: 'success', history: columns } as PairSeries]);
  expect(listed.map(({ lines }) => lines[0].values)).toEqual([columns.values, latency.lines[0].values]);
});
