/**
 * Determines when a cluster's next round starts, and why none is running now. The result has three forms, each with its
 * own set of reasons:
 * - {@link nextDue} gives the start time, and the reason if it is later than the interval.
 * - {@link waitsFor} feeds the metric that alerts are based on.
 * - obstacles.ts gives the advice shown by the overview and `secagg status`.
 *
 * The decision uses only what the coordinator already knows: recent results, the number of waiting routers, and the
 * remaining budget. It reveals nothing about a gateway's load beyond the published results (see
 * docs/reference/rounds.md).
 *
 * A round is not skipped merely because few routers are waiting. They may be between polls, and a failed round costs no
 * budget.
 */
import { availableAt, windowMs } from '@secagg/dp-noise';
import { type RoundWait } from '@secagg/metrics';
import { type CoordinatorState, epochInForce, pastRounds } from '@secagg/protocol';
import { type ProblemCode, type PutOffReason } from '@secagg/schema';
import { type ClusterPlan, type Trigger, type TriggeredCluster } from '../cluster-config';
import { findRetryTime } from './adaptive-minimum';
import { getAccount } from './budget';
import { estimateNextCost } from './round-cost';
import { getSamplingPpm, withActiveInterval } from './sampling';
import { waitOfPhase } from './live-rounds';
import { findPeriodAfterSilence, findQuietPeriod } from './quiet-schedule';
import { isAwaitingResult, isScheduleFinished } from './vector-schedule';

export interface NextRound {
  /** The earliest time that the round starts automatically. Undefined unless the trigger is an interval. */
  readonly atMs?: number;
  /** The start from which a delay is measured. Unlike `atMs`, it stays in the past if the round is late. */
  readonly expectedMs?: number | undefined;
  /** Why the round is deferred beyond its interval. */
  readonly deferral?: Deferral;
  /** The number of planned rounds, if the schedule has stopped because all of them are published. */
  readonly finishedAfter?: number;
  /** The conditions that the cluster's current and next rounds are waiting for. */
  readonly waitsFor: ReadonlySet<RoundWait>;
}

export interface Deferral {
  readonly reason: PutOffReason;
  /** When the deferral ends and a round is attempted anyway. */
  readonly untilMs: number;
  /** The number of intervals that are skipped. */
  readonly intervals: number;
  readonly detail: string;
}

/** Information about a cluster that is not part of the journalled state. */
export interface Situation {
  /** When the last round was announced or, if it was a vector round, when it finished. */
  readonly lastMs: number;
  /** The number of waiting routers, both now and (if known) at the last announcement. */
  readonly waiting: { readonly now: number; readonly atAnnouncement: number | undefined };
  /** The error from the last attempt to start a round, if it failed. */
  readonly refusal?: ProblemCode | undefined;
  readonly nowMs: number;
}

export function nextRound(
  state: CoordinatorState,
  { plan, trigger }: TriggeredCluster,
  situation: Situation,
): NextRound {
  if (isScheduleFinished(state, plan))
    return {
      finishedAfter: plan.maxRounds,
      waitsFor: waitsFor(state, plan.cluster, 'manual', { nowMs: situation.nowMs }, false),
    };
  const lastMs = isAwaitingResult(state, plan, situation.nowMs) ? situation.nowMs : situation.lastMs;
  const due: Pick<NextRound, 'atMs' | 'deferral'> =
    trigger.kind === 'interval' ? nextDue(state, plan, trigger, { ...situation, lastMs }) : {};
  return { ...due, waitsFor: waitsFor(state, plan.cluster, trigger.kind, situation, due.deferral !== undefined) };
}

/** Returns what each round in progress is waiting for. Includes the next round if none is collecting contributions. */
export function waitsFor(
  state: CoordinatorState,
  cluster: string,
  trigger: Trigger['kind'],
  { refusal, nowMs }: Pick<Situation, 'refusal' | 'nowMs'>,
  isPutOff: boolean,
): Set<RoundWait> {
  const found = new Set<RoundWait>();
  for (const { phase, verified } of state.rounds.values())
    if (verified.config.cluster === cluster && waitOfPhase[phase]) found.add(waitOfPhase[phase]);
  if (found.has('contributions')) return found;
  if (!epochInForce(state, nowMs)) return found.add('committee');
  if (refusal !== undefined) return found.add(WAIT_BY_ERROR[refusal] ?? 'other');
  return found.add(isPutOff ? 'put_off' : WAIT_BY_TRIGGER[trigger]);
}

