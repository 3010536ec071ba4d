import { type Trends } from '@secagg/coordinator-api/coordinator/replies';
import { type PublishedSignal } from '@secagg/coordinator-api/published-signal';
import { rateError } from '@secagg/schema/internal/layout/displayed-values';
import { formatEstimate } from './format';
import { listEncryptedPairs, listSeries, qualifyMean, readEstimate } from './measures';

describe('rateError', () => {
  /** Returns the probability of each number of successes, starting at 0. */
  function binomial(requests: number, rate: number): number[] {
    let log = requests * Math.log(1 - rate);
    return Array.from({ length: requests + 1 }, (_, successes) => {
      if (successes > 0) log += Math.log(((requests - successes + 1) / successes) * (rate / (1 - rate)));
      return Math.exp(log);
    });
  }

  /** Evenly spaced z-scores. With `weights`, they approximate a standard normal distribution. */
  const deviations = Array.from({ length: 41 }, (_, i) => (i - 20) / 5);
  const weights = deviations.map((z) => Math.exp((-z * z) / 2));
  const all = weights.reduce((sum, weight) => sum + weight, 0);

  it.each([
    [20, 0.9],
    [330, 0.94],
    [5000, 0.94],
  ])('covers the true rate for %i requests with probability above %p', (requests, least) => {
    for (const truth of [0.01, 0.5, 0.742, 0.99])
      for (const noise of [0, 0.02]) {
        const held = binomial(requests, truth).reduce((sum, likely, successes) => {
          const within = deviations.reduce((part, z, i) => {
            const rate = Math.min(1, Math.max(0, successes / requests + noise * z));
            return Math.abs(rate - truth) <= 2 * rateError(rate, noise, requests) ? part + weights[i] / all : part;
          }, 0);
          return sum + likely * within;
        }, 0);
        expect(held).toBeGreaterThan(least);
      }
  });
});

describe('when the latency is a placeholder', () => {
  const placeholder = { avg_latency: 4096 };
  const details = { 'm:t': { unclamped: placeholder, standard_errors: placeholder, latency_withheld: true } };
  const read = (noisy?: object) =>
    readEstimate(
      { signal: { reward_signals: { 'm:t': placeholder } }, details, noisy } as unknown as PublishedSignal,
      'm:t',
      'avg_latency',
    );

  it('returns no estimate if nothing was measured', () => {
    expect(read()).toBeUndefined();
  });

  it('returns the noisy estimate with its error', () => {
    expect(read({ 'm:t': { unclamped: { avg_latency: 2 }, standard_errors: { avg_latency: 1 } } })).toEqual({
      value: 2,
      error: 1,
    });
  });
});

it('shows only the lower bound of a mean with a hidden tail', () => {
  const details = {
    unclamped: { avg_latency: 3 },
    standard_errors: { avg_latency: 2 },
    highest_knots: { avg_latency: 8 },
    clamped: [],
    latency_intervals: { mean: { low: 2.18, high: null } },
  };
  const published = { signal: { reward_signals: { 'm:t': details.unclamped } }, details: { 'm:t': details } };
  const estimate = readEstimate(published as unknown as PublishedSignal, 'm:t', 'avg_latency');
  expect(estimate && formatEstimate(estimate, 0)).toBe('at least 2.1');
});

describe('when the cap lowers a mean latency', () => {
  const measure = 'avg_latency';
  const details = {
    unclamped: { [measure]: 90 },
    standard_errors: { [measure]: 0.12 },
    highest_knots: { [measure]: 512 },
    latency_limit_s: 16,
    clamped: [measure],
    latency_intervals: { mean: { low: 2.8, high: 3.2 } },
  };
  const signal = { reward_signals: { 'm:t': { [measure]: 3 } } };
  const published = { signal, details: { 'm:t': details } } as unknown as PublishedSignal;
  const trends = { measure, keys: { 'm:t': [[3, 0.12]] }, limited: ['m:t'] } as unknown as Trends;

  it.each([
    ['a result', () => readEstimate(published, 'm:t', measure), '3.0 ± 0.2* (plain mean 90)'],
    ['a prior', () => qualifyMean({ value: 3, error: 0.1 }, published, 'm:t', measure), '3.0 ± 0.2*'],
    ['a trend', () => listSeries(trends)[0].series[0], '3.0 ± 0.2*'],
  ])('marks the estimate of %s', (_, read, expected) => {
    const estimate = read();
    expect(estimate && formatEstimate(estimate, 1)).toBe(expected);
  });
});

describe('when a cost is only a range', () => {
  const measure = 'cost_efficiency';
  const details = { unclamped: { [measure]: 30e-6 }, standard_errors: {}, cost_range: { low: 2.05e-6, high: 35.5e-6 } };
  const published = {
    signal: { reward_signals: { 'm:t': {} } },
    details: { 'm:t': details },
  } as unknown as PublishedSignal;
  const trends = { measure, keys: { 'm:t': [null] }, ranges: { 'm:t': [[2.05e-6, 35.5e-6]] } } as unknown as Trends;

  it.each([
    ['a result', () => readEstimate(published, 'm:t', measure)],
    ['a prior', () => qualifyMean({ value: 19, error: 8.5 }, published, 'm:t', measure)],
    ['a trend', () => listSeries(trends)[0].series[0]],
  ])('shows both ends for %s', (_, read) => expect(formatEstimate(read()!, 0)).toBe('from 2 to 36'));
});

it('reduces the prior of a quiet pair to a lower bound of its cost', () => {
  const details = { unclamped: { cost_efficiency: 3e-6 }, standard_errors: {}, cost_range: { low: 2e-6, high: null } };
  const published = {
    signal: { reward_signals: { 'm:t': {} } },
    details: { 'm:t': details },
  } as unknown as PublishedSignal;
  expect(formatEstimate(qualifyMean({ value: 3, error: 0.25 }, published, 'm:t', 'cost_efficiency'), 1)).toBe(
    'at least 2.5',
  );
});

it('lists a pair as encrypted only in its closed measures', () => {
  const withheld: PublishedSignal['withheld'] = [
    { key: 'a:t', reason: 'few_routers' },
    { key: 'b:t', measure: 'quality_score', reason: 'few_suppliers' },
    { key: 'b:t', measure: 'cost_efficiency', reason: 'noise' },
  ];
  expect(listEncryptedPairs({ withheld }, 'quality_score')).toEqual(['a:t', 'b:t']);
  expect(listEncryptedPairs({ withheld }, 'cost_efficiency')).toEqual(['a:t']);
});
