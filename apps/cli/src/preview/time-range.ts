/** Finds the time that a log covers, which a few calls with a wrong date must not change. */
import { clamp, DAY_MS, MINUTE_MS } from '@secagg/schema/internal';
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

/** Returns undefined if no call has a time. */
export function findTimeRange(calls: Pick<CallTable, 'length' | 'getTime'>): TimeRange | undefined {
  const all = new Float64Array(calls.length);
  let count = 0;
  for (let row = 0; row < calls.length; row++) if (!Number.isNaN(calls.getTime(row))) all[count++] = calls.getTime(row);
  if (count === 0) return undefined;
  const times = all.subarray(0, count).sort();

  const margin = count > MIN_PAUSE_INTERVALS ? Math.ceil(MAX_STRAY_SHARE * count) : 0;
  let [first, last] = [margin, count - 1 - margin];
  const spanMs = times[last] - times[first];
  const pauseMs = Math.max(clamp(PAUSE_SHARE * spanMs, MINUTE_MS, DAY_MS), (MIN_PAUSE_INTERVALS * spanMs) / count);
  while (first > 0 && times[first] - times[first - 1] <= pauseMs) first--;
  while (last < count - 1 && times[last + 1] - times[last] <= pauseMs) last++;

  const range = { firstMs: times[first], lastMs: times[last] };
  const strayCalls = count - (last + 1 - first);
  if (strayCalls === 0) return range;
  return { ...range, stray: { calls: strayCalls, timeMs: times[last < count - 1 ? count - 1 : 0] } };
}
