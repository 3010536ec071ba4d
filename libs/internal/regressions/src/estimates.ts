/** Combines tasks and rounds until a mean can be displayed. */
import { clamp, type RegressionReport } from '@secagg/schema/internal';
import { BASELINE_COUNT_ERRORS, LOOKBACK_ROUNDS, type Stratum, WINDOWS } from './score';
import { type Table } from './series';
import { type RoundTime } from './summary';
import { addTotals, getRequestVariance, hasTraffic, INTERVAL_ERRORS, type Totals } from './totals';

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

export const formatRound = ({ round, timeMs }: RoundTime): Estimate['from'] => ({
  round,
  time: new Date(timeMs).toISOString(),
});

/** Adds the strata in each round. Sparse strata are omitted if, even together, they add nothing but noise. */
export function poolStrata(strata: readonly Stratum[]): Totals[] {
  const totals = strata.map(({ points }) => addTotals(points));
  const isBusy = totals.map((total) => hasTraffic(total, BASELINE_COUNT_ERRORS));
  const needsAll = !isBusy.includes(true) || hasTraffic(addTotals(totals.filter((_, i) => !isBusy[i])), 2);
  const pooled = strata.filter((_, i) => needsAll || isBusy[i]);
  return pooled[0].points.map((_, i) => addTotals(pooled.map(({ points }) => points[i])));
}

/** Uses Fieller's interval for a ratio, which remains valid if the count is noisy. */
function estimateMean(table: Table, points: readonly Totals[], from: number, to: number): Estimate | undefined {
  const totals = addTotals(points, from, to);
  const minErrors = MIN_COUNT_ERRORS[table.measure];
  if (!hasTraffic(totals, minErrors)) return undefined;
  const { sum, count, hiddenSum = 0 } = totals;
  const mean = sum / count;
  // Smoothing gives a rate of 0 or 1 a margin. It also covers comparisons, however many of them are decisive.
  const perRequest =
    table.measure === 'latency'
      ? getRequestVariance('latency', mean)
      : getRequestVariance('success', (sum + 2) / (count + 4));
  // A wider interval compensates for that selection.
  const square = (hasTraffic(totals, minErrors + 1) ? INTERVAL_ERRORS : (minErrors + INTERVAL_ERRORS) / 2) ** 2;
  const a = count ** 2 - square * totals.countVariance;
  const b = sum * count - square * totals.covariance;
  const c = sum ** 2 - square * (totals.sumVariance + count * perRequest);
  const margin = Math.sqrt(Math.max(0, b * b - a * c)) / a;
  // Clamp the middle first, so that an estimate outside the range does not appear to be exact.
  const middle = clamp(b / a, 0, 1);
  const [value, low, high] = [mean, middle - margin, middle + margin + hiddenSum / count].map(
    (fraction) => table.offset + table.scale * clamp(fraction, 0, 1),
  );
  const period = { from: formatRound(table.rounds[from]), to: formatRound(table.rounds[to - 1]), rounds: to - from };
  return { value, low, high, ...period };
}

/**
 * Returns the current mean and the trend, or undefined if even all rounds together have too little traffic.
 * @param changedRound the round in which a regression last started or ended. The current mean avoids earlier rounds.
 */
export function estimateSeries(
  table: Table,
  points: readonly Totals[],
  changedRound: number,
): Pick<Series, 'current' | 'trend'> | undefined {
  const { length } = points;
  const estimateWindows = (limit: number): Estimate[] =>
    [...WINDOWS, LOOKBACK_ROUNDS].flatMap(
      (window) => estimateMean(table, points, length - Math.min(window, limit), length) ?? [],
    );
  const sinceChange = estimateWindows(table.rounds.filter(({ round }) => round >= changedRound).length);
  const candidates = sinceChange.length > 0 ? sinceChange : estimateWindows(length);
  // A target relative to each window's own latency would favour the windows that noise has raised.
  const unit = table.measure === 'latency' ? (candidates.at(-1)?.value ?? 0) : 1;
  const isPrecise = ({ value, low, high }: Estimate): boolean =>
    Math.max(high - value, value - low) <= TARGET_MARGINS[table.measure] * unit;
  const current = candidates.find(isPrecise) ?? candidates.at(-1);
  if (!current) return undefined;

  const { count, countVariance } = addTotals(points);
  const countErrors = MIN_COUNT_ERRORS[table.measure] + 2;
  const roundsForCount = Math.ceil((length * countVariance * countErrors ** 2) / Math.max(1, count) ** 2);
  const period = Math.max(1, roundsForCount, Math.min(current.rounds, Math.floor(length / MIN_PERIODS)));
  const trend: Estimate[] = [];
  for (let to = length; to > 0; to -= period) {
    const estimate = estimateMean(table, points, Math.max(0, to - period), to);
    if (estimate) trend.unshift(estimate);
  }
  return { current, trend };
}
