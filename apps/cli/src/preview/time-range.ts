/** Finds the time that a log covers, which a few calls with a wrong date must not change. */
import { clamp } from '@secagg/schema/internal/clamp';
import { DAY_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type CallTable } from './call-table';

/** At most this share of the calls at either end, or a single call, can be stray. */
const MAX_STRAY_SHARE = 0.05;
/** Stray calls lie beyond a pause of this share of the other calls' span, or of a day. */
const PAUSE_SHARE = 0.1;
/** Calls that arrive at random hardly ever pause for this many mean intervals. */
const MIN_PAUSE_INTERVALS = 20;

export interface TimeRange {
  readonly firstMs: number;
  readonly lastMs: number;
  /** The number of calls outside the range, and the time of one of them. */
  readonly stray?: { readonly calls: number; readonly timeMs: number };
}

/** The calls of one minute. */
interface Minute {
  firstMs: number;
  lastMs: number;
  calls: number;
}

type Times = Pick<CallTable, 'length' | 'getTime'>;

/** Returns undefined if no call has a time. */
export function findTimeRange(calls: Times): TimeRange | undefined {
  const minutes = listMinutes(calls);
  const count = countCalls(minutes);
  if (count === 0) return undefined;
  const margin = count > MIN_PAUSE_INTERVALS ? Math.ceil(MAX_STRAY_SHARE * count) : 0;
  const findMinute = (rank: number): number => {
    let seen = 0;
    return minutes.findIndex((minute) => (seen += minute.calls) > rank);
  };
  let [first, last] = [findMinute(margin), findMinute(count - 1 - margin)];
  const spanMs = minutes[last].lastMs - minutes[first].firstMs;
  const pauseMs = Math.max(clamp(PAUSE_SHARE * spanMs, MINUTE_MS, DAY_MS), (MIN_PAUSE_INTERVALS * spanMs) / count);
  const joinsNext = (index: number): boolean => minutes[index + 1].firstMs - minutes[index].lastMs <= pauseMs;
  while (first > 0 && joinsNext(first - 1)) first--;
  while (last < minutes.length - 1 && joinsNext(last)) last++;

  const range = { firstMs: minutes[first].firstMs, lastMs: minutes[last].lastMs };
  const stray = [...minutes.slice(0, first), ...minutes.slice(last + 1)];
  return stray.length === 0 ? range : { ...range, stray: { calls: countCalls(stray), timeMs: stray.at(-1)!.lastMs } };
}

const countCalls = (minutes: readonly Minute[]): number => minutes.reduce((sum, { calls }) => sum + calls, 0);

/** Returns the minutes that have calls, in their order. */
function listMinutes(calls: Times): Minute[] {
  const minutes = new Map<number, Minute>();
  for (let row = 0; row < calls.length; row++) {
    const timeMs = calls.getTime(row);
    if (Number.isNaN(timeMs)) continue;
    const number = Math.floor(timeMs / MINUTE_MS) | 0;
    let minute = minutes.get(number);
    if (!minute) minutes.set(number, (minute = { firstMs: timeMs, lastMs: timeMs, calls: 0 }));
    minute.firstMs = Math.min(minute.firstMs, timeMs);
    minute.lastMs = Math.max(minute.lastMs, timeMs);
    minute.calls++;
  }
  return [...minutes.values()].sort((a, b) => a.firstMs - b.firstMs);
}
