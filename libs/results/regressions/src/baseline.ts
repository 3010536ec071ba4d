/**
 * Fits a baseline: a model's usual mean in each stratum, and how much its rounds usually deviate from those means
 * (tools/studies/regressions.md, "The rule").
 *
 * A stratum is one of the model's tasks. The measure `comparison` scores a judge's verdicts between the model and its
 * rivals, so it has one stratum for each rival instead.
 *
 * Noise and sampling explain part of the deviations. Real traffic varies more than that, and its deviations can last
 * for several rounds. Both effects are estimated from the residual of each round t, which is summed over the strata:
 *
 *     e_t       = Σ (sum in round t - the stratum's mean × count in round t)
 *     extra     = max(0, Σ e_t² - variance from noise and sampling) / requests
 *     r         = Σ e_t e_(t-1) / Σ e_t²
 *     inflation = (1 + r) / (1 - r)
 *
 * The inflation is that of a long sum of a first-order autoregressive series with the autocorrelation r, which is
 * clamped to the range from 0 to `MAX_AUTOCORRELATION`. For success rates, `MAX_EXTRA_SUCCESS_SD` also caps `extra`.
 */
import { clamp } from '@secagg/schema/internal/clamp';
import {
  addTotals,
  getNoiseVariance,
  getRequestVariance,
  hasTraffic,
  type Measure,
  type Points,
  type Stratum,
} from './totals';
import { BASELINE_COUNT_ERRORS, BASELINE_ROUNDS, MIN_BASELINE_ROUNDS } from './windows';

/** Limits the unexplained standard deviation of a round's success rate, so that earlier dips cannot hide an outage. */
const MAX_EXTRA_SUCCESS_SD = 0.02;
/** The inflation would be infinite at an autocorrelation of 1. */
const MAX_AUTOCORRELATION = 0.999;

export interface StratumBaseline {
  readonly name: string;
  readonly mean: number;
  readonly count: number;
  /** The variance of the stratum's sum, from noise and sampling. */
  readonly variance: number;
}

/** An alarm freezes its baseline in an episode (`episode.ts`), which services store as JSON. */
export interface Baseline {
  readonly strata: readonly StratumBaseline[];
  /** The number of rounds with a value, in the stratum that has the most. */
  readonly rounds: number;
  /** The variance per request that noise and sampling do not explain. */
  readonly extra: number;
  /** The factor by which autocorrelation increases the variance of a long window. */
  readonly inflation: number;
}

/**
 * The baseline that an alarm froze, reused after the model has recovered. It applies only to windows that start at
 * position `from` or later, and only if too few healthy rounds precede the window to fit a new baseline.
 */
export interface FrozenBaseline {
  readonly baseline: Baseline;
  readonly from: number;
}

/** Fits the rounds before position `to`. Returns undefined if no stratum has enough rounds and traffic. */
export function fitBaseline(measure: Measure, strata: readonly Stratum[], to: number): Baseline | undefined {
  const from = Math.max(0, to - BASELINE_ROUNDS);
  const fitted: StratumBaseline[] = [];
  const residuals = new Array<number>(BASELINE_ROUNDS).fill(0);
  let rounds = 0;
  for (const { name, points } of strata) {
    const roundsWithValue = countPoints(points, from, to);
    const totals = addTotals(points, from, to);
    if (roundsWithValue < MIN_BASELINE_ROUNDS || !hasTraffic(totals, BASELINE_COUNT_ERRORS)) continue;
    const mean = totals.sum / totals.count;
    const variance = getNoiseVariance(totals, mean) + totals.count * getRequestVariance(measure, mean);
    fitted.push({ name, mean, count: totals.count, variance });
    rounds = Math.max(rounds, roundsWithValue);
    for (let position = from; position < to; position++) {
      const point = points[position];
      if (point) residuals[position - from] += point.sum - mean * point.count;
    }
  }
  if (fitted.length === 0) return undefined;

  const { sumOfSquares, autocorrelation } = describeResiduals(residuals);
  const requests = countBaselineRequests(fitted);
  // An extra variance v per request gives the mean of a round with n requests the variance v / n.
  const maxExtra = measure === 'success' ? (MAX_EXTRA_SUCCESS_SD ** 2 * requests) / rounds : Infinity;
  const extra = clamp((sumOfSquares - sumKnownVariance(fitted)) / requests, 0, maxExtra);
  return { strata: fitted, rounds, extra, inflation: (1 + autocorrelation) / (1 - autocorrelation) };
}

/** Omits the strata that had too little data to enter a baseline. */
export function selectBaselineStrata(strata: readonly Stratum[], baseline: Baseline): Stratum[] {
  const names = new Set(baseline.strata.map(({ name }) => name));
  return strata.filter(({ name }) => names.has(name));
}

export const countBaselineRequests = (strata: readonly StratumBaseline[]): number =>
  strata.reduce((total, { count }) => total + count, 0);

/** Returns the variance of the baseline's sum that noise and sampling explain. */
export const sumKnownVariance = (strata: readonly StratumBaseline[]): number =>
  strata.reduce((total, { variance }) => total + variance, 0);

function countPoints(points: Points, from: number, to: number): number {
  let count = 0;
  for (let position = from; position < to; position++) if (points[position]) count += 1;
  return count;
}

/** Returns Σ e_t² and r. A negative r counts as 0, so that it can never reduce a variance. */
function describeResiduals(residuals: readonly number[]): { sumOfSquares: number; autocorrelation: number } {
  // The initial value avoids 0 / 0 for a constant series.
  let sumOfSquares = 1e-12;
  let sumOfLaggedProducts = 0;
  for (let t = 0; t < residuals.length; t++) {
    sumOfSquares += residuals[t] ** 2;
    if (t > 0) sumOfLaggedProducts += residuals[t] * residuals[t - 1];
  }
  return { sumOfSquares, autocorrelation: clamp(sumOfLaggedProducts / sumOfSquares, 0, MAX_AUTOCORRELATION) };
}
