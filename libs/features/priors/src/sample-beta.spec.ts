import { sampleBeta } from './prior';
import { betaCdf } from './special';
import { uniform } from '@secagg/test-support/random';

it.each([
  [1, 1],
  [0.3, 4],
  [20, 5],
  [0.01, 0.01],
])('draws samples that match the CDF of Beta(%d, %d)', (alpha, beta) => {
  const next = uniform(Math.round(1000 * alpha + beta));
  const draws = Array.from({ length: 20_000 }, () => sampleBeta(alpha, beta, next));
  expect(draws.filter((draw) => !(draw >= 0 && draw <= 1))).toEqual([]);
  for (const x of [0.05, 0.2, 0.5, 0.8, 0.95]) {
    const share = draws.filter((draw) => draw <= x).length / draws.length;
    const expected = betaCdf(x, alpha, beta);
    // Allow five standard deviations.
    expect(Math.abs(share - expected)).toBeLessThan(5 * Math.sqrt((expected * (1 - expected)) / draws.length) + 1e-6);
  }
});
