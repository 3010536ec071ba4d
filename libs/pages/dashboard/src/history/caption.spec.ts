/** `caption-rates.scheduled.spec.ts` measures the rule with the product's noise. */
import { type RegressionReport } from '@secagg/schema/internal/regression-report';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { gaussianFrom, uniform } from '@secagg/test-support/random';
import { COLUMNS, type ColumnName } from '../models/rows';
import { type Alarm, type CaptionContext, describeChangeSince, findChanges, listAlarms, writeCaption } from './caption';
import { type MeasureSeries } from './series';

const toMs = (day: number): number => new Date(2031, 0, 1, 12).getTime() + (day - 1) * DAY_MS;
const toTime = (day: number): string => new Date(toMs(day)).toISOString();
/** Repeats each value for its number of days. */
const repeat = (...runs: [number | null, number][]) =>
  runs.flatMap(([value, days]) => Array<number | null>(days).fill(value));

/** The values start on 1 January. A negative one is a lower bound. */
function createSeries(
  column: ColumnName,
  values: readonly (number | null)[],
  error = 0.002,
  perDay = 1,
): MeasureSeries {
  const points = values.map((value, i) => {
    const time = { fromMs: toMs(1 + i / perDay), toMs: toMs(1 + i / perDay) };
    if (value === null) return time;
    const shown = value < 0 ? { value: -value, low: -value, high: Infinity } : { value, low: value, high: value };
    return { ...time, shown, error };
  });
  return { column, title: '', factor: column === 'success_rate' ? 100 : 1, step: perDay > 1 ? 'round' : 'day', points };
}

const write = (series: MeasureSeries, context: Partial<CaptionContext> = {}): string =>
  writeCaption(series, { alarms: undefined, members: undefined, isGrouped: false, ...context }).replaceAll(
    '\u00a0',
    ' ',
  );

const createAlarm = (day: number, fields: Partial<Alarm> = {}): Alarm =>
  ({
    model: 'm',
    task: null,
    measure: 'quality',
    start: { round: day, time: toTime(day) },
    baseline: 0.85,
    change: { value: -0.1 },
    ...fields,
  }) as Alarm;

it.each<[string, ColumnName, (number | null)[], string]>([
  ['a halved price after two days', 'cost_efficiency', [4, 4, 2, 2], 'Fell from 4.0 to 2.0 around 3 Jan.'],
  ['a day with both prices', 'cost_efficiency', repeat([9, 9], [3, 1], [1, 9]), 'Fell from 9.0 to 1.0 around 11 Jan.'],
  ['a model that became free', 'cost_efficiency', repeat([4, 9], [0, 9]), 'Fell from 4.0 to 0.0 around 10 Jan.'],
  [
    'a change during a gap',
    'latency_p50',
    repeat([2, 9], [null, 5], [4, 9]),
    'Rose from 2.0 to 4.0 between 9 Jan and 15 Jan.',
  ],
  [
    'an outage',
    'success_rate',
    repeat([0.99, 9], [0.8, 1], [0.99, 9]),
    'Fell from 99.0% to 80.0% around 10 Jan. Rose from 80.0% to 99.0% around 11 Jan.',
  ],
  [
    'an unchanged latency',
    'latency_p50',
    repeat([2, 30]),
    'About 2.0, with no clear change. A change of about 33% would show within a week.',
  ],
  [
    'an unchanged success rate',
    'success_rate',
    repeat([0.99, 30]),
    'About 99.0%, with no clear change. A change of about 1.5 points would show within a week.',
  ],
  [
    'a price that is no longer published',
    'cost_efficiency',
    repeat([4, 24], [null, 6]),
    'About 4.0 until 24 Jan, with no clear change. Later rounds have too little data to find one.',
  ],
  [
    'a speed that has left the measured range',
    'speed_p50',
    repeat([150, 24], [-2900, 6]),
    'About 150 until 24 Jan, with no clear change. Later values are only lower bounds, and the latest is at least 2900.',
  ],
  ['a single day', 'speed_p50', [150], 'About 150. The history is too short to find a change.'],
  [
    'lower bounds',
    'latency_p95',
    [5, -7, -9],
    'At least 9. Most values are only lower bounds, so this chart cannot show a change.',
  ],
  ['the requests', 'total_samples', repeat([9000, 9], [100, 9]), "The mean of each day's rounds."],
])('describes %s', (_, column, values, expected) => expect(write(createSeries(column, values))).toBe(expected));

