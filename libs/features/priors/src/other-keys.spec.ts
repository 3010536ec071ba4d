import * as fc from 'fast-check';
import { uniform } from '@secagg/test-support/random';
import { denseOthers } from '../test/dense-reference';
import { type PairSums } from './pooling-types';
import { predictFromOtherPairs } from './success-pooling';

const PRIOR = { alpha: 1, beta: 1 };
/** Builds noisy sums from a count, the excess of successes over half the count, and their independent variances. */
const noisySums = (count: number, excess: number, countVariance: number, excessVariance: number) => ({
  sum: excess + count / 2,
  count,
  sumVariance: excessVariance + countVariance / 4,
  countVariance,
  covariance: countVariance / 2,
});
const makePair = (model: string, task: string, of: Partial<PairSums> = {}): PairSums => ({
  ...{ model, task, count: 0, successes: 0, noisy: noisySums(0, 0, 0, 0) },
  ...of,
});
/** Builds a pair from exact requests with the given success rate. */
const makeExactPair = (model: string, task: string, count: number, rate: number): PairSums =>
  makePair(model, task, { count, successes: count * rate });
/** Builds a pair from round sums. `noise` is the standard deviation of the noise on the count. */
const makeNoisyPair = (model: string, task: string, count: number, rate: number, noise = 16): PairSums =>
  makePair(model, task, { noisy: noisySums(count, count * (rate - 0.5), noise ** 2, noise ** 2 / 4) });
const names = (letter: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${letter}${i}`);
const getMean = ({ success: { alpha, beta } }: { success: typeof PRIOR }): number => alpha / (alpha + beta);
const getMass = ({ success: { alpha, beta } }: { success: typeof PRIOR }): number => alpha + beta;

it.each([
  [1, 1, 1],
  [1, 7, 1],
  [5, 1, 1],
  [3, 4, 1],
  [4, 4, 0.6],
  [2, 7, 0.6],
])('matches the dense reference: %d models, %d tasks, density %d', (models, tasks, share) => {
  const next = uniform(100 * models + tasks);
  for (let trial = 0; trial < 2; trial++) {
    const noise = trial % 2 === 0 ? 20 : 0;
    const keys = names('m', models)
      .flatMap((model) => names('t', tasks).map((task) => [model, task] as const))
      .filter(() => next() <= share)
      .map(([model, task]): PairSums => {
        const count = next() < 0.5 ? Math.floor(20 * next()) : 0;
        const exact = { count, successes: Math.floor((count + 1) * next()) };
        const noisy = next() < 0.3 ? 0 : 60 * next() + noise * (next() - 0.5);
        return { ...makeNoisyPair(model, task, noisy, next(), noise), ...exact };
      });
    const found = predictFromOtherPairs(keys, PRIOR);
    denseOthers(keys, PRIOR).forEach(({ success, correlation }, i) => {
      expect(found[i].success.alpha / success.alpha).toBeCloseTo(1, 6);
      expect(found[i].success.beta / success.beta).toBeCloseTo(1, 6);
      expect(found[i].correlation).toBeCloseTo(correlation, 6);
    });
  }
});

it('predicts a new pair from its model and its task', () => {
  const both = names('t', 12).flatMap((task) => [
    makeNoisyPair('good', task, 60, 0.9),
    makeNoisyPair('bad', task, 60, 0.3),
  ]);
  const [good, bad] = predictFromOtherPairs([makePair('good', 'new'), makePair('bad', 'new'), ...both], PRIOR);
  expect(getMean(good)).toBeGreaterThan(0.75);
  expect(getMean(bad)).toBeLessThan(0.45);
  expect(getMass(good)).toBeGreaterThan(5);
  const tasks = names('t', 8).map((task, i) => makeExactPair('other', task, 200, i % 2 === 0 ? 0.2 : 0.8));
  const [hard, easy] = predictFromOtherPairs([makePair('new', 't0'), makePair('new', 't1'), ...tasks], PRIOR);
  expect(getMean(easy)).toBeGreaterThan(getMean(hard) + 0.02);
});

it("excludes a pair's own evidence from its prediction", () => {
  const nothing = predictFromOtherPairs([makePair('m0', 't0')], PRIOR)[0];
  const much = predictFromOtherPairs([makeExactPair('m0', 't0', 300, 0.95)], PRIOR)[0];
  for (const { success } of [nothing, much]) {
    expect(success.alpha).toBeCloseTo(1, 12);
    expect(success.beta).toBeCloseTo(1, 12);
  }
});

it('does not treat noise as evidence against an unused model', () => {
  const next = uniform(3);
  const tasks = names('t', 40);
  const keys = tasks.flatMap((task) => [
    makeNoisyPair('used', task, 60 + 16 * (next() - 0.5), 0.7),
    makePair('unused', task, { noisy: noisySums(40 * (next() - 0.5), 20 * (next() - 0.5), 256, 64) }),
  ]);
  const unused = predictFromOtherPairs(keys, PRIOR).filter((_, i) => i % 2 === 1);
  for (const item of unused) {
    expect(getMean(item)).toBeGreaterThan(0.45);
    expect(getMass(item)).toBeLessThan(12);
  }
});

const anyKeys = fc.array(
  fc.record({
    model: fc.constantFrom('a', 'b', 'c'),
    task: fc.constantFrom('s', 't', 'u', 'v'),
    count: fc.nat(1e6),
    share: fc.double({ min: 0, max: 1, noNaN: true }),
    noisy: fc.tuple(
      fc.double({ min: -1e9, max: 1e9, noNaN: true }),
      fc.double({ min: -1e9, max: 1e9, noNaN: true }),
      fc.constantFrom(0, 1e-6, 1, 1e10),
      fc.constantFrom(0, 1e-6, 1, 1e10),
    ),
  }),
  { maxLength: 12 },
);

it('returns finite distributions for arbitrary noisy sums', () =>
  fc.assert(
    fc.property(anyKeys, (given) => {
      const keys = [...new Map(given.map((item) => [`${item.model}:${item.task}`, item])).values()];
      const found = predictFromOtherPairs(
        keys.map(({ share, noisy, ...each }) => ({
          ...each,
          successes: share * each.count,
          noisy: noisySums(...noisy),
        })),
        PRIOR,
      );
      expect(found).toHaveLength(keys.length);
      for (const item of found) {
        expect(getMass(item)).toBeGreaterThanOrEqual(2 - 1e-9);
        expect(getMass(item)).toBeLessThanOrEqual(1000 + 1e-6);
        expect(getMean(item)).toBeGreaterThan(0.01);
        expect(getMean(item)).toBeLessThan(0.99);
        expect(item.correlation).toBeGreaterThanOrEqual(0);
        expect(item.correlation).toBeLessThan(1);
      }
    }),
    { numRuns: 200 },
  ));

it('ignores a count that is too small to have a variance', () => {
  const predict = (count: number) =>
    predictFromOtherPairs([makePair('a', 's', { noisy: noisySums(count, 0, 0, 0) }), makePair('b', 's')], PRIOR);
  expect(predict(Number.MIN_VALUE)).toEqual(predict(0));
});

it('handles hundreds of models', () => {
  const keys = names('m', 300).flatMap((model, i) => names('t', 5).map((task) => makeExactPair(model, task, i, 0.8)));
  const found = predictFromOtherPairs(keys, PRIOR);
  expect(getMean(found[0])).toBeGreaterThan(0.7);
});
