/** Converts one pair's latency histograms into a time series. */
import { KNOTS, selectKnots, sumKnots } from '@secagg/schema/internal';
import { WINDOWS } from './score';
import { type KnotColumn } from './summary';
import { type Totals } from './totals';

const FRACTIONS = KNOTS.latency.map((knot) => knot / Math.max(...KNOTS.latency));

/** A high knot that noise selects can cause a false alarm, so a peak needs six standard errors instead of five. */
const SELECTION_MARGIN = 1.2;

/**
 * Reads every round at the same knots, because a change in the selection would look like a change in latency. A knot
 * counts if it is selected in any tested window, or in all rounds together.
 * @param rounds oldest first, each with the pair's position in its catalogue, or -1
 */
export function readKnotPoints(rounds: readonly { column: KnotColumn; index: number }[]): (Totals | undefined)[] {
  const pooled = FRACTIONS.map(() => 0);
  const selected = FRACTIONS.map(() => false);
  let variance = 0;
  for (let window = 1; window <= rounds.length; window++) {
    const { column, index } = rounds[rounds.length - window];
    const counts = index < 0 ? null : column.knotCounts[index];
    if (counts) {
      for (let i = 0; i < pooled.length; i++) pooled[i] += counts[i];
      variance += column.countVariance;
    }
    if (WINDOWS.includes(window) || window === rounds.length)
      selectKnots(pooled, SELECTION_MARGIN * Math.sqrt(variance)).forEach(
        (isSelected, i) => (selected[i] ||= isSelected),
      );
  }
  // The next knot is twice as high, and typically hides one standard error of requests over all rounds.
  const nextKnot = 2 * (FRACTIONS[selected.lastIndexOf(true)] ?? 0);
  const hiddenSum = nextKnot * SELECTION_MARGIN * Math.sqrt(variance);
  const points = rounds.map(({ column, index }) => {
    const counts = index < 0 ? null : column.knotCounts[index];
    if (!counts) return undefined;
    const point: Totals = sumKnots(FRACTIONS, counts, column.countVariance, selected);
    point.knotCounts = counts.map((count, i) => (selected[i] ? count : 0));
    return point;
  });
  // Each round's share of the hidden requests follows its traffic, because an empty round hides none.
  const getRequests = (point: Totals | undefined): number => Math.max(0, point?.count ?? 0);
  const requests = points.reduce((sum, point) => sum + getRequests(point), 0);
  const hiddenPerRequest = requests > 0 ? hiddenSum / requests : 0;
  return points.map((point) => point && { hiddenSum: hiddenPerRequest * getRequests(point), ...point });
}
