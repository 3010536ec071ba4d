/**
 * Lengthens the period of a cluster whose pairs would otherwise stay below the minimum of routers per pair, and names
 * the remedy if that is not enough (docs/design/adr/0172-the-schedule-of-a-quiet-fleet.md). It reads only the counts
 * that rounds have published, and whether a round that opened nothing had any requests.
 */
import { type Condition } from '@secagg/conditions/condition';
import { DAY_MS } from '@secagg/dp-noise/internal/ledger/state';
import {
  isAsLong,
  type PairTraffic,
  type Traffic,
  wouldOpen,
} from '@secagg/protocol/internal/core/coordinator/pair-traffic';
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { type PutOffReason } from '@secagg/schema';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { MAX_CARRY_MS } from '@secagg/schema/internal/layout/spans';
import { type ClusterPlan, type Trigger, type TriggeredCluster } from '../cluster-config';
import { pairsClosed, periodCutShort } from '../conditions/schedule-conditions';
import { findCluster } from '../fleet/routers';

type Interval = Extract<Trigger, { kind: 'interval' }>;

/** A node deletes its data after a week by default, and a round may be late. */
const MAX_PERIOD_MS = 6 * DAY_MS;
/** Allows for noise and for changes of the traffic, if a longer period is available. */
const MARGIN = 1.2;

/** The last round's traffic, and the period lengths that the schedule can choose in response. */
interface PeriodChoices {
  readonly traffic: Traffic;
  readonly hasPeriods: boolean;
  /** The lengths among which the schedule may choose. */
  readonly shortestMs: number;
  readonly longestMs: number;
  /** Whether the last round opened no pair, other than with carried totals. */
  readonly isAllClosed: boolean;
  /** Whether rounds stay empty because the nodes accept only the end of the longest period. */
  readonly isCutShort: boolean;
}

interface QuietPeriod {
  readonly lengthMs: number;
  readonly reason: PutOffReason;
  readonly detail: string;
}

/** Returns undefined unless the last round was published with a minimum. */
function findPeriodChoices(state: CoordinatorState, plan: ClusterPlan, trigger: Interval): PeriodChoices | undefined {
  const { traffic, why, fruitless } = pastRounds(state, plan.cluster);
  const policy = findCluster(state.view, plan.cluster);
  const wasPublished = why === undefined || why === 'all_withheld';
  if (!traffic || !policy?.layout?.pairs?.minimum || !wasPublished) return undefined;
  const shortestMs = Math.max(trigger.everyMs, policy.periods?.min_ms ?? 0);
  // The detection of regressions needs regular rounds.
  const intervals = plan.watch ? 1 : 1 + trigger.maxSkippedIntervals;
  const longestMs = Math.max(shortestMs, Math.min(intervals * shortestMs, MAX_PERIOD_MS));
  // The schedule waited for the longest period, but the round covered only part of that time.
  const { lengthMs, gapMs } = traffic;
  const missedStart = isAsLong(gapMs + lengthMs, longestMs) && !isAsLong(lengthMs, longestMs);
  return {
    traffic,
    hasPeriods: policy.periods !== undefined,
    shortestMs,
    longestMs,
    isAllClosed: !traffic.pairs.some(({ isOpen }) => isOpen),
    isCutShort: !plan.watch && fruitless > 1 && missedStart,
  };
}

const countRequests = (pairs: readonly PairTraffic[]): number => pairs.reduce((sum, pair) => sum + pair.requests, 0);

export const hasRequests = ({ pairs, hasHiddenRequests }: Traffic): boolean =>
  hasHiddenRequests ?? countRequests(pairs) > 0;

/** Counts the last round's requests in the pairs that a period of this length would open. */
const countOpenedRequests = (traffic: Traffic, lengthMs: number, margin?: number): number =>
  countRequests(traffic.pairs.filter((pair) => wouldOpen(traffic, pair, lengthMs, margin)));

/** Doubles `fromMs` until it reaches `toMs`, and returns both with the lengths between them. */
const listDoublings = (fromMs: number, toMs: number): number[] =>
  fromMs < toMs ? [fromMs, ...listDoublings(2 * fromMs, toMs)] : [toMs];

/** Returns the first doubling of `fromMs` that is longer than `lengthMs`, or else `toMs`. */
const findLongerPeriod = (lengthMs: number, fromMs: number, toMs: number): number =>
  listDoublings(fromMs, toMs).find((ms) => !isAsLong(lengthMs, ms)) ?? toMs;

/** Returns the shortest period that opens at least half of what the longest period would open. */
function choosePeriod(choices: PeriodChoices): number {
  const { traffic, shortestMs, longestMs } = choices;
  // Hidden counts predict nothing, so try twice the time that has just failed.
  if (traffic.hasHiddenRequests) return findLongerPeriod(traffic.gapMs + traffic.lengthMs, shortestMs, longestMs);
  const maxOpened = countOpenedRequests(traffic, longestMs);
  const isEnough = (lengthMs: number): boolean =>
    maxOpened > 0 && 2 * countOpenedRequests(traffic, lengthMs, MARGIN) >= maxOpened;
  return listDoublings(shortestMs, longestMs).find(isEnough) ?? longestMs;
}