const WAIT_BY_ERROR: Partial<Record<ProblemCode, RoundWait>> = {
  committee_unavailable: 'committee',
  budget_exhausted: 'budget',
  stale_documents: 'documents',
  policy: 'policy',
};
const WAIT_BY_TRIGGER = { interval: 'interval', waiting: 'routers', manual: 'operator' } as const;

export type Interval = Extract<Trigger, { kind: 'interval' }>;

/** The delay after a cluster's first round if it produced no result. Doubles after each further unproductive round. */
const FIRST_WAIT_MS = 5 * 60_000;
/** Stop scheduling early rounds once this fraction of the budget is spent. */
const MAX_EARLY_SPEND = 0.1;

/** Returns when the next round is due, with the reason if that is more than one interval after the last round. */
export function nextDue(
  state: CoordinatorState,
  plan: ClusterPlan,
  trigger: Interval,
  situation: Situation,
): { readonly atMs: number; readonly deferral?: Deferral } {
  const { lastMs, nowMs } = situation;
  const interval = withActiveInterval(state.view, plan, trigger);
  const retryAtMs = findRetryTime(state, plan, haveRoutersReturned(plan, situation.waiting));
  if (retryAtMs !== undefined) return { atMs: Math.min(retryAtMs, lastMs + interval.everyMs) };
  const earlyMs = waitForFirstResult(state, plan, interval.everyMs, nowMs);
  if (earlyMs < interval.everyMs) return { atMs: lastMs + earlyMs };
  const found = findDeferral(state, plan, interval, situation);
  return found ? { atMs: found.untilMs, deferral: found } : { atMs: lastMs + interval.everyMs };
}

/**
 * Returns whether enough routers have arrived since the last announcement. Routers that were already waiting then chose
 * not to contribute, so they are no reason to retry.
 */
function haveRoutersReturned(plan: ClusterPlan, { now, atAnnouncement = 0 }: Situation['waiting']): boolean {
  const needed = plan.groups * plan.minParticipantsPerGroup;
  return now >= needed && atAnnouncement < needed;
}

/**
 * Returns a short retry delay until a cluster has its first usable result, because a new fleet usually gets its first
 * traffic after its first round. The delay roughly equals the time since the first round. Returns Infinity if no early
 * round is needed.
 */
function waitForFirstResult(state: CoordinatorState, plan: ClusterPlan, everyMs: number, nowMs: number): number {
  const { cluster } = plan;
  const { awaitsFirstResult, fruitless: times, why } = pastRounds(state, cluster);
  const policy = state.view.policy.clusters.find((each) => each.cluster === cluster);
  if (!awaitsFirstResult || times === 0 || !policy) return Infinity;
  // Early rounds would divide the few drawn requests or comparisons among many noisy sums.
  if (why === 'all_withheld' && (plan.watch || getSamplingPpm(state.view, plan) !== undefined)) return everyMs;
  const { budget, balance } = getAccount(state, policy, nowMs);
  const isCheap = budget.protects === 'event' || balance.spentUnits < MAX_EARLY_SPEND * budget.units;
  const waitMs = isCheap ? FIRST_WAIT_MS * 2 ** (times - 1) : Infinity;
  // An early round would close every pair again, and lose its requests.
  return why === 'all_withheld' && policy.layout?.pairs?.minimum ? Math.max(waitMs, everyMs) : waitMs;
}

/** Returns why the next round is deferred, or undefined if it is due one interval after the last round. */
export function findDeferral(
  state: CoordinatorState,
  plan: ClusterPlan,
  trigger: Interval,
  situation: Situation,
): Deferral | undefined {
  const interval = withActiveInterval(state.view, plan, trigger);
  const { lastMs, nowMs } = situation;
  const forResults =
    deferForTraffic(state, plan, interval, lastMs) ?? deferAfterEmptyRounds(state, plan, interval, situation);
  const forBudget = deferForBudget(state, plan, interval, lastMs, nowMs);
  // The longer deferral wins.
  return forBudget && forBudget.untilMs > (forResults?.untilMs ?? -Infinity) ? forBudget : forResults;
}