describe('if the latest values differ, but not yet clearly', () => {
  const writeCost = (values: (number | null)[], error: number, perDay = 1): string =>
    write(createSeries('cost_efficiency', values, error, perDay));
  const UNCONFIRMED = 'The latest value, 2.0, differs, but the change is not yet confirmed.';

  it('states the first day of a halved price', () =>
    expect(writeCost(repeat([4, 6], [2, 1]), 0.3)).toBe(`About 4.0 until 6 Jan. ${UNCONFIRMED}`));

  it('omits every day that differs from the earlier level', () =>
    expect(writeCost(repeat([4, 6], [2, 2]), 0.45)).toBe(`About 4.0 until 6 Jan. ${UNCONFIRMED}`));

  it('states a round that the mean of its day would hide', () =>
    expect(writeCost(repeat([4, 27], [2, 1]), 0.1, 4)).toContain(UNCONFIRMED));

  it('states the difference after an earlier change', () =>
    expect(writeCost(repeat([16, 6], [4, 6], [2, 1]), 0.3)).toBe(
      `Fell from 16 to 4.0 around 7 Jan. About 4.0 until 12 Jan. ${UNCONFIRMED}`,
    ));

  it('rarely reports a difference for an unchanged price', () => {
    const gaussian = gaussianFrom(uniform(325));
    const drawMonth = (): number[] => Array.from({ length: 30 }, () => 4 * Math.exp(0.1 * gaussian()));
    const captions = Array.from({ length: 1000 }, () => writeCost(drawMonth(), 0.002));
    expect(captions.filter((caption) => caption.includes('not yet confirmed')).length).toBeLessThan(20);
  });
});

it('states only the latest of many changes', () =>
  expect(write(createSeries('cost_efficiency', repeat([16, 5], [8, 5], [4, 5], [2, 5], [1, 5])))).toMatch(
    /^Began at 16, and changed 4 times\. Fell from 8\.0 /,
  ));

it('does not test a lower bound', () =>
  expect(write(createSeries('latency_p95', repeat([5, 9], [-1, 3])))).toMatch(
    /^About 5.0, .* ignores the lower bounds\.$/,
  ));

describe('if a cost is only a range from some day on', () => {
  const writeFrom = (day: number, values = repeat([2, 18])): string => {
    const series = createSeries('cost_efficiency', values);
    const shown = { value: 30, low: 1.9, high: 36, is_range: true };
    return write({ ...series, points: series.points.map((point, i) => (i + 1 >= day ? { ...point, shown } : point)) });
  };
  const caveat = 'Some points are only ranges, which can hide a change. The latest is from 1.9 to 36 on 18 Jan.';

  it('claims neither a change nor its absence', () =>
    expect(writeFrom(10)).toBe(`About 2.0 if it has a value. ${caveat}`));

  it('still states a change between measured values', () =>
    expect(writeFrom(18, repeat([4, 9], [2, 9]))).toBe(`Fell from 4.0 to 2.0 around 10 Jan. ${caveat}`));

  it('claims no level if every point is a range', () =>
    expect(writeFrom(1)).toBe(
      'The cost is only a range, most recently from 1.9 to 36 on 18 Jan, so this chart cannot show a change.',
    ));
});

it("treats one day's rounds as one piece of evidence", () =>
  expect(write(createSeries('latency_p50', repeat([2, 80], [2.7, 4]), 0.002, 4))).toContain('not yet confirmed'));

it("averages one day's rounds and their errors", () =>
  expect(write(createSeries('quality_score', repeat([0.8, 56]), 0.04, 4))).toBe(
    'About 0.80, with no clear change. A change of about 0.07 would show within a week.',
  ));

