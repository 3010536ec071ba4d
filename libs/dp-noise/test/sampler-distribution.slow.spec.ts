/**
 * Chi-square tests that compare 10^6 samples for each sigma with the probabilities from the definition.
 *
 * Cells with fewer than 50 expected samples are pooled. A test fails if its p-value is below 1e-6, so a correct sampler
 * with fresh randomness would fail one of the 5 tests with probability 5e-6. The seed is fixed, so results are
 * repeatable.
 */
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { sampleDiscreteGaussian, type Variance } from '../src';
import { chiSquareTail } from './support/statistics';

const SAMPLES = 1_000_000;
const FALSE_ALARM = 1e-6;
const LEAST_EXPECTED = 50;

/** Returns a magnitude that no sample of this sigma exceeds in practice. */
const getMaxMagnitude = (sigma: number): number => Math.ceil(12 * sigma) + 12;

/** Computes Pr[y] for y = -last..last from the definition. */
function probabilities(sigma: number): Float64Array {
  const last = getMaxMagnitude(sigma);
  const weights = Float64Array.from({ length: 2 * last + 1 }, (_, i) =>
    Math.exp(-((i - last) ** 2) / (2 * sigma * sigma)),
  );
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  return weights.map((weight) => weight / total);
}

/** Counts how often each value in -last..last was drawn. */
function countSamples(samples: Int32Array, sigma: number): Float64Array {
  const last = getMaxMagnitude(sigma);
  const counts = new Float64Array(2 * last + 1);
  for (const y of samples) {
    if (Math.abs(y) > last) throw new Error(`${y} was drawn for a sigma of ${sigma}`);
    counts[y + last] += 1;
  }
  return counts;
}

/** Returns the p-value of the counts for this sigma, using cells of `width` integers. */
function pValue(counts: Float64Array, sigma: number, width: number): number {
  const last = getMaxMagnitude(sigma);
  const cellsOf = (values: Float64Array): Map<number, number> => {
    const cells = new Map<number, number>();
    values.forEach((value, i) => {
      const cell = Math.floor((i - last) / width);
      cells.set(cell, (cells.get(cell) ?? 0) + value);
    });
    return cells;
  };
  const expected = cellsOf(probabilities(sigma).map((probability) => probability * SAMPLES));
  const observed = cellsOf(counts);
  let statistic = 0;
  let cells = 0;
  let [pooledExpected, pooledObserved] = [0, 0];
  for (const [cell, count] of expected) {
    const seen = observed.get(cell) ?? 0;
    if (count < LEAST_EXPECTED) {
      pooledExpected += count;
      pooledObserved += seen;
    } else {
      statistic += (seen - count) ** 2 / count;
      cells += 1;
    }
  }
  if (pooledExpected >= 5) {
    statistic += (pooledObserved - pooledExpected) ** 2 / pooledExpected;
    cells += 1;
  } else if (pooledObserved > 30) {
    return 0;
  }
  return chiSquareTail(statistic, cells - 1);
}

const draw = (variance: Variance, seed: string, count = SAMPLES): Int32Array =>
  sampleDiscreteGaussian(variance, new Int32Array(count), unsafeSeededRandom(seed));

const cases: { sigma: number; variance: Variance; width: number }[] = [
  { sigma: 0.5, variance: { numerator: 1, denominator: 4 }, width: 1 },
  { sigma: 1, variance: { numerator: 1, denominator: 1 }, width: 1 },
  { sigma: 3.3, variance: { numerator: 1089, denominator: 100 }, width: 1 },
  { sigma: 40, variance: { numerator: 1600, denominator: 1 }, width: 1 },
  { sigma: 4096, variance: { numerator: 4096 ** 2, denominator: 1 }, width: 64 },
];

describe('discrete Gaussian', () => {
  it.each(cases)('has the right distribution and moments for sigma $sigma', ({ sigma, variance, width }) => {
    const counts = countSamples(draw(variance, `sigma ${sigma}`), sigma);
    expect(pValue(counts, sigma, width)).toBeGreaterThan(FALSE_ALARM);

    // The moments must be within 5 standard errors of the exact moments.
    const last = getMaxMagnitude(sigma);
    const momentOf = (weights: Float64Array, power: number): number =>
      weights.reduce((sum, weight, i) => sum + weight * (i - last) ** power, 0);
    const right = probabilities(sigma);
    const moment = (power: number): number => momentOf(right, power);
    const empirical = (power: number): number => momentOf(counts, power) / SAMPLES;
    for (const power of [1, 2, 3, 4]) {
      const error = Math.sqrt((moment(2 * power) - moment(power) ** 2) / SAMPLES);
      expect(Math.abs(empirical(power) - moment(power))).toBeLessThan(5 * error);
    }
  });

  it('has uniform low digits at large sigma', () => {
    const samples = draw({ numerator: 2 ** 50, denominator: 1 }, 'low digits', 500_000);
    const counts = new Float64Array(256);
    for (const y of samples) counts[y & 255] += 1;
    const expected = samples.length / 256;
    const statistic = counts.reduce((sum, count) => sum + (count - expected) ** 2 / expected, 0);
    expect(chiSquareTail(statistic, 255)).toBeGreaterThan(FALSE_ALARM);
    const variance = samples.reduce((sum, y) => sum + y * y, 0) / samples.length / 2 ** 50;
    expect(Math.abs(variance - 1)).toBeLessThan(5 * Math.sqrt(2 / samples.length));
  });

  it('fails the test if the variance is 2% off', () => {
    const counts = countSamples(draw({ numerator: 1632, denominator: 1 }, 'wrong variance'), 40);
    expect(pValue(counts, 40, 1)).toBeLessThan(FALSE_ALARM);
  });
});
