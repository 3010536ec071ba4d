/**
 * Estimates the means that the report displays. The rule that raises alarms does not use them.
 *
 * One task in one round is often mostly noise, so an estimate adds as many rounds as a useful interval needs. A model's
 * total also adds its tasks.
 */
import { clamp } from '@secagg/schema/internal/clamp';
import { isLowerBound } from '@secagg/schema/internal/layout/mean-sums';
import { type RegressionReport } from '@secagg/schema/internal/regression-report';
import { type Table } from './series';
import { type RoundTime } from './summary';
import {
  addTotals,
  getRequestVariance,
  hasTraffic,
  INTERVAL_ERRORS,
  type Measure,
  type Points,
  type Stratum,
  type Totals,
} from './totals';
import { BASELINE_COUNT_ERRORS, LOOKBACK_ROUNDS, WINDOWS } from './windows';

export type Series = RegressionReport['all_models']['measures'][number];
type Estimate = Series['current'];

/** More rounds are combined until the margin is this small: a fraction of the mean for latency, and else absolute. */
const TARGET_MARGINS = { comparison: 0.03, quality: 0.02, success: 0.02, latency: 0.1 };
/** A trend has at least this many periods if the counts allow it, even if their margins are wide. */
const MIN_PERIODS = 6;

/**
 * The standard errors by which a count must exceed zero. A count that barely passes has usually been inflated by noise,
 * which pulls the mean towards the middle of its range. Latency has the noisiest count, and is far from its middle.
 */
const MIN_COUNT_ERRORS = { comparison: 3, quality: 3, success: 3, latency: 5 };

/** Formatting the same times for every series would take longer than estimating the means. */
const formattedTimes = new WeakMap<RoundTime, string>();

export function formatRound(roundTime: RoundTime): Estimate['from'] {
  const time = formattedTimes.get(roundTime) ?? new Date(roundTime.timeMs).toISOString();
  formattedTimes.set(roundTime, time);
  return { round: roundTime.round, time };
}

/** Adds the strata in each round. Sparse strata are omitted if, even together, they add nothing but noise. */
export function poolStrata(strata: readonly Stratum[]): Totals[] {
  const totals = strata.map(({ points }) => addTotals(points));
  const isBusy = totals.map((total) => hasTraffic(total, BASELINE_COUNT_ERRORS));
  const sparseTotals = addTotals(totals.filter((_, i) => !isBusy[i]));
  const includesSparse = !isBusy.includes(true) || hasTraffic(sparseTotals, 2);
  const pooled = includesSparse ? strata : strata.filter((_, i) => isBusy[i]);
  return pooled[0].points.map((_, position) => addTotals(pooled.map(({ points }) => points[position])));
}

/** Estimates the mean of the rounds from position `from` until before `to`, unless they have too little traffic. */
function estimateMean(table: Table, points: Points, from: number, to: number): Estimate | undefined {
  const totals = addTotals(points, from, to);
  const minErrors = MIN_COUNT_ERRORS[table.measure];
  if (!hasTraffic(totals, minErrors)) return undefined;
  const { sum, count, hiddenSum = 0 } = totals;
  // A count that barely passes has usually been inflated by noise, for which a wider interval compensates.
  const z = hasTraffic(totals, minErrors + 1) ? INTERVAL_ERRORS : (minErrors + INTERVAL_ERRORS) / 2;
  const interval = computeFiellerInterval(totals, estimateRequestVariance(table.measure, totals), z);
  // Clamp the middle first, so that an estimate outside the range does not appear to be exact.
  const middle = clamp(interval.middle, 0, 1);
  const toReportedUnit = (fraction: number): number => table.offset + table.scale * clamp(fraction, 0, 1);
  return {
    value: toReportedUnit(sum / count),
    low: toReportedUnit(middle - interval.margin),
    high: toReportedUnit(middle + interval.margin + hiddenSum / count),
    from: formatRound(table.rounds[from]),
    to: formatRound(table.rounds[to - 1]),
    rounds: to - from,
    ...(isLowerBound(totals.clipped) && { is_lower_bound: true }),
  };
}

