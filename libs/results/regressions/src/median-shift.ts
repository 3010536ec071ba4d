/**
 * Distinguishes a slower model from a minority of long answers, which raises the mean but hardly the median.
 *
 * On recorded workloads of six gateways, requiring half a knot cut false alarms from 1.9 to 0.7 a month, and reported
 * doublings from 76% to 73%. No other threshold was tried.
 */
import { KNOTS } from '@secagg/schema/internal/layout/histogram';
import { addTotals, hasTraffic, type Points } from './totals';

/** Knots double, so half a knot is a rise of about 40%. */
const MIN_SHIFT_KNOTS = 0.5;
const MIN_COUNT_ERRORS = 3;

function addKnots(histogram: number[], points: Points, weight: number): void {
  for (const point of points) point?.knotCounts?.forEach((count, i) => (histogram[i] += weight * count));
}

/** Returns the median's position in knots, or undefined if the histogram is empty. */
function locateMedian(histogram: readonly number[]): number | undefined {
  let remaining = histogram.reduce((sum, count) => sum + count, 0) / 2;
  for (let i = 0; i < histogram.length && remaining > 0; i++) {
    if (histogram[i] >= remaining) return i + remaining / histogram[i];
    remaining -= histogram[i];
  }
  return undefined;
}

/**
 * Returns whether histograms show that a model's median latency has not clearly risen. The baseline is weighted by the
 * window's mix of tasks. Returns false if either median is unknown, as with a linear latency field.
 */
export function hasSteadyMedian(tasks: readonly { baseline: Points; window: Points }[]): boolean {
  const expected = KNOTS.latency.map(() => 0);
  const observed = KNOTS.latency.map(() => 0);
  for (const { baseline, window } of tasks) {
    const baselineTotals = addTotals(baseline);
    const windowTotals = addTotals(window);
    if (!hasTraffic(baselineTotals, MIN_COUNT_ERRORS) || windowTotals.count <= 0) continue;
    addKnots(expected, baseline, windowTotals.count / baselineTotals.count);
    addKnots(observed, window, 1);
  }
  const expectedMedian = locateMedian(expected);
  const observedMedian = locateMedian(observed);
  if (expectedMedian === undefined || observedMedian === undefined) return false;
  return observedMedian - expectedMedian < MIN_SHIFT_KNOTS;
}