/** Returns a longer period than the interval if a shorter period would leave most requests in closed pairs. */
export function findQuietPeriod(
  state: CoordinatorState,
  plan: ClusterPlan,
  trigger: Interval,
): QuietPeriod | undefined {
  const choices = findPeriodChoices(state, plan, trigger);
  if (!choices || !hasRequests(choices.traffic)) return undefined;
  const { traffic, hasPeriods, shortestMs, longestMs, isAllClosed, isCutShort } = choices;
  // A fleet's first period is shorter than its interval, and its gateways may have connected only near the end. Such a
  // period is no reason to wait for several days.
  if (hasPeriods && !isAsLong(traffic.gapMs + traffic.lengthMs, shortestMs))
    return isAllClosed ? waitForTraffic(shortestMs) : undefined;
  const lengthMs = choosePeriod(choices);
  if (lengthMs === shortestMs) return undefined;
  if (isCutShort) return { lengthMs, reason: 'all_withheld', detail: describeGap(traffic) };
  // A round that has opened only carried pairs has a result, although its own period counts as closed.
  const hasResult = pastRounds(state, plan.cluster).why === undefined;
  if (isAllClosed && !hasResult && isAsLong(traffic.lengthMs, longestMs))
    return { lengthMs, reason: 'all_withheld', detail: 'even the longest period left every model–task pair encrypted' };
  return waitForTraffic(lengthMs);
}

const waitForTraffic = (lengthMs: number): QuietPeriod => ({
  lengthMs,
  reason: 'low_traffic',
  detail: `a period shorter than ${formatDuration(lengthMs, 'nearest')} would collect too few requests to decrypt most of them`,
});

/**
 * Returns the period after a round without requests, which is never shorter than that round's period. Returns undefined
 * if the cluster has no minimum, or has never had a result.
 */
export function findPeriodAfterSilence(
  state: CoordinatorState,
  plan: ClusterPlan,
  trigger: Interval,
): number | undefined {
  const choices = findPeriodChoices(state, plan, trigger);
  if (!choices || pastRounds(state, plan.cluster).awaitsFirstResult) return undefined;
  const { traffic, shortestMs, longestMs } = choices;
  return findLongerPeriod(traffic.lengthMs, 2 * shortestMs, longestMs);
}

const describeGap = ({ lengthMs, gapMs }: Traffic): string =>
  `the nodes supplied only the last ${formatDuration(lengthMs, 'nearest')} of ${formatDuration(gapMs + lengthMs, 'nearest')}, ` +
  'which left every model–task pair encrypted';

/** Reports that most requests are in pairs that even the schedule's longest period leaves closed. */
export function checkClosedPairs(state: CoordinatorState, { plan, trigger }: TriggeredCluster): Condition[] {
  const choices = trigger.kind === 'interval' ? findPeriodChoices(state, plan, trigger) : undefined;
  if (!choices) return [];
  const { traffic, longestMs, hasPeriods, isAllClosed, isCutShort } = choices;
  if (isCutShort && hasRequests(traffic)) return [periodCutShort({ gap: describeGap(traffic), longestMs })];
  const canOpenHalf = 2 * countOpenedRequests(traffic, longestMs) >= countRequests(traffic.pairs);
  if (canOpenHalf && !traffic.hasHiddenRequests) return [];
  // The schedule tries its longest period next, and one quiet night proves nothing.
  if (isAllClosed && !isAsLong(traffic.lengthMs, longestMs)) return [];
  const neededMs = plan.watch ? undefined : findOpeningPeriod(choices);
  const { spans, fruitless, awaitsFirstResult } = pastRounds(state, plan.cluster);
  const carries = spans !== undefined;
  // Rounds that open nothing are expected between the second attempts.
  const hasSpanResults = carries && !awaitsFirstResult && fruitless * longestMs <= MAX_CARRY_MS;
  const isUseless = isAllClosed && !plan.watch && !hasSpanResults;
  const { threshold, hasHiddenRequests: isGuess = false } = traffic;
  const { cluster } = plan;
  return [pairsClosed({ cluster, longestMs, threshold, neededMs, isGuess, hasPeriods, carries, isUseless })];
}

/** Returns a period beyond the schedule's longest that would open the pairs of most requests, if there is one. */
function findOpeningPeriod({ traffic, longestMs }: PeriodChoices): number | undefined {
  if (traffic.hasHiddenRequests) return listDoublings(longestMs, MAX_PERIOD_MS).at(1);
  // A pair that failed to grow with the period has too few routers, whatever its count suggests.
  const pairs = traffic.pairs.filter(({ failure }) => !failure || !isAsLong(failure.lengthMs, longestMs));
  return listDoublings(longestMs, MAX_PERIOD_MS).find(
    (lengthMs) =>
      lengthMs > longestMs &&
      2 * countOpenedRequests({ ...traffic, pairs }, lengthMs, MARGIN) >= countRequests(traffic.pairs),
  );
}
