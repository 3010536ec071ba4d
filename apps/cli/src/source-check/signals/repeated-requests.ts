/** Searches the counts of a sample for signs that a request is in several signals. These checks are heuristics. */
import { type RequestSignal } from '@secagg/schema';
import { formatNames } from '@secagg/schema/internal/layout/signal-report';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { contradict, type Finding, note } from './finding';
import { groupByPair, listEntries, listSteps } from './series';

/** A sender's counter or totals fall only when it restarts. */
export const MAX_RESTART_SHARE = 0.1;
/** Independent counts rise this often in a row with a probability of 1 in 360,000. */
const CONVINCING_RISES = 8;
/** Above this size, only some sizes of groups are tried. */
const MAX_SMALL_GROUP = 16;
/** Traffic with a daily rhythm does not grow for this long. */
const LONGER_THAN_GROWTH_MS = 20 * HOUR_MS;
const MIN_RISING_ROUNDS = 3;
const MIN_RISING_SHARE = 0.75;
/** A smaller count often repeats by chance. */
const MIN_WINDOW_REQUESTS = 10;
const MIN_FULL_WINDOWS = 4;

const RUNNING_TOTALS_ADVICE =
  'Those would count each request many times, so the router must reset its counts after each signal. If traffic only ' +
  'grew, check a longer sample.';

const countRequests = (signal: RequestSignal): number =>
  listEntries([signal]).reduce((sum, entry) => sum + entry.total_samples, 0);

const findMax = (counts: readonly number[]): number => counts.reduce((max, count) => Math.max(max, count), 0);

/** @param signals in the order of their timestamps */
export function checkRepeatedRequests(signals: readonly RequestSignal[], hasSeveralSenders: boolean): Finding[] {
  const runningTotals =
    checkRunningTotals(signals, hasSeveralSenders) ?? checkInterleavedTotals(signals) ?? checkGrowthByRound(signals);
  const finding = runningTotals ?? checkConstantCounts(signals);
  return finding ? [finding] : [];
}

function checkRunningTotals(signals: readonly RequestSignal[], hasSeveralSenders: boolean): Finding | undefined {
  const hasMore = (a: RequestSignal, b: RequestSignal): boolean =>
    Object.entries(a.reward_signals).some(
      ([key, entry]) => entry.total_samples > (b.reward_signals[key]?.total_samples ?? 0),
    );
  // A single sender's counter shows its restarts, which also reset its totals.
  const steps = listSteps(signals).filter(
    ([earlier, later]) => hasSeveralSenders || later.aggregation_round >= earlier.aggregation_round,
  );
  const falls = steps.filter(([earlier, later]) => hasMore(earlier, later)).length;
  const rises = steps.filter(([earlier, later]) => !hasMore(earlier, later) && hasMore(later, earlier)).length;
  if (rises < 2 || falls > MAX_RESTART_SHARE * rises) return undefined;
  const detail = `The counts rise ${rises} times and fall ${falls} times, which suggests running totals. ${RUNNING_TOTALS_ADVICE}`;
  return (rises >= CONVINCING_RISES ? contradict : note)('running_totals', detail);
}

/**
 * Signals do not name their worker. However, if a group of consecutive signals includes every worker, its highest count
 * is the running total of the busiest worker. The number of workers is unknown, so this function tries several sizes.
 */
function checkInterleavedTotals(signals: readonly RequestSignal[]): Finding | undefined {
  const counts = signals.map(countRequests);
  const spanMs = Date.parse(signals[signals.length - 1].timestamp) - Date.parse(signals[0].timestamp);
  for (let size = 2; size * CONVINCING_RISES < counts.length; size += Math.ceil(size / MAX_SMALL_GROUP)) {
    const highestCounts = Array.from({ length: Math.floor(counts.length / size) }, (_, group) =>
      findMax(counts.slice(group * size, (group + 1) * size)),
    );
    const steps = listSteps(highestCounts);
    const rises = steps.filter(([earlier, later]) => later > earlier).length;
    const falls = steps.filter(([earlier, later]) => later < earlier).length;
    if (rises < CONVINCING_RISES || falls > MAX_RESTART_SHARE * rises) continue;
    const detail =
      `In groups of ${size} signals, the highest count rises ${rises} times and falls ${falls} times, which suggests ` +
      `the running totals of several workers. ${RUNNING_TOTALS_ADVICE}`;
    // Groups smooth the counts, so a morning's growing traffic also rises steadily.
    return (spanMs >= LONGER_THAN_GROWTH_MS ? contradict : note)('running_totals', detail);
  }
  return undefined;
}

/** Finds the totals of workers that restart often or send rarely, because their counts still follow their counters. */
function checkGrowthByRound(signals: readonly RequestSignal[]): Finding | undefined {
  const rounds = new Map<number, { senders: number; requests: number }>();
  for (const signal of signals) {
    const { senders = 0, requests = 0 } = rounds.get(signal.aggregation_round) ?? {};
    rounds.set(signal.aggregation_round, { senders: senders + 1, requests: requests + countRequests(signal) });
  }
  const meanCounts = [...rounds]
    .filter(([, { senders }]) => senders > 1)
    .sort(([a], [b]) => a - b)
    .map(([, { senders, requests }]) => requests / senders);
  const steps = listSteps(meanCounts);
  const rises = steps.filter(([earlier, later]) => later > earlier).length;
  if (rises < MIN_RISING_ROUNDS || rises < MIN_RISING_SHARE * steps.length || findMax(meanCounts) < 2 * meanCounts[0])
    return undefined;
  return note(
    'running_totals',
    `The counts grow with aggregation_round, which suggests running totals. ${RUNNING_TOTALS_ADVICE}`,
  );
}

/** A window of the latest requests has a constant count once it is full. */
function staysAtMaximum(counts: readonly number[]): boolean {
  const max = findMax(counts);
  const fullWindows = counts.filter((count) => count === max).length;
  return max >= MIN_WINDOW_REQUESTS && fullWindows >= MIN_FULL_WINDOWS && fullWindows > counts.length / 2;
}

function checkConstantCounts(signals: readonly RequestSignal[]): Finding | undefined {
  const keys = [...groupByPair(signals)]
    .filter(([, entries]) => staysAtMaximum(entries.map((entry) => entry.total_samples)))
    .map(([key]) => key);
  if (keys.length === 0 && !staysAtMaximum(signals.map(countRequests))) return undefined;
  return note(
    'constant_counts',
    `The number of requests is constant for ${keys.length > 0 ? formatNames(keys) : 'all pairs together'}, which ` +
      'suggests a sliding window of the latest requests. A request would then be in several signals, and epsilon would ' +
      'not hold. Check that the router resets its counts after each signal.',
  );
}
