import { unsafeSeededRandom } from '@secagg/test-support/random';
import * as fc from 'fast-check';
import { PrivacyBudget } from '../index';
import { encodeMean, encodeSum, type NoisyValue, type ValueBounds } from './bounded-values';

const METHODS = ['sum', 'mean'] as const;
const createBudget = (seed = 'budget') => new PrivacyBudget({ epsilon: 8000 }, { random: unsafeSeededRandom(seed) });
const average = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length;

describe.each([
  ['a sum', encodeSum],
  ['a mean', encodeMean],
])('the sensitivity of %s', (_, encode) => {
  /** Returns the squared distance that a value causes, divided by the squared sensitivity, as an exact fraction. */
  function measure(values: readonly number[], added: number, at: number, bounds: ValueBounds, units: number) {
    const before = encode(values, bounds, units);
    const after = encode([...values.slice(0, at), added, ...values.slice(at)], bounds, units);
    expect(after.sensitivity).toBe(before.sensitivity);
    const squares = after.totals.map((total, i) => (BigInt(total) - BigInt(before.totals[i])) ** 2n);
    return { distance: squares.reduce((sum, square) => sum + square), limit: BigInt(before.sensitivity) ** 2n };
  }

  it.each([
    [0, 1],
    [-3, 0.1],
    [0.1, 0.3],
    [1e15, 1e15 + 1],
    [-Number.MAX_VALUE, Number.MAX_VALUE],
    [0, 1e-320],
  ])('is reached but never exceeded by small lists in [%p, %p]', (lower, upper) => {
    // With one unit, these fractions of the range put the totals on and next to the ties of the rounding.
    const inner = [1 / 64, 1 / 32, 1 / 32 - 2 ** -55, 1 / 3, 0.5].map((part) => lower * (1 - part) + upper * part);
    const domain = [-Infinity, lower, ...inner, upper, Infinity];
    const lists = [[], ...domain.map((a) => [a]), ...domain.flatMap((a) => domain.map((b) => [a, b]))];
    for (const units of [1, 2 ** 35]) {
      const results = lists.flatMap((list) => domain.map((added) => measure(list, added, 1, { lower, upper }, units)));
      expect(results.filter(({ distance, limit }) => distance > limit)).toEqual([]);
      expect(results.some(({ distance, limit }) => distance === limit)).toBe(true);
    }
  });

  it('holds for arbitrary doubles, bounds, positions and costs', async () => {
    const finite = fc.double({ noNaN: true, noDefaultInfinity: true });
    const value = fc.oneof(fc.double({ noNaN: true }), fc.double({ min: -2, max: 2, noNaN: true }));
    const range = fc.tuple(finite, finite).filter(([lower, upper]) => upper / 2 > lower / 2);
    const cost = fc.integer({ min: 0, max: 52 }).map((bits) => 2 ** bits + 1);
    await fc.assert(
      fc.property(fc.array(value), value, fc.nat(10), range, cost, (values, added, at, [lower, upper], units) => {
        const { distance, limit } = measure(values, added, at, { lower, upper }, units);
        return distance <= limit;
      }),
      { numRuns: 500 },
    );
  });
});

