/** Formats durations for messages, logs and pages, in English regardless of the machine's locale. */
import { DAY_MS, HOUR_MS, MINUTE_MS } from './time-units';

/**
 * - `exact` never rounds. Use it for periods, limits and settings.
 * - `nearest` rounds to two significant digits, or to a whole number if that is more precise. Use it for estimates.
 * - `up` is like `nearest`, but rounds up. Use it to suggest a value that must be long enough.
 * - `elapsed` is like `nearest`, but rounds down and counts only whole seconds or minutes. Use it for ages. A negative
 *   age, which results from clocks that differ, is shown as zero.
 */
type Rounding = 'exact' | 'nearest' | 'up' | 'elapsed';

const ROUNDING_MODES = { exact: 'halfExpand', nearest: 'halfExpand', up: 'ceil', elapsed: 'floor' } as const;

const MILLISECOND = { unit: 'millisecond', unitMs: 1, fromMs: 1 };
const SECOND = { unit: 'second', unitMs: 1000, fromMs: 1000 };
const UNITS = [
  { unit: 'day', unitMs: DAY_MS, fromMs: 2 * DAY_MS },
  { unit: 'hour', unitMs: HOUR_MS, fromMs: HOUR_MS },
  { unit: 'minute', unitMs: MINUTE_MS, fromMs: MINUTE_MS },
  SECOND,
  MILLISECOND,
];

/**
 * Formats a duration in one unit, such as `850 ms`, `1.5 hours` or `30 days`. An exact duration uses the largest unit
 * in which it needs at most one decimal, so 100 minutes stay `100 minutes`.
 */
export function formatDuration(ms: number, rounding: Rounding = 'exact'): string {
  const stepMs = ms < MINUTE_MS ? 1000 : MINUTE_MS;
  const wholeMs = rounding === 'elapsed' ? Math.max(0, ms - (ms % stepMs)) : Math.round(ms);
  const isExactIn = (unitMs: number): boolean => (10 * wholeMs) % unitMs === 0;
  const { unit, unitMs } =
    UNITS.find(({ unitMs, fromMs }) => wholeMs >= fromMs && (rounding !== 'exact' || isExactIn(unitMs))) ?? SECOND;
  const value = wholeMs / unitMs;
  return value.toLocaleString('en', {
    style: 'unit',
    unit,
    unitDisplay: unit === MILLISECOND.unit ? 'short' : 'long',
    maximumFractionDigits: rounding === 'exact' || value < 10 ? 1 : 0,
    roundingMode: ROUNDING_MODES[rounding],
  });
}
