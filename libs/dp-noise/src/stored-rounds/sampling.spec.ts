import { epsilonToRho, rhoToEpsilon } from '../accountant/conversion';
import { costOfSum, unitsToRho } from '../accountant/round-cost';
import {
  amplifiedRho,
  amplifiedUnits,
  coversSampledRounds,
  sampledDivergence,
  sampledEpsilon,
  sampledWindowEpsilon,
} from './sampling';

const delta = 1e-6;
const CHARGE = epsilonToRho(0.5, delta);

// The oracle works directly on probabilities, and shares no formula with the accountant.

type Pair = readonly [readonly number[], readonly number[]];

function convolve(a: readonly number[], b: readonly number[]): number[] {
  const result = new Float64Array(a.length + b.length - 1);
  for (let i = 0; i < a.length; i++) if (a[i] > 0) for (let j = 0; j < b.length; j++) result[i + j] += a[i] * b[j];
  return [...result];
}

/** Returns the distributions of a sum of three discrete Gaussians, with and without one sampled request. */
function tabulate(variance: number, shift: number, rate: number): Pair {
  const reach = Math.ceil(20 * Math.sqrt(variance));
  const weights = Array.from({ length: 2 * reach + 1 }, (_, i) => Math.exp(-((i - reach) ** 2) / (2 * variance)));
  const total = weights.reduce((sum, weight) => sum + weight);
  const share = weights.map((weight) => weight / total);
  const noise = convolve(convolve(share, share), share);
  const without = noise.slice(shift);
  return [without.map((probability, i) => (1 - rate) * probability + rate * noise[i]), without];
}

const bothDirections = ([a, b]: Pair): Pair[] => [
  [a, b],
  [b, a],
];

const measureDivergence = ([a, b]: Pair, order: number): number =>
  Math.log(a.reduce((sum, p, i) => sum + Math.exp(order * Math.log(p) - (order - 1) * Math.log(b[i])), 0)) /
  (order - 1);

const STEP = 0.002;

/** Returns the delta of a sequence of rounds by convolving their privacy losses, which are rounded up to a grid. */
function measureDelta(rounds: readonly Pair[], epsilon: number): number {
  const reach = 1500;
  let [losses, escaped] = [[1], 0];
  for (const [a, b] of rounds) {
    const grid = Array.from({ length: 2 * reach + 1 }, () => 0);
    for (const [i, probability] of a.entries()) {
      const cell = Math.max(-reach, Math.ceil(Math.log(probability / b[i]) / STEP));
      if (cell > reach) escaped += probability;
      else grid[cell + reach] += probability;
    }
    losses = convolve(grid, losses);
  }
  const lossAt = (cell: number): number => (cell - reach * rounds.length) * STEP;
  return losses.reduce((sum, p, cell) => sum + p * Math.max(0, -Math.expm1(epsilon - lossAt(cell))), escaped);
}

describe('at epsilon 0.5, against values computed with SciPy', () => {
  it.each([
    { rate: 1, rho: 0.006642, fourth: 0.026566097, slope: 0.006642, drawn: 0.5 },
    { rate: 0.05, rho: 0.190432, fourth: 0.00243923, slope: 0.000821, drawn: 3.05 },
    { rate: 0.025, rho: 0.302157, fourth: 0.001093406, slope: 0.000582, drawn: 3.94 },
    { rate: 0.0125, rho: 0.447788, fourth: 0.000478078, slope: 0.049824, drawn: 4.91 },
  ])('matches the reference at rate $rate', ({ rate, rho, fourth, slope, drawn }) => {
    const exact = epsilonToRho(Math.log1p(Math.expm1(0.5) / rate), delta / rate);
    const slopes = Array.from({ length: 11 }, (_, i) => sampledDivergence(exact, rate, i + 2) / (i + 2));
    expect(sampledEpsilon(rho, { rate, delta })).toBeCloseTo(0.5, 4);
    expect(sampledDivergence(exact, rate, 4)).toBeCloseTo(fourth, 8);
    expect(Math.max(...slopes)).toBeCloseTo(slope, 6);
    expect(rhoToEpsilon(rho, delta)).toBeCloseTo(drawn, 2);
  });

  it('charges the default round for epsilon 0.5', () => {
    expect(amplifiedRho(0.302157, { rate: 0.025, delta })).toBeCloseTo(CHARGE, 6);
  });

  it('charges for the highest order if that exceeds the request', () => {
    expect(amplifiedRho(0.447788, { rate: 0.0125, delta })).toBeCloseTo((0.049824 * 12) / 11, 4);
  });

  it('gives thirty rounds the epsilon of thirty ordinary rounds', () => {
    expect(sampledWindowEpsilon(30 * CHARGE, delta)).toBeCloseTo(3.1245, 4);
  });
});