describe('the standard error', () => {
  const TRIALS = 2000;

  function runTrials(method: 'sum' | 'mean', values: readonly number[], truth: number) {
    const budget = createBudget(`${method} ${values.length} ${truth}`);
    const releases = Array.from({ length: TRIALS }, () => budget[method](values, { lower: -2, upper: 10, rho: 0.02 }));
    const scores = releases.map(({ value, standardError }) => (value - truth) / standardError);
    return { releases, coverage: average(scores.map((score) => Number(Math.abs(score) <= 1.96))) };
  }
  const measureError = (releases: readonly NoisyValue[], truth: number): number =>
    Math.sqrt(average(releases.map(({ value }) => (value - truth) ** 2)));

  // Three standard errors of a coverage of 95% in these trials are 1.5%.
  it('of a sum is that of the Gaussian mechanism', () => {
    const { releases, coverage } = runTrials('sum', [0.25, -7, 3.5, 1e9], 11.75);
    const sigma = 10 / Math.sqrt(2 * 0.02);
    expect(releases[0].standardError).toBeCloseTo(sigma, 5);
    expect(measureError(releases, 11.75) / sigma).toBeCloseTo(1, 1);
    expect(Math.abs(coverage - 0.95)).toBeLessThan(0.015);
  });

  it.each([1, 10, 30, 300].flatMap((count) => [4, 7.3, 10].map((mean) => [count, mean])))(
    'of %d values covers their mean of %d',
    (count, mean) => {
      expect(runTrials('mean', Array(count).fill(mean), mean).coverage).toBeGreaterThan(0.935);
    },
  );

  it.each([4, 8.5])('of a mean of %d is tight for many values', (mean) => {
    const { releases } = runTrials('mean', Array(400).fill(mean), mean);
    const stated = average(releases.map(({ standardError }) => standardError));
    expect(stated / measureError(releases, mean)).toBeCloseTo(1, 1);
  });

  it.each(METHODS)('of a %s covers the rounding of many equal values', (method) => {
    const values = new Float64Array(200_000).fill(1 / 3);
    const { value, standardError } = createBudget()[method](values, { lower: 0, upper: 1, rho: 1000 });
    expect(Math.abs(value - (method === 'sum' ? values.length : 1) / 3)).toBeLessThan(4 * standardError);
  });

  it('of a mean does not reveal the number of values', () => {
    const { releases } = runTrials('mean', Array(100).fill(10), 10);
    const counts = releases.map(({ standardError }) => (6 * 5 * Math.hypot(5 / 4, 5 / 3)) / standardError);
    // A count with 3/5 of the sensitivity has this standard deviation at rho 0.02.
    expect(Math.sqrt(average(counts.map((count) => (count - 100) ** 2))) / ((5 * 5) / 3)).toBeCloseTo(1, 0.7);
  });
});

it('usually, but not always, returns the middle for an empty list', () => {
  const budget = createBudget();
  const releases = Array.from({ length: 200 }, () => budget.mean([], { lower: 2, upper: 8, epsilon: 1 }));
  expect(releases.every(({ value, standardError }) => value >= 2 && value <= 8 && standardError <= 3)).toBe(true);
  expect(releases.filter(({ value, standardError }) => value === 5 && standardError === 3).length).toBeGreaterThan(150);
  expect(releases.some(({ value }) => value !== 5)).toBe(true);
});

describe.each(METHODS)('%s', (method) => {
  const options = { lower: 0, upper: 10, epsilon: 0.5 };

  it('costs as much as one count', () => {
    const [budget, counted] = [createBudget(), createBudget()];
    budget[method]([1.5], options);
    counted.count(1, { epsilon: 0.5 });
    expect(budget.remaining()).toEqual(counted.remaining());
  });

  it('is rejected if the budget is exhausted', () => {
    const budget = new PrivacyBudget({ epsilon: 0.5 });
    budget[method]([1.5], options);
    expect(() => budget[method]([1.5], options)).toThrow(expect.objectContaining({ code: 'budget_exhausted' }));
  });

  it.each([2 ** -40, 1e-6, 1, 7000])('supports a cost of rho %p', (rho) => {
    const { value, standardError } = createBudget()[method]([4], { lower: 0, upper: 10, rho });
    expect(Math.abs(value - 4)).toBeLessThan(5 * standardError);
  });

  it('gives the same result for every kind of list', () => {
    const lists = [[0.5, 2], Float32Array.of(2, 0.5), new Set([0.5, 2]), [0.5, 2].values()];
    const results = lists.map((list) => createBudget()[method](list, { ...options, epsilon: 50 }));
    expect(results).toEqual(lists.map(() => results[0]));
  });

  it.each<[string, unknown, object]>([
    ['got NaN', [1, NaN], {}],
    ['type String', [1, '7.25'], {}],
    ['type Null', [null], {}],
    ['type Undefined', new Array(2), {}],
    ['invalid values', 7.25, {}],
    ['invalid values', '', {}],
    ['invalid lower', [], { lower: undefined }],
    ['invalid upper', [], { upper: Infinity }],
    ['invalid upper', [], { upper: 0 }],
    ['invalid field', [], { sensitivity: 2 }],
    ['invalid field', [], { delta: 1e-9 }],
  ])('charges nothing if it reports "%s" (case %#)', (text, values, change) => {
    const budget = createBudget();
    const call = () => budget[method](values as number[], { ...options, ...change });
    expect(call).toThrow(expect.objectContaining({ code: 'invalid', message: expect.stringContaining(text) }));
    expect(call).not.toThrow('7.25');
    expect(budget.toJSON().spent).toEqual([]);
  });
});