function estimateRequestVariance(measure: Measure, { sum, count }: Totals): number {
  if (measure === 'latency') return getRequestVariance('latency', sum / count);
  // Smoothing gives a rate of 0 or 1 a margin. A rate's variance also covers comparisons, however many are decisive.
  return getRequestVariance('success', (sum + 2) / (count + 4));
}

/**
 * Returns Fieller's interval for the ratio of a sum S and a count N, which remains valid if the count is noisy. It
 * contains every mean x with (S - x N)² ≤ z² Var[S - x N]. That is the quadratic inequality a x² - 2 b x + c ≤ 0, whose
 * roots are (b ± sqrt(b² - a c)) / a.
 */
function computeFiellerInterval(
  totals: Totals,
  requestVariance: number,
  z: number,
): { middle: number; margin: number } {
  const { sum, count, countVariance, covariance } = totals;
  const sumVariance = totals.sumVariance + count * requestVariance;
  const a = count ** 2 - z ** 2 * countVariance;
  const b = sum * count - z ** 2 * covariance;
  const c = sum ** 2 - z ** 2 * sumVariance;
  return { middle: b / a, margin: Math.sqrt(Math.max(0, b * b - a * c)) / a };
}

/**
 * Returns the current mean and the trend, or undefined if even all rounds together have too little traffic.
 * @param changedRound the round in which a regression last started or ended. The current mean avoids earlier rounds.
 */
export function estimateSeries(
  table: Table,
  points: Points,
  changedRound: number,
): Pick<Series, 'current' | 'trend'> | undefined {
  const current = estimateCurrent(table, points, changedRound);
  return current && { current, trend: estimateTrend(table, points, current.rounds) };
}

/** Uses the shortest window that meets the target margin, or else the longest window that has enough traffic. */
function estimateCurrent(table: Table, points: Points, changedRound: number): Estimate | undefined {
  const { length } = points;
  const estimateWindows = (maxRounds: number): Estimate[] =>
    [...WINDOWS, LOOKBACK_ROUNDS].flatMap(
      (window) => estimateMean(table, points, length - Math.min(window, maxRounds), length) ?? [],
    );
  const roundsSinceChange = table.rounds.filter(({ round }) => round >= changedRound).length;
  const sinceChange = estimateWindows(roundsSinceChange);
  const candidates = sinceChange.length > 0 ? sinceChange : estimateWindows(length);
  const longest = candidates.at(-1);
  if (!longest) return undefined;
  // A target relative to each window's own latency would favour the windows that noise has raised.
  const targetMargin = TARGET_MARGINS[table.measure] * (table.measure === 'latency' ? longest.value : 1);
  return candidates.find(({ value, low, high }) => Math.max(high - value, value - low) <= targetMargin) ?? longest;
}

/** Divides the rounds into equal periods, starting from the latest round, and estimates the mean of each period. */
function estimateTrend(table: Table, points: Points, currentRounds: number): Estimate[] {
  const { length } = points;
  const { count, countVariance } = addTotals(points);
  // On average, k of these rounds have a count of sqrt(k / length) × count / sqrt(countVariance) standard errors.
  const countErrors = MIN_COUNT_ERRORS[table.measure] + 2;
  const roundsForCount = Math.ceil((length * countVariance * countErrors ** 2) / Math.max(1, count) ** 2);
  const preferredRounds = Math.min(currentRounds, Math.floor(length / MIN_PERIODS));
  const period = Math.max(1, roundsForCount, preferredRounds);
  const trend: Estimate[] = [];
  for (let to = length; to > 0; to -= period) {
    const estimate = estimateMean(table, points, Math.max(0, to - period), to);
    if (estimate) trend.unshift(estimate);
  }
  return trend;
}