function deferForTraffic(
  state: CoordinatorState,
  plan: ClusterPlan,
  interval: Interval,
  lastMs: number,
): Deferral | undefined {
  const period = findQuietPeriod(state, plan, interval);
  if (!period) return undefined;
  const { lengthMs, reason, detail } = period;
  return { reason, untilMs: lastMs + lengthMs, intervals: Math.ceil(lengthMs / interval.everyMs) - 1, detail };
}

/** Backs off exponentially: each consecutive round without a usable result doubles the delay, up to the limit. */
function deferAfterEmptyRounds(
  state: CoordinatorState,
  plan: ClusterPlan,
  interval: Interval,
  { lastMs, waiting, nowMs }: Situation,
): Deferral | undefined {
  const { everyMs, maxSkippedIntervals } = interval;
  const { fruitless: times, why, aborted } = pastRounds(state, plan.cluster);
  // The detection of regressions needs regular rounds, and also uses withheld sums.
  if (why === undefined || maxSkippedIntervals === 0 || plan.watch) return undefined;
  const needed = plan.groups * plan.minParticipantsPerGroup;
  if (why === 'too_few_routers' && haveRoutersReturned(plan, waiting)) return undefined;
  const most = Math.min(2 ** Math.min(times, 30), maxSkippedIntervals + 1) * everyMs;
  const waitMs =
    findPeriodAfterSilence(state, plan, interval) ?? Math.min(most, waitForFirstResult(state, plan, everyMs, nowMs));
  // Enough routers may be waiting, but decline every round.
  const attendance =
    aborted && waiting.now >= needed ? `${aborted.contributions} contributed` : `${waiting.now} waiting`;
  const rounds = times === 1 ? 'the last round' : `each of the last ${times} rounds`;
  return {
    reason: why,
    untilMs: lastMs + waitMs,
    intervals: Math.ceil(waitMs / everyMs) - 1,
    detail:
      `${rounds} ${times === 1 ? AFTER_ONE[why] : AFTER_SEVERAL[why]}` +
      `${why === 'too_few_routers' ? ` (${needed} needed, ${attendance})` : ''}`,
  };
}

const AFTER_ONE = {
  too_few_routers: 'had too few routers',
  no_decision: 'ended without the committee agreeing to open a result',
  all_withheld: 'had no model–task pair with enough requests to publish',
};
const AFTER_SEVERAL: typeof AFTER_ONE = {
  too_few_routers: 'had too few routers, or produced no result for another reason',
  no_decision: 'produced no result, most recently because the committee did not agree to open one',
  all_withheld: 'produced no result, most recently because no model–task pair had enough requests to publish',
};

/**
 * Spreads the remaining budget evenly until the sliding window frees more. Applies only to fixed-cost rounds, because
 * other allocations already spread the budget.
 */
function deferForBudget(
  state: CoordinatorState,
  plan: ClusterPlan,
  { everyMs, spreadBudget }: Interval,
  lastMs: number,
  nowMs: number,
): Deferral | undefined {
  const policy = state.view.policy.clusters.find(({ cluster }) => cluster === plan.cluster);
  if (!spreadBudget || !policy) return undefined;
  const { budget, ledger, balance } = getAccount(state, policy, nowMs);
  if (budget.window === 'lifetime' || budget.protects === 'event') return undefined;
  const cost = estimateNextCost(state, plan);
  if (!cost) return undefined;
  const { chargeUnits, costUnits } = cost;
  const { remainingUnits } = balance;
  // If the budget cannot cover even one round, starting it fails with an error that reports when to retry.
  if (remainingUnits < chargeUnits) return undefined;
  const rounds = 1 + Math.floor((remainingUnits - chargeUnits) / costUnits);
  const returnsMs =
    availableAt(ledger, budget, remainingUnits + costUnits, nowMs) ?? lastMs + windowMs(budget.window.days);
  const spacingMs = Math.ceil((returnsMs - lastMs) / (rounds + 1));
  if (lastMs === 0 || spacingMs <= everyMs) return undefined;
  return {
    reason: 'budget',
    untilMs: lastMs + spacingMs,
    intervals: Math.ceil(spacingMs / everyMs) - 1,
    detail:
      `the privacy budget covers ${rounds} more rounds until ${new Date(returnsMs).toISOString()}, ` +
      'when earlier spending leaves the window',
  };
}
