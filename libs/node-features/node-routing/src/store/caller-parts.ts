/** Splits the statistics of one model–task pair and time bucket by caller, in a bounded number of parts. */
import { addStatistics, noOwnStatistics, type OwnStatistics } from '@secagg/priors';
import { type Summary } from '@secagg/priors/internal/evidence';

/** Statistics by the keyed hash of a caller, by group, or under `ANONYMOUS` or `UNATTRIBUTED`. */
export type CallerParts = Map<string, OwnStatistics>;

/** The part for reports that name no caller. */
export const ANONYMOUS = '';
/** The part for statistics that were stored by a release that did not record callers. */
export const UNATTRIBUTED = '?';

/** The first callers of a bucket have a part each. Later callers share the parts of a fixed number of groups. */
const MAX_SINGLE_PARTS = 16;
const GROUPS = 16;
const GROUP_PREFIX = '#';

export const isGroup = (part: string): boolean => part.startsWith(GROUP_PREFIX);
export const isAttributed = (part: string): boolean => part !== ANONYMOUS && part !== UNATTRIBUTED;

export const sumParts = (parts: CallerParts): OwnStatistics =>
  [...parts.values()].reduce((total, part) => addStatistics(total, part), noOwnStatistics);

function findPart(parts: CallerParts, caller: string): string {
  const isSingle = parts.has(caller) || !isAttributed(caller) || isGroup(caller) || parts.size < MAX_SINGLE_PARTS;
  return isSingle ? caller : `${GROUP_PREFIX}${caller.charCodeAt(0) % GROUPS}`;
}

/** Adds to a caller's part. Parts are never removed, so a late score reaches the same part as its request. */
export function addToPart(parts: CallerParts, caller: string, change: OwnStatistics): void {
  const part = findPart(parts, caller);
  parts.set(part, clampStatistics(addStatistics(parts.get(part) ?? noOwnStatistics, change)));
}

/**
 * Removes failures. If their callers are unknown, the parts with the fewest failures come first, so that a caller whose
 * requests always fail cannot absorb the removal and leave an outage in the statistics of the others.
 * @param change has a negative count and no successes
 */
export function removeFailures(parts: CallerParts, change: OwnStatistics, caller?: string): void {
  const countFailures = ({ count, successes }: OwnStatistics): number => count - successes;
  let remaining = -change.count;
  const affected = [...parts].filter(([part]) => caller === undefined || part === findPart(parts, caller));
  for (const [part, statistics] of affected.sort(([, a], [, b]) => countFailures(a) - countFailures(b))) {
    const removed = Math.min(remaining, countFailures(statistics));
    const share = addStatistics(noOwnStatistics, change, removed / -change.count);
    // Set the counts directly, because the scaled ones have rounding errors.
    const timed = removed * (change.latency.count / change.count);
    addToPart(parts, part, { ...share, count: -removed, latency: { ...share.latency, count: -timed } });
    remaining -= removed;
  }
}

/**
 * Prevents a negative number of failures and negative latencies. A failure can be subtracted twice: once with its
 * outage, and again if a later report reveals that it was a duplicate.
 */
function clampStatistics(statistics: OwnStatistics): OwnStatistics {
  const { count, successes, latency } = statistics;
  const excess = Math.max(0, successes - count);
  return {
    ...statistics,
    count: count + excess,
    latency: {
      count: Math.max(0, latency.count + excess),
      sum: Math.max(0, latency.sum),
      squares: Math.max(0, latency.squares),
    },
    success_latency: clampSuccessLatency(statistics.success_latency),
  };
}

/** A withdrawn request may have been added by a release that did not record the latency of successes. */
function clampSuccessLatency(latency: Summary | undefined): Summary | undefined {
  if (!latency || latency.count <= 0) return undefined;
  return { count: latency.count, sum: Math.max(0, latency.sum), squares: Math.max(0, latency.squares) };
}