it('separates daily rounds whose times vary by a minute', () => {
  const series = createSeries('cost_efficiency', [4, 2]);
  const early = { ...series.points[1], fromMs: toMs(2) - 60_000, toMs: toMs(2) - 60_000 };
  expect(write({ ...series, points: [series.points[0], early] })).toBe('Fell from 4.0 to 2.0 around 2 Jan.');
});

it('expects less variation between weeks than between days', () => {
  const series = createSeries('cost_efficiency', [4, 4, 2.9, 2.9]);
  const points = series.points.map((point, i) => ({ ...point, fromMs: toMs(1 + 7 * i), toMs: toMs(7.75 + 7 * i) }));
  expect(write({ ...series, step: 'week', points })).toBe('Fell from 4.0 to 2.9 around 15 Jan.');
});

it('claims no change if a free model receives more requests', () => {
  const series = createSeries('cost_efficiency', repeat([0, 30]));
  const points = series.points.map((point, i) => ({ ...point, error: i < 15 ? 0.008 : 0.001 }));
  expect(write({ ...series, points })).toContain('no clear change');
});

it('claims no trivial change in a long history', () =>
  expect(write(createSeries('latency_p50', repeat([2, 180], [2.15, 180])))).toContain('no clear change'));

describe.each([
  ['the assumed variation', 'latency_p50', 0.1, 0.05],
  ['three times that variation', 'latency_p50', 0.3, 0.05],
  ['noisy scores', 'quality_score', 0.01, 0.05],
] as const)('with %s', (_, column, spread, error) => {
  const gaussian = gaussianFrom(uniform(182));
  const draw = (change: number): MeasureSeries => {
    const shifts = Array.from(
      { length: 30 },
      (_unused, day) => (day < 23 ? 0 : change) + Math.hypot(spread, error) * gaussian(),
    );
    const isRate = COLUMNS[column].max !== undefined;
    const series = createSeries(
      column,
      shifts.map((shift) => (isRate ? 0.5 + shift : Math.exp(shift))),
      error,
    );
    return {
      ...series,
      points: series.points.map((point) => ({ ...point, error: error * (isRate ? 1 : point.shown!.value) })),
    };
  };
  const measureClaims = (change: () => number): number =>
    Array.from({ length: 300 }, () => draw(change())).filter((series) => findChanges(series).levels.length > 1).length /
    300;

  it('rarely claims a change in an unchanged month', () =>
    expect(measureClaims(() => 0)).toBeLessThan(spread > 0.1 ? 0.1 : 0.01));

  it('finds most changes of the size that it states', () => {
    const share = measureClaims(() => findChanges(draw(0)).detectable ?? 0);
    expect(share).toBeGreaterThan(0.72);
    expect(share).toBeLessThan(0.95);
  });
});

it.each([
  [9, 'fell to 2.0'],
  [10, undefined],
])('marks a halved price in a period from day %i as %s', (day, label) =>
  expect(describeChangeSince(createSeries('cost_efficiency', repeat([4, 9], [2, 3])), toMs(day))?.label).toBe(label),
);

