/**
 * Lengthens the period of a cluster whose pairs would otherwise stay below the minimum of routers per pair, and names
 * the remedy if that is not enough (docs/design/adr/0172-the-schedule-of-a-quiet-fleet.md). It reads only the counts
 * that rounds have published.
 */
import { type Due } from '@secagg/client';
import { DAY_MS } from '@secagg/dp-noise';
import { type CoordinatorState, pastRounds } from '@secagg/protocol';
import { isAsLong, type PairTraffic, type Traffic, wouldOpen } from '@secagg/protocol/internal';
import { type PutOffReason } from '@secagg/schema';
import { type ClusterPlan, type Trigger, type TriggeredCluster } from '../cluster-config';

type Interval = Extract<Trigger, { kind: 'interval' }>;
type Remedy = Pick<Due, 'action' | 'command'>;

const HOUR_MS = 3_600_000;
/** A node deletes its data after a week by default, and a round may be late. */
const MAX_PERIOD_MS = 6 * DAY_MS;
/** Allows for noise and for changes of the traffic, if a longer period is available. */
const MARGIN = 1.2;

interface Options {
  readonly traffic: Traffic;
  readonly hasPeriods: boolean;
  /** The lengths among which the schedule may choose. */
  readonly shortestMs: number;
  readonly longestMs: number;
  /** Whether the last round opened no pair. */
  readonly isAllClosed: boolean;
  /** Whether rounds stay empty because the nodes accept only the end of the longest period. */
  readonly isCutShort: boolean;
}

/** Returns undefined unless the last round was published with a minimum. */
function findOptions(state: CoordinatorState, plan: ClusterPlan, trigger: Interval): Options | undefined {
  const { traffic, why, fruitless } = pastRounds(state, plan.cluster);
  const policy = state.view.policy.clusters.find(({ cluster }) => cluster === plan.cluster);
  if (!traffic || !policy?.layout?.pairs?.minimum || (why !== undefined && why !== 'all_withheld')) return undefined;
  const shortestMs = Math.max(trigger.everyMs, policy.periods?.min_ms ?? 0);
  // The detection of regressions needs regular rounds.
  const intervals = plan.watch ? 1 : 1 + trigger.maxSkippedIntervals;
  const longestMs = Math.max(shortestMs, Math.min(intervals * shortestMs, MAX_PERIOD_MS));
  const { lengthMs, gapMs } = traffic;
  return {
    traffic,
    hasPeriods: policy.periods !== undefined,
    shortestMs,
    longestMs,
    isAllClosed: !traffic.pairs.some(({ isOpen }) => isOpen),
    isCutShort: !plan.watch && fruitless > 1 && !isAsLong(lengthMs, longestMs) && isAsLong(gapMs + lengthMs, longestMs),
  };
}

const countRequests = (pairs: readonly PairTraffic[]): number => pairs.reduce((sum, pair) => sum + pair.requests, 0);

/** Counts the last round's requests in the pairs that a period of this length would open. */
const countOpen = (traffic: Traffic, lengthMs: number, margin?: number): number =>
  countRequests(traffic.pairs.filter((pair) => wouldOpen(traffic, pair, lengthMs, margin)));

/** Doubles `fromMs` until it reaches `toMs`, and returns both with the lengths between them. */
const listDoublings = (fromMs: number, toMs: number): number[] =>
  fromMs < toMs ? [fromMs, ...listDoublings(2 * fromMs, toMs)] : [toMs];

/** Returns the shortest period that opens at least half of what the longest period would open. */
function choosePeriod({ traffic, shortestMs, longestMs }: Options): number {
  const possible = countOpen(traffic, longestMs);
  const isEnough = (lengthMs: number): boolean => possible > 0 && 2 * countOpen(traffic, lengthMs, MARGIN) >= possible;
  return listDoublings(shortestMs, longestMs).find(isEnough) ?? longestMs;
}

