/**
 * Determines when an interval schedules a cluster's next round, and why none is running now. start-rounds.ts applies
 * these rules. The result has three forms, each with its own set of reasons:
 * - {@link nextDue} gives the scheduled time, and the reason if it is later than the interval.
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
import { windowMs } from '@secagg/dp-noise/internal/ledger/allocation';
import { availableAt } from '@secagg/dp-noise/internal/ledger/window';
import { type RoundWait } from '@secagg/metrics';
import { epochInForce } from '@secagg/protocol/internal/core/coordinator/epochs';
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { type ProblemCode, type PutOffReason } from '@secagg/schema';
import { DEFAULT_ROUND_PLAN } from '@secagg/schema/internal/layout/round-defaults';
import { type ClusterPlan, type Trigger } from '../cluster-config';
import { findCluster } from '../fleet/routers';
import { findRetryTime } from '../planning/adaptive-minimum';
import { getAccount } from '../planning/budget';
import { estimateNextCost } from '../planning/round-cost';
import { waitOfPhase } from '../state/live-rounds';
import { findPeriodAfterSilence, findQuietPeriod, hasRequests } from './quiet-schedule';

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

/** Returns what each round in progress is waiting for. Includes the next round if none is collecting contributions. */
export function waitsFor(
  state: CoordinatorState,
  cluster: string,
  trigger: Trigger['kind'],
  { refusal, nowMs }: Pick<Situation, 'refusal' | 'nowMs'>,
  isDeferred: boolean,
): Set<RoundWait> {
  const reasons = new Set<RoundWait>();
  for (const { phase, verified } of state.rounds.values())
    if (verified.config.cluster === cluster && waitOfPhase[phase]) reasons.add(waitOfPhase[phase]);
  if (reasons.has('contributions')) return reasons;
  if (!epochInForce(state, nowMs)) return reasons.add('committee');
  if (refusal !== undefined) return reasons.add(WAIT_BY_ERROR[refusal] ?? 'other');
  return reasons.add(isDeferred ? 'put_off' : WAIT_BY_TRIGGER[trigger]);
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
/** Limits the exponent of the backoff after empty rounds. */
const MAX_DOUBLINGS = 30;

/**
 * Returns when the next round is due. The first of these rules that applies determines the time:
 * 1. An aborted round is retried soon, if a retry can succeed.
 * 2. A cluster that has never had a result runs early rounds.
 * 3. Low traffic, empty rounds or the budget defer the round. Only this rule returns a reason.
 * 4. The round is due one interval after the last one.
 */
export function nextDue(
  state: CoordinatorState,
  plan: ClusterPlan,
  trigger: Interval,
  situation: Situation,
): { readonly atMs: number; readonly deferral?: Deferral } {
  const { lastMs, nowMs } = situation;
  const interval = { ...trigger, everyMs: chooseIntervalMs(state, plan, trigger.everyMs) };
  const retryAtMs = findRetryTime(state, plan, haveRoutersReturned(plan, situation.waiting));
  if (retryAtMs !== undefined) return { atMs: Math.min(retryAtMs, lastMs + interval.everyMs) };
  const earlyMs = getFirstResultDelay(state, plan, interval.everyMs, nowMs);
  if (earlyMs < interval.everyMs) return { atMs: lastMs + earlyMs };
  const deferral = findDeferral(state, plan, interval, situation);
  return deferral ? { atMs: deferral.untilMs, deferral } : { atMs: lastMs + interval.everyMs };
}

/**
 * Returns the interval from which the next round is scheduled. A daily interval serves accuracy, so it must not delay
 * the recovery from a failed round, or the first result of a fleet whose gateways were not yet connected. In those
 * cases, the schedule uses the signed period, but not less than the default period.
 */
function chooseIntervalMs(state: CoordinatorState, plan: ClusterPlan, everyMs: number): number {
  const periods = findCluster(state.view, plan.cluster)?.periods;
  const { why, awaitsFirstResult, traffic } = pastRounds(state, plan.cluster);
  if (!periods || why === undefined) return everyMs;
  const awaitsGateways = awaitsFirstResult && traffic !== undefined && !hasRequests(traffic);
  if (why === 'all_withheld' && !awaitsGateways) return everyMs;
  return Math.min(everyMs, Math.max(periods.min_ms, DEFAULT_ROUND_PLAN.periodMs));
}

/**
 * Returns whether enough routers have arrived since the last announcement. Routers that were already waiting then chose
 * not to contribute, so they are no reason to retry.
 */
function haveRoutersReturned(plan: ClusterPlan, { now, atAnnouncement = 0 }: Situation['waiting']): boolean {
  const needed = plan.minParticipantsPerGroup;
  return now >= needed && atAnnouncement < needed;
}

/**
 * Returns a short retry delay until a cluster has its first usable result, because a new fleet usually gets its first
 * traffic after its first round. The delay roughly equals the time since the first round. Returns Infinity if no early
 * round is needed.
 */
function getFirstResultDelay(state: CoordinatorState, plan: ClusterPlan, everyMs: number, nowMs: number): number {
  const { cluster } = plan;
  const { awaitsFirstResult, fruitless: emptyRounds, why: reason } = pastRounds(state, cluster);
  const policy = findCluster(state.view, cluster);
  if (!awaitsFirstResult || emptyRounds === 0 || !policy) return Infinity;
  const wasAllWithheld = reason === 'all_withheld';
  // Early rounds would divide the few comparisons among many noisy sums.
  if (wasAllWithheld && plan.watch) return everyMs;

  const { budget, balance } = getAccount(state, policy, nowMs);
  const canAffordEarlyRound = budget.protects === 'event' || balance.spentUnits < MAX_EARLY_SPEND * budget.units;
  if (!canAffordEarlyRound) return Infinity;
  const delayMs = FIRST_WAIT_MS * 2 ** (emptyRounds - 1);
  // With a minimum of routers per pair, an early round would close every pair again, and lose its requests.
  if (wasAllWithheld && policy.layout?.pairs?.minimum) return Math.max(delayMs, everyMs);
  return delayMs;
}

/** Returns why the next round is deferred, or undefined if it is due one interval after the last round. */
export function findDeferral(
  state: CoordinatorState,
  plan: ClusterPlan,
  interval: Interval,
  situation: Situation,
): Deferral | undefined {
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
  return { reason, untilMs: lastMs + lengthMs, intervals: countSkippedIntervals(lengthMs, interval.everyMs), detail };
}

/** Backs off exponentially: each consecutive round without a usable result doubles the delay, up to the limit. */
function deferAfterEmptyRounds(
  state: CoordinatorState,
  plan: ClusterPlan,
  interval: Interval,
  { lastMs, waiting, nowMs }: Situation,
): Deferral | undefined {
  const { everyMs, maxSkippedIntervals } = interval;
  const { fruitless: emptyRounds, why: reason, aborted } = pastRounds(state, plan.cluster);
  if (reason === undefined || maxSkippedIntervals === 0) return undefined;
  // The detection of regressions needs regular rounds, and also uses withheld sums.
  if (plan.watch) return undefined;
  if (reason === 'too_few_routers' && haveRoutersReturned(plan, waiting)) return undefined;

  const backoffIntervals = Math.min(2 ** Math.min(emptyRounds, MAX_DOUBLINGS), maxSkippedIntervals + 1);
  const delayMs =
    findPeriodAfterSilence(state, plan, interval) ??
    Math.min(backoffIntervals * everyMs, getFirstResultDelay(state, plan, everyMs, nowMs));

  let detail =
    emptyRounds === 1
      ? `the last round ${AFTER_ONE[reason]}`
      : `each of the last ${emptyRounds} rounds ${AFTER_SEVERAL[reason]}`;
  if (reason === 'too_few_routers') {
    const needed = plan.minParticipantsPerGroup;
    // Enough routers may be waiting, but decline every round.
    const attendance =
      aborted && waiting.now >= needed ? `${aborted.contributions} contributed` : `${waiting.now} waiting`;
    detail += ` (${needed} needed, ${attendance})`;
  }
  return { reason, untilMs: lastMs + delayMs, intervals: countSkippedIntervals(delayMs, everyMs), detail };
}

const countSkippedIntervals = (delayMs: number, everyMs: number): number => Math.ceil(delayMs / everyMs) - 1;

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
  const policy = findCluster(state.view, plan.cluster);
  if (!spreadBudget || !policy) return undefined;
  const { budget, ledger, balance } = getAccount(state, policy, nowMs);
  if (budget.window === 'lifetime' || budget.protects === 'event') return undefined;
  const cost = estimateNextCost(state, plan);
  if (!cost) return undefined;
  const { chargeUnits, costUnits } = cost;
  const { remainingUnits } = balance;
  // If the budget cannot cover even one round, starting it fails with an error that reports when to retry.
  if (remainingUnits < chargeUnits) return undefined;

  // Every round ends up at its final cost, but the last one still needs its whole charge in order to start.
  const affordableRounds = 1 + Math.floor((remainingUnits - chargeUnits) / costUnits);
  // The time at which enough earlier spending has left the window to pay for one more round than that.
  const refillMs =
    availableAt(ledger, budget, remainingUnits + costUnits, nowMs) ?? lastMs + windowMs(budget.window.days);
  // n rounds between the last round and the refill divide that time into n + 1 gaps.
  const spacingMs = Math.ceil((refillMs - lastMs) / (affordableRounds + 1));
  const isFirstRound = lastMs === 0;
  if (isFirstRound || spacingMs <= everyMs) return undefined;
  return {
    reason: 'budget',
    untilMs: lastMs + spacingMs,
    intervals: countSkippedIntervals(spacingMs, everyMs),
    detail:
      `the privacy budget covers ${affordableRounds} more rounds until ${new Date(refillMs).toISOString()}, ` +
      'when earlier spending leaves the window',
  };
}