describe.each([
  { name: 'the default round', variance: 141, shift: 16, rate: 0.025 },
  { name: 'a round whose highest order dominates', variance: 95, shift: 16, rate: 0.0125 },
  { name: 'a high rate', variance: 800, shift: 16, rate: 0.5 },
  { name: 'a coarse grid, on which tau matters', variance: 1, shift: 1, rate: 0.05 },
])('for the true distribution of $name', ({ variance, shift, rate }) => {
  const shareVariance = { numerator: variance, denominator: 1 };
  const { units } = costOfSum({ shareVariance, sensitivity: shift, dimension: 1 }, 3);
  const charge = unitsToRho(amplifiedUnits(units, { rate, delta }));
  const pair = tabulate(variance, shift, rate);

  it('has a tight bound at order 4', () => {
    expect(sampledDivergence(unitsToRho(units), rate, 4) / measureDivergence(pair, 4)).toBeCloseTo(1, 1);
  });

  it('bounds both divergences at every order up to 12', () => {
    for (const direction of bothDirections(pair))
      for (let order = 1.125; order <= 12; order += 0.125)
        expect(measureDivergence(direction, order)).toBeLessThanOrEqual(order * charge);
  });

  it('bounds the delta of one request in both directions', () => {
    for (const direction of bothDirections(pair))
      expect(measureDelta([direction], rhoToEpsilon(charge, delta))).toBeLessThanOrEqual(delta);
  });

  it('bounds a window that also contains an ordinary round', () => {
    const epsilon = sampledWindowEpsilon(2 * charge + 16 ** 2 / (6 * 2000), delta);
    const ordinary = bothDirections(tabulate(2000, 16, 1));
    for (const [i, direction] of bothDirections(pair).entries())
      expect(measureDelta([direction, direction, ordinary[i]], epsilon)).toBeLessThanOrEqual(delta);
  });
});

describe('the oracle', () => {
  const charged = tabulate(141, 16, 0.025);

  it('detects a true rate of twice the announced rate', () => {
    expect(measureDelta([tabulate(141, 16, 0.05)], 0.5)).toBeGreaterThan(delta);
  });

  it('shows that the charge is not valid at order 16', () => {
    expect(measureDivergence(charged, 16)).toBeGreaterThan(16 * CHARGE);
  });

  it('shows that the charge is not valid at a smaller delta', () => {
    expect(measureDelta([charged], rhoToEpsilon(CHARGE, 1e-10))).toBeGreaterThan(1e-10);
  });
});

describe('the charge', () => {
  const rates = [0.01, 0.025, 0.1, 0.5, 1];

  it('never charges less for a round with less noise', () => {
    for (const rate of rates) {
      const charges = Array.from({ length: 53 }, (_, i) => amplifiedUnits(2 ** i - 1, { rate, delta }));
      expect(charges).toEqual(charges.toSorted((a, b) => a - b));
    }
  });

  it.each([0, -1, 1.5, NaN, delta])('rejects the rate %p', (rate) => {
    expect(() => amplifiedRho(0.3, { rate, delta })).toThrow('invalid sampling');
  });
});

describe('the epsilon of a window', () => {
  it('is unchanged for budgets from epsilon 2.1', () => {
    expect([2, 2.1, 8].map((epsilon) => coversSampledRounds(epsilonToRho(epsilon, delta), delta))).toEqual([
      false,
      true,
      true,
    ]);
  });

  it('uses order 12 for a small total', () => {
    expect(sampledWindowEpsilon(2 * CHARGE, delta)).toBeCloseTo(1.1027, 3);
    expect(sampledWindowEpsilon(0, delta)).toBe(0);
  });
});
