import { computeBonferroniLimit } from './normal-quantile';

// The expected values are `scipy.stats.norm.isf(rate / (2 * tests))`.
it.each([
  [0.05, 1, 1.959964],
  [0.0027, 1, 2.999977],
  [0.0027, 7, 3.54967],
  [0.01, 66, 3.788573],
  [0.01, 435, 4.233693],
])('matches SciPy for a rate of %d and %i tests', (rate, tests, limit) =>
  expect(computeBonferroniLimit(rate, tests)).toBeCloseTo(limit, 5),
);
