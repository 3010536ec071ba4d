import { type HistoryPoint, type PairHistory } from '@secagg/coordinator-api/history/schema';
import { type PairSeries } from '@secagg/regressions/history';
import { buildChart, describeMarks, describeReach, findTimeRange } from './charts';
import { listSeries } from './series';

const toTime = (day: number): string => new Date(2031, 0, day, 12).toISOString();
const toSeconds = (day: number): number => Date.parse(toTime(day)) / 1000;
const createPoint = (day: number, estimate?: HistoryPoint['estimate'], lastDay = day): HistoryPoint => ({
  from: toTime(day),
  to: toTime(lastDay),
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
    success_rate: { step: 'round', points: [createPoint(1, { value: 0.99, low: 0.98, high: 1, error: 0.004 })] },
  },
};
const series = listSeries(history, []);
const replacement = { time: toTime(2), began: 1, stopped: 1 };
const [success, latency] = series.map((entry) => buildChart(entry, [replacement]));
const listWith = (measures: PairHistory['measures']) => listSeries({ pair: 'm:t', measures }, []);
const plain = (text: string): string => text.replaceAll('\u00a0', ' ');

it('draws a bound at its lower end, and nothing in a gap', () =>
  expect(latency.lines).toEqual([
    { values: [4, null, null], band: { lows: [3, null, null], highs: [6, null, null] } },
    { values: [null, null, 7], isDashed: true },
  ]));

it("states each point's date, value, interval and change of members", () =>
  expect([...success.tips, ...latency.tips].map(({ text }) => plain(text))).toEqual([
    '1 Jan, 12:00: 99.0 ± 0.8',
    '1 Jan: 4 (3–6)',
    '2 Jan: no value; 1 member began and 1 stopped contributing',
    '3 Jan: at least 7',
  ]));

it('does not magnify small differences', () =>
  expect([success.axis, latency.axis]).toEqual([{ from: 0.9, max: 1 }, { from: 0 }]));

it('spans ten points for a rate near zero', () => {
  const points = [createPoint(1, { value: 0.01, low: 0.005, high: 0.015, error: 0.0025 })];
  const [rate] = listWith({ success_rate: { step: 'round', points } });
  expect(buildChart(rate, []).axis).toEqual({ from: 0, to: 0.1, max: 1 });
});

it('gives all charts the time range of the longest', () =>
  expect(findTimeRange(series)).toEqual([toSeconds(1), toSeconds(3)]));

it('draws weekly values as steps', () => {
  const points = [createPoint(1, { value: 4, low: 3, high: 5 }, 7), createPoint(8, { value: 2, low: 1, high: 3 }, 14)];
  const { positions, lines } = buildChart(listWith({ cost_efficiency: { step: 'week', points } })[0], []);
  expect(positions.map(Math.round)).toEqual([1, 7, 7, 14].map(toSeconds));
  expect(lines[0].values).toEqual([4, 4, 2, 2]);
});

it('shows the mean latency only without a median', () => {
  const measure = history.measures.latency_p95;
  const lists = [listWith({ avg_latency: measure }), listWith({ avg_latency: measure, latency_p50: measure })];
  expect(lists.map((list) => list.map(({ column }) => column))).toEqual([['avg_latency'], ['latency_p50']]);
});

it('states how far the history reaches', () =>
  expect(describeReach(history, series)).toMatch(/back to 1\sJan\s2031, and covers 3 rounds.*"at least"/));

it.each([[series], [[]]])('counts the unreadable rounds', (listed) =>
  expect(describeReach({ ...history, unreadable_rounds: 1 }, listed)).toContain(
    'omits 1 round that the service cannot read',
  ),
);

it('lists the latest marks and the unknown periods', () => {
  const changes = [1, 2, 3, 4, 5].map((day) => ({
    time: toTime(10 + day),
    began: day % 2,
    stopped: 2 - 2 * (day % 2),
  }));
  expect(plain(describeMarks({ changes, unknown: [{ from: toTime(1), to: toTime(9) }] }))).toMatch(
    /latest 4 of 5 are: 2 members stopped contributing on 12 Jan; 1 member began .* unknown from 1 Jan to 9 Jan/,
  );
});

it('prefers a series of the report, which combines robust rounds', () => {
  const columns = {
    from_round: 1,
    to_round: 3,
    times_s: [1, 2],
    values: [0.5, 0.6],
    lows: [0.45, 0.55],
    highs: [0.55, 0.65],
  };
  const [reported] = listSeries(history, [{ measure: 'success', history: columns } as PairSeries]);
  const { lines, tips } = buildChart(reported, []);
  expect([lines[0].values, tips[0].text]).toEqual([
    columns.values,
    expect.stringMatching(/^Around .*: 50% \(45 to 55\)$/),
  ]);
});

it('draws a range as a band without a line, and explains it', () => {
  const points = [createPoint(1, { value: 30e-6, low: 2e-6, high: 36e-6, is_range: true })];
  const ranged = listSeries({ ...history, measures: { cost_efficiency: { step: 'day', points } } }, []);
  const { lines, tips } = buildChart(ranged[0], []);
  expect(lines).toEqual([{ values: [null], band: { lows: [2e-6], highs: [36e-6] } }]);
  expect(tips[0].text).toContain('from 2 to 36');
  expect(describeReach(history, ranged)).toContain('A band without a line is a range.');
});
