/** Numerical helpers: the normal, beta and gamma distribution functions, log Gamma, and the moments of a density. */
import { normalDensity } from '@secagg/schema/internal/normal-quantile';

const SQRT_2PI = Math.sqrt(2 * Math.PI);

const ERFC = [
  -0.82215223, 1.48851587, -1.13520398, 0.27886807, -0.18628806, 0.09678418, 0.37409196, 1.00002368, -1.26551223,
];

/**
 * Returns Phi(x) with a relative error below 1.2e-7, even in the left tail (Press et al., Numerical Recipes, erfcc).
 */
export function normalCdf(x: number): number {
  const z = Math.abs(x) / Math.SQRT2;
  const t = 1 / (1 + 0.5 * z);
  let series = 0.17087277;
  for (const term of ERFC) series = series * t + term;
  const tail = 0.5 * t * Math.exp(-z * z + series);
  return x < 0 ? tail : 1 - tail;
}

/** Returns log Phi(x), even where Phi(x) underflows. */
export function logNormalCdf(x: number): number {
  // Phi rounds to 1 here.
  if (x > 8.5) return 0;
  return x > -30 ? Math.log(normalCdf(x)) : -0.5 * x * x - Math.log(-x * SQRT_2PI) + Math.log1p(-1 / (x * x));
}

/** Returns the mean and variance of a normal distribution truncated to values of at least 0. */
export function truncateAtZero(
  mean: number,
  standardDeviation: number,
): { readonly mean: number; readonly variance: number } {
  if (!(standardDeviation > 0)) return { mean: Math.max(mean, 0), variance: 0 };
  const z = mean / standardDeviation;
  // Far below zero, phi/Phi approaches -z - 1/z, so use the asymptotic form to avoid cancellation.
  if (z < -8) return { mean: standardDeviation / -z, variance: (standardDeviation / z) ** 2 };
  const hazard = normalDensity(z) / normalCdf(z);
  return {
    mean: mean + standardDeviation * hazard,
    variance: Math.max(standardDeviation ** 2 * (1 - z * hazard - hazard * hazard), 1e-12),
  };
}

const LANCZOS = [
  76.18009172947147, -86.50532032941678, 24.01409824083091, -1.231739572450155, 0.001208650973866179,
  -0.000005395239384953,
];

/** log Gamma(x) for x > 0 (Lanczos; Press et al., Numerical Recipes, section 6.1). */
export function logGamma(x: number): number {
  const shifted = x + 5.5;
  let sum = 1.000000000190015;
  for (let i = 0; i < LANCZOS.length; i++) sum += LANCZOS[i] / (x + 1 + i);
  return (x + 0.5) * Math.log(shifted) - shifted + Math.log((2.5066282746310007 * sum) / x);
}

/**
 * Sums 1 + r(0) + r(0) r(1) + ..., the series for the incomplete beta and gamma functions. The terms must be positive
 * and eventually decrease.
 */
function sumSeries(ratio: (n: number) => number): number {
  let sum = 1;
  let term = 1;
  for (let n = 0; n < 100_000 && term > sum * 1e-15; n++) {
    term *= ratio(n);
    sum += term;
  }
  return sum;
}

/** P(X <= x) for X ~ Beta(a, b) (NIST Digital Library of Mathematical Functions, section 8.17(ii)). */
export function betaCdf(x: number, a: number, b: number): number {
  if (x <= 0) return 0;
  if (x >= 1) return 1;
  // The series converges slowly above the mean, so use the symmetry of the distribution.
  if (x > (a + 1) / (a + b + 2)) return 1 - betaCdf(1 - x, b, a);
  const front = Math.exp(logGamma(a + b) - logGamma(a + 1) - logGamma(b) + a * Math.log(x) + b * Math.log1p(-x));
  return front * sumSeries((n) => (x * (a + b + n)) / (a + 1 + n));
}

/** P(X <= x) for X ~ Gamma(shape, rate) (NIST Digital Library of Mathematical Functions, section 8.7). */
export function gammaCdf(x: number, shape: number, rate: number): number {
  const y = x * rate;
  if (!(y > 0)) return 0;
  const front = Math.exp(-y + shape * Math.log(y) - logGamma(shape + 1));
  // If the leading factor underflows, x is so far into a tail that the result is 0 or 1.
  return front > 0 ? Math.min(1, front * sumSeries((n) => y / (shape + 1 + n))) : Number(y > shape);
}

// Numerical computation of the mean and variance from an unnormalised log density on an interval.

export interface Moments {
  readonly mean: number;
  /** Always positive. */
  readonly variance: number;
}

const NODES = 64;
/** Points whose log density is this far below the peak are negligible, because e^-20 is about 2e-9. */
const NEGLIGIBLE = 20;
const MAX_ZOOMS = 60;

/**
 * Computes moments by the midpoint rule, narrowing the interval until the density fills it. The density must be
 * unimodal, but it need not be normalised and may be much narrower than the interval.
 * @param natural Maps a point to the quantity of interest. Defaults to the identity.
 */
export function computeMoments(
  logDensity: (point: number) => number,
  low: number,
  high: number,
  natural: (point: number) => number = (point) => point,
): Moments {
  const logs = new Array<number>(NODES).fill(-Infinity);
  let from = low;
  let to = high;
  for (let zoom = 0; ; zoom++) {
    const width = (to - from) / NODES;
    const getPoint = (i: number): number => from + (i + 0.5) * width;
    const highest = evaluateNodes(logs, logDensity, getPoint);
    const cutoff = highest - NEGLIGIBLE;
    let first = 0;
    let last = NODES - 1;
    while (first < last && logs[first] <= cutoff) first++;
    while (last > first && logs[last] <= cutoff) last--;
    const fillsInterval = last - first >= NODES / 2;
    if (fillsInterval || zoom === MAX_ZOOMS) return sumMoments(logs, highest, (i) => natural(getPoint(i)));
    // `getPoint` reads `from`, so `to` must be computed first.
    to = Math.min(high, getPoint(last) + 1.5 * width);
    from = Math.max(low, getPoint(first) - 1.5 * width);
  }
}

/** Overwrites `logs` with the log density at each node, and returns the highest value. */
function evaluateNodes(logs: number[], logDensity: (point: number) => number, getPoint: (i: number) => number): number {
  let highest = -Infinity;
  for (let i = 0; i < NODES; i++) {
    const log = logDensity(getPoint(i));
    // A point can round to the end of the interval, where 0 * log(0) is NaN.
    logs[i] = log < Infinity ? log : -Infinity;
    if (logs[i] > highest) highest = logs[i];
  }
  if (highest > -Infinity) return highest;
  // If the sums are so implausible that the density underflows everywhere, fall back to a uniform density.
  logs.fill(0);
  return 0;
}

function sumMoments(logs: readonly number[], highest: number, valueAt: (i: number) => number): Moments {
  let mass = 0;
  let mean = 0;
  let second = 0;
  // West's weighted update computes both moments in one pass, without cancellation.
  for (let i = 0; i < logs.length; i++) {
    const weight = Math.exp(logs[i] - highest);
    if (weight === 0) continue;
    const distance = valueAt(i) - mean;
    const step = (weight / (mass + weight)) * distance;
    second += mass * distance * step;
    mean += step;
    mass += weight;
  }
  // Keep the variance positive. If all weight is on one node, that reflects float64 precision rather than certainty.
  return { mean, variance: Math.max(second / mass, (mean * 1e-9) ** 2, Number.MIN_VALUE) };
}
