/**
 * Interprets the marks that nodes send with their polls (docs/reference/rounds.md, "Periods").
 *
 * A node's mark is the earliest period start that it accepts, so the node declines a round whose period starts before
 * its mark. The coordinator derives two values from the marks of each node:
 * - The mark from which planning/periods.ts chooses the next period ({@link selectMark}).
 * - Whether the mark advances with the clock, which schedule/advancing-marks.ts reports ({@link extendSeries}).
 */
import { type RoundRange } from '@secagg/schema/internal/messages/round-list';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';

export interface PolledMark {
  /** The earliest start of a period that the node accepts. */
  readonly markMs: number;
  /** The shortest period that the node accepts, on the coordinator's clock. It grows if the node's clock is behind. */
  readonly lengthMs?: number | undefined;
  /** The rounds whose totals the node can carry. */
  readonly retained?: readonly RoundRange[] | undefined;
  /** When the poll arrived. */
  readonly atMs: number;
}

/** @param waitMs the time that the node still needs for a period that starts at its mark, if its poll states one */
export const createPolledMark = (markMs: number, waitMs: number | undefined, atMs: number): PolledMark => ({
  markMs,
  atMs,
  ...(waitMs !== undefined && { lengthMs: atMs + waitMs - markMs }),
});

/** The time after a poll during which its mark cannot be replaced by a later one. */
const MARK_HOLD_MS = MINUTE_MS;

/**
 * Returns the mark to store after a poll. An earlier or equal mark always replaces the stored mark. A later mark can
 * postpone rounds, so it is accepted only if no poll has confirmed the stored mark for `MARK_HOLD_MS`.
 *
 * An attacker can forge an unsigned poll with a late mark. That mark is ignored for as long as the real node's polls
 * confirm the stored mark less than `MARK_HOLD_MS` apart. Repeated forged polls with an early mark do displace the real
 * mark, so the coordinator may choose a period that the node declines. Only signed polls prevent that
 * (router-activity.ts).
 *
 * The length and the retained rounds always come from the latest poll. The length can postpone a round only within the
 * clock tolerance.
 */
export function selectMark(stored: PolledMark | undefined, polled: PolledMark): PolledMark {
  if (!stored) return polled;
  const isLater = polled.markMs > stored.markMs;
  // The difference is negative if the clock was set back.
  const isOnHold = Math.abs(polled.atMs - stored.atMs) < MARK_HOLD_MS;
  return isLater && isOnHold ? { ...stored, lengthMs: polled.lengthMs, retained: polled.retained } : polled;
}

/** The first and the latest of a run of consecutive polls whose marks lag equally far behind the clock. */
export interface MarkSeries {
  readonly first: PolledMark;
  readonly last: PolledMark;
}

/** Allows for the delay of a poll, and for clocks that drift. */
const LAG_TOLERANCE_MS = 30_000;

const getLagMs = ({ atMs, markMs }: PolledMark): number => atMs - markMs;

/**
 * Adds a poll to a series if its mark has the same lag as the series' first mark, and otherwise starts a new series.
 *
 * A mark normally stays the same between jumps, so its lag grows and its series stay short. If a node's retention
 * determines its mark, the lag is constant and equals that retention, so one series continues indefinitely.
 */
export function extendSeries(series: MarkSeries | undefined, polled: PolledMark): MarkSeries {
  if (series && Math.abs(getLagMs(polled) - getLagMs(series.first)) <= LAG_TOLERANCE_MS)
    return { first: series.first, last: polled };
  return { first: polled, last: polled };
}
