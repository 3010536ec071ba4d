/**
 * Converts one pair's latency histograms into a time series (docs/reference/measures.md, "Histograms").
 *
 * A histogram counts the requests at fixed latencies, called knots. Only the knots that stand out from the noise enter
 * the mean. Every round is read at the same knots, because a change in the selection would look like a change in
 * latency.
 */
import { KNOTS, selectKnots, sumKnots } from '@secagg/schema/internal/layout/histogram';
import { type KnotColumn } from './summary';
import { type Points, type Totals } from './totals';
import { WINDOWS } from './windows';

/** The latency of each knot, as a fraction of the highest. */
const FRACTIONS = KNOTS.latency.map((knot) => knot / Math.max(...KNOTS.latency));

/** A high knot that noise selects can cause a false alarm, so a peak needs six standard errors instead of five. */
const SELECTION_MARGIN = 1.2;

/** A round's histograms, and the pair's index in that round's catalogue, or -1. */
interface KnotRound {
  readonly column: KnotColumn;
  readonly index: number;
}

const readCounts = ({ column, index }: KnotRound): readonly number[] | null =>
  index < 0 ? null : column.knotCounts[index];

/** @param rounds Sorted from oldest to latest. */
export function readKnotPoints(rounds: readonly KnotRound[]): Points {
  const { selected, countVariance } = selectCommonKnots(rounds);
  const points = rounds.map((round) => {
    const counts = readCounts(round);
    if (!counts) return undefined;
    const point: Totals = sumKnots(FRACTIONS, counts, round.column.countVariance, selected);
    point.knotCounts = counts.map((count, i) => (selected[i] ? count : 0));
    return point;
  });
  // The next knot is twice as high, and typically hides one standard error of requests over all rounds.
  const nextKnot = 2 * (FRACTIONS[selected.lastIndexOf(true)] ?? 0);
  return distributeHiddenSum(points, nextKnot * SELECTION_MARGIN * Math.sqrt(countVariance));
}

/**
 * Selects each knot that stands out in any tested window, or in all rounds together.
 * @returns The selection, and the noise variance of one knot's count over all rounds.
 */
function selectCommonKnots(rounds: readonly KnotRound[]): { selected: boolean[]; countVariance: number } {
  const selected = FRACTIONS.map(() => false);
  const windowCounts = FRACTIONS.map(() => 0);
  let countVariance = 0;
  for (let length = 1; length <= rounds.length; length++) {
    const round = rounds[rounds.length - length];
    const counts = readCounts(round);
    if (counts) {
      for (let i = 0; i < windowCounts.length; i++) windowCounts[i] += counts[i];
      countVariance += round.column.countVariance;
    }
    if (WINDOWS.includes(length) || length === rounds.length) {
      const selectedInWindow = selectKnots(windowCounts, SELECTION_MARGIN * Math.sqrt(countVariance));
      for (let i = 0; i < selected.length; i++) selected[i] ||= selectedInWindow[i];
    }
  }
  return { selected, countVariance };
}

/** Divides the hidden sum among the rounds in proportion to their traffic, because an empty round hides no requests. */
function distributeHiddenSum(points: Points, hiddenSum: number): Points {
  const getRequests = (point: Totals | undefined): number => Math.max(0, point?.count ?? 0);
  const requests = points.reduce((sum, point) => sum + getRequests(point), 0);
  const hiddenPerRequest = requests > 0 ? hiddenSum / requests : 0;
  return points.map((point) => point && { hiddenSum: hiddenPerRequest * getRequests(point), ...point });
}