/** Returns a longer period than the interval if a shorter period would leave most requests in closed pairs. */
export function findQuietPeriod(
  state: CoordinatorState,
  plan: ClusterPlan,
  trigger: Interval,
): { lengthMs: number; reason: PutOffReason; detail: string } | undefined {
  const options = findOptions(state, plan, trigger);
  if (!options || countRequests(options.traffic.pairs) === 0) return undefined;
  const { traffic, shortestMs, longestMs, isAllClosed, isCutShort } = options;
  const lengthMs = choosePeriod(options);
  if (lengthMs === shortestMs) return undefined;
  if (isCutShort) return { lengthMs, reason: 'all_withheld', detail: describeGap(traffic) };
  if (isAllClosed && isAsLong(traffic.lengthMs, longestMs))
    return { lengthMs, reason: 'all_withheld', detail: 'even the longest period left every model–task pair closed' };
  const detail = `a period shorter than ${formatLength(lengthMs)} would leave most requests in closed pairs`;
  return { lengthMs, reason: 'low_traffic', detail };
}

/**
 * Returns the period after a round without requests, which is never shorter than that round's period. Returns undefined
 * if the cluster has no minimum, or has never had a result.
 */
export function findPeriodAfterSilence(
  state: CoordinatorState,
  plan: ClusterPlan,
  trigger: Interval,
): number | undefined {
  const options = findOptions(state, plan, trigger);
  if (!options || pastRounds(state, plan.cluster).awaitsFirstResult) return undefined;
  const { traffic, shortestMs, longestMs } = options;
  return listDoublings(2 * shortestMs, longestMs).find((ms) => !isAsLong(traffic.lengthMs, ms)) ?? longestMs;
}

const describeGap = ({ lengthMs, gapMs }: Traffic): string =>
  `the nodes supplied only the last ${formatLength(lengthMs)} of ${formatLength(gapMs + lengthMs)}, ` +
  'which left every model–task pair closed';

/** Reports that most requests are in pairs that even the schedule's longest period leaves closed. */
export function checkClosedPairs(
  state: CoordinatorState,
  { plan, trigger }: TriggeredCluster,
): (Remedy & Pick<Due, 'reason' | 'detail' | 'severity'>)[] {
  const options = trigger.kind === 'interval' ? findOptions(state, plan, trigger) : undefined;
  if (!options) return [];
  const { traffic, longestMs, isAllClosed, isCutShort } = options;
  if (isCutShort && countRequests(traffic.pairs) > 0) {
    const hours = Math.ceil((2 * longestMs) / HOUR_MS);
    const action = `unless routers have just joined, set observationRetentionHours to at least ${hours} on every node`;
    return [{ reason: 'pairs_closed', detail: describeGap(traffic), action, command: null, severity: 'due' }];
  }
  if (2 * countOpen(traffic, longestMs) >= countRequests(traffic.pairs)) return [];
  // The schedule tries its longest period next, and one quiet night proves nothing.
  if (isAllClosed && !isAsLong(traffic.lengthMs, longestMs)) return [];
  return [
    {
      reason: 'pairs_closed',
      detail:
        `most requests are lost in closed pairs, even with a period of ${formatLength(longestMs)}; ` +
        `a pair needs about ${traffic.threshold} requests from several routers`,
      ...findRemedy(plan, options),
      severity: isAllClosed && !plan.watch ? 'due' : 'note',
    },
  ];
}

function findRemedy(plan: ClusterPlan, { traffic, longestMs, hasPeriods }: Options): Remedy {
  // A pair that failed to grow with the period has too few routers, whatever its count suggests.
  const pairs = traffic.pairs.filter(({ failure }) => !failure || !isAsLong(failure.lengthMs, longestMs));
  const neededMs = listDoublings(longestMs, MAX_PERIOD_MS).find(
    (lengthMs) =>
      lengthMs > longestMs && 2 * countOpen({ ...traffic, pairs }, lengthMs, MARGIN) >= countRequests(traffic.pairs),
  );
  if (neededMs === undefined || plan.watch)
    return {
      action: 'ask more routers to use the same models, list fewer tasks, or lower --min-routers-per-pair',
      command: null,
    };
  if (!hasPeriods) return { action: `set \`everyMs\` of the cluster's trigger to ${neededMs}`, command: null };
  return {
    action: `sign a period of ${formatLength(neededMs)}, and then run \`secagg fleet publish\``,
    command: `secagg fleet policy --cluster ${plan.cluster} --every-s ${Math.ceil(neededMs / 1000)}`,
  };
}

function formatLength(ms: number): string {
  const [unit, unitMs] = ms >= HOUR_MS ? ['h', HOUR_MS] : ms >= 60_000 ? ['min', 60_000] : ['s', 1000];
  return `${Number((ms / unitMs).toFixed(1))} ${unit}`;
}
