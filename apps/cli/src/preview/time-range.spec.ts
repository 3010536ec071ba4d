import { DAY_MS } from '@secagg/schema/internal/time-units';
import { findTimeRange, type TimeRange } from './time-range';

const findRange = (days: readonly number[]): TimeRange | undefined =>
  findTimeRange({ length: days.length, getTime: (row) => days[row] * DAY_MS });
const spread = (count: number, first: number, last: number): number[] =>
  Array.from({ length: count }, (_, i) => first + ((last - first) * i) / (count - 1));
const WEEK = spread(1001, 0, 7);

it.each([
  ['one call a year later', [372]],
  ['one call a day later', [8]],
  ['calls at both ends', [-9000, 30]],
  ['a machine with a wrong clock', spread(40, 100, 107)],
])('excludes %s', (_, stray) =>
  expect(findRange([...stray, ...WEEK])).toEqual({
    firstMs: 0,
    lastMs: 7 * DAY_MS,
    stray: { calls: stray.length, timeMs: Math.max(...stray) * DAY_MS },
  }),
);

it.each([
  ['a night before the last calls', [...WEEK, 7.6]],
  ['a weekend before the last day', [...WEEK, ...spread(140, 9, 10)]],
  ['only a few calls', [0, 1, 9]],
  ['calls without a time', [...WEEK, NaN]],
])('retains all times of a log with %s', (_, days) =>
  expect(findRange(days)).toEqual({ firstMs: 0, lastMs: Math.max(...days.filter(isFinite)) * DAY_MS }),
);

it('finds no range without times', () => expect(findRange([NaN])).toBeUndefined());
