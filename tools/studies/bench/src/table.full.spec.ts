import { isWorse, line } from './table';

const result = { name: 'a_ms', value: 2, unit: 'ms', target: 3, stretch: 1, floor: 0.5, checked: true as const };

it('shows a result with its targets, floor and previous value', () => {
  expect(line(result).trimEnd()).toMatch(/^a_ms +2 +3 +1 +0\.5 +ms +target$/);
  expect(line(result, false, 1.9)).toMatch(/0\.5 +1\.9 +ms +target$/);
  expect(line({ ...result, value: 4 }, false, 2)).toMatch(/MISSED, WORSE$/);
});

it('shows the ratio of a result that is judged by its floor', () => {
  expect(line({ ...result, ratio: 4 })).toMatch(/0\.5 +4 +ms +target$/);
});

it.each([
  [13, 10, false, false],
  [13.1, 10, false, true],
  [5, 10, false, false],
  [8, 10, true, false],
  [7.6, 10, true, true],
])('compares %d with %d (rising: %s) as a regression: %s', (value, before, rising, expected) => {
  expect(isWorse(value, before, rising)).toBe(expected);
});