describe('with alarms', () => {
  const noisy = createSeries('quality_score', repeat([0.8, 30]), 0.1);
  const fallen = createSeries('quality_score', repeat([0.85, 15], [0.74, 15]));

  it.each<[Alarm['outcome'], string]>([
    [undefined, 'An alarm reports that it fell from 0.85 to 0.75 around 15 Jan.'],
    ['new_level', 'An earlier alarm reported that it fell from 0.85 to 0.75 around 15 Jan, which is now its baseline.'],
    ['recovered', 'An earlier alarm reported that it fell around 15 Jan, and later a recovery.'],
    ['no_data', 'An earlier alarm reported that it fell around 15 Jan, and then lacked data.'],
  ])('repeats an alarm with the outcome %s that the chart cannot show', (outcome, expected) =>
    expect(write(noisy, { alarms: [createAlarm(15, { outcome })] })).toBe(expected),
  );

  it("states only the alarm's values for the same loss", () =>
    expect(write(fallen, { alarms: [createAlarm(15)] })).toBe(
      'An alarm reports that it fell from 0.85 to 0.75 around 15 Jan.',
    ));

  it('does not let a nearby rise hide an alarm', () => {
    const risen = createSeries('quality_score', repeat([0.7, 12], [0.85, 18]));
    expect(write(risen, { alarms: [createAlarm(15)] })).toBe(
      'Rose from 0.70 to 0.85 around 13 Jan. An alarm reports that it fell from 0.85 to 0.75 around 15 Jan.',
    );
  });

  it("states no limit besides the alarm's", () => {
    const steady = createSeries('success_rate', repeat([0.99, 30]));
    expect(write(steady, { limitedMeasures: ['success'] })).toBe('About 99.0%, with no clear change.');
    expect(write(steady, { limitedMeasures: ['quality'] })).toContain('would show');
  });

  it('states no recovery while the alarm is open', () =>
    expect(
      write(createSeries('quality_score', repeat([0.85, 15], [0.7, 9], [0.85, 2])), { alarms: [createAlarm(16)] }),
    ).not.toContain('Rose'));

  it('retains a loss after the report has forgotten its alarm', () =>
    expect(write(fallen, { alarms: [] })).toBe(
      'Fell from 0.85 to 0.74 around 16 Jan. No alarm is open, because alarms apply another test to recent rounds.',
    ));

  it('repeats that the limit on scores has changed', () => {
    const alarm = createAlarm(15, { score_limit_changed: { round: 15, before: null, after: 50 } });
    expect(write(noisy, { alarms: [alarm] })).toContain('limit on scores may be the cause');
  });

  it('states the scope of an alarm for all tasks', () =>
    expect(write(noisy, { alarms: [createAlarm(15)], isGrouped: true })).toContain('0.75 for all tasks together'));

  it("repeats an alarm about the mean in the median's caption", () => {
    const alarm = createAlarm(15, { measure: 'latency', baseline: 3, change: { value: 3, low: 2, high: 4 } });
    expect(write(createSeries('latency_p50', repeat([2, 30])), { alarms: [alarm] })).toBe(
      'An alarm reports that the mean rose from 3.0 to 6.0 around 15 Jan.',
    );
  });

  it("selects the alarms of the row's pair and model", () => {
    const report = {
      regressions: [createAlarm(9), createAlarm(8, { task: 'code' }), createAlarm(7, { model: 'other' })],
      ended: [{ ...createAlarm(5, { task: 'chat' }), reason: 'recovered' }],
      new_levels: [createAlarm(2)],
    } as unknown as RegressionReport;
    expect(listAlarms(report, 'm', 'chat').map(({ outcome }) => outcome)).toEqual([
      'new_level',
      'recovered',
      undefined,
    ]);
  });
});

describe('with changes of the members', () => {
  const slower = createSeries('latency_p50', repeat([2, 15], [4, 15]));
  const createMembers = (day: number) => ({ changes: [{ time: toTime(day), began: 1, stopped: 1 }], unknown: [] });
  const NOTE = 'The members may be the cause: 1 member began and 1 stopped contributing on 16 Jan.';

  it('names them as a possible cause of a nearby change', () =>
    expect(write(slower, { members: createMembers(16) })).toBe(`Rose from 2.0 to 4.0 around 16 Jan. ${NOTE}`));

  it('adds them to a nearby alarm without hiding it', () =>
    expect(
      write(createSeries('quality_score', repeat([0.8, 30])), {
        alarms: [createAlarm(15)],
        members: createMembers(16),
      }),
    ).toBe(`An alarm reports that it fell from 0.85 to 0.75 around 15 Jan. ${NOTE}`));

  it.each([12, 19])('ignores a change on day %i', (day) =>
    expect(write(slower, { members: createMembers(day) })).not.toContain('member'),
  );

  it('does not present unknown members as unchanged', () =>
    expect(write(slower, { members: { changes: [], unknown: [{ from: toTime(1), to: toTime(20) }] } })).toContain(
      'It is unknown whether a member was replaced then.',
    ));
});
