/**
 * Reports on the coordinator's privacy ledger for a cluster: what past rounds cost, what the next will cost, and how
 * long the budget will last. This ledger is advisory; each node enforces the budget with its own.
 */
import { type BudgetOutlook, type ClusterBudget } from '@secagg/client';
import {
  type Budget,
  costOfRound,
  DAY_MS,
  type DayTotal,
  finalCosts,
  honestQuorum,
  ledgerBalance,
  type LedgerState,
  planNoise,
  rhoToBudgetUnits,
  rhoToEpsilon,
  unitsToRho,
} from '@secagg/dp-noise';
import { amplifiedUnits } from '@secagg/dp-noise/internal';
import { type BudgetFigures } from '@secagg/metrics';
import {
  allocatedRho,
  breaksPromise,
  checkRoom,
  planLayout,
  clusterBudget,
  clusterLedger,
  clusterPolicy,
  type CoordinatorState,
  type FleetView,
  leastColluders,
  pastRounds,
  type PastRounds,
  protectionStatement,
  type RoundPlan,
  withPrivacyErrors,
} from '@secagg/protocol';
import { describeSampling, getNoiseUnits, PPM, whileCounted, windowEpsilon } from '@secagg/protocol/internal';
import { type ClusterPolicy, type FleetPolicy, SecaggError, unlessRefused } from '@secagg/schema';
import { type ClusterPlan, type TriggeredCluster } from '../cluster-config';
import { requireCluster } from '../fleet/routers';
import { getSamplingPpm, withActiveFields, withActiveInterval } from './sampling';

/** @param warnings Warnings about configured rounds that do not fit the policy. */
export function budgetReport(
  state: CoordinatorState,
  { plan, trigger }: TriggeredCluster,
  warnings: string[],
  nowMs: number,
): ClusterBudget {
  const policy = requireCluster(state.view, plan.cluster);
  const { budget, ledger, balance, exact, sampled } = getAccount(state, policy, nowMs);
  const { spentUnits, openUnits, requestUnits, remainingUnits, protects, rounds } = balance;
  const delta = 1 / plan.privacy.deltaInverse;
  const figures = (of: (units: number) => number) => ({
    budget: of(budget.units),
    spent: of(spentUnits),
    open: of(openUnits),
    request: of(requestUnits),
    remaining: of(remainingUnits),
  });
  const { chargeUnits = 0, costUnits } = estimateNextCost(state, plan) ?? {};
  const schedule =
    trigger.kind === 'interval' && costUnits !== undefined
      ? { ...withActiveInterval(state.view, plan, trigger), costUnits }
      : undefined;
  const outlook = budgetOutlook(ledger, budget, chargeUnits, nowMs, pastRounds(state, plan.cluster), schedule);
  return {
    cluster: plan.cluster,
    protects,
    ...describeSampling(protectionStatement(budget, plan.privacy.unit, exact), exact ? undefined : sampled, delta),
    without_noise: exact?.round ?? null,
    rho: figures(unitsToRho),
    epsilon: {
      delta,
      ...figures((units) => rhoToEpsilon(unitsToRho(units), delta)),
      spent: windowEpsilon(spentUnits, delta, sampled),
      open: windowEpsilon(openUnits, delta, sampled),
    },
    window_days: budget.window === 'lifetime' ? null : budget.window.days,
    rounds,
    ...nextRound(state, plan, policy, nowMs),
    // The projection assumes that rounds continue indefinitely, so omit it for a schedule that stops.
    outlook:
      outlook && plan.maxRounds !== undefined ? { ...outlook, ahead: outlook.past.slice(-1), runs_out: null } : outlook,
    warnings,
  };
}

/** Returns budget metrics for each configured cluster in the policy, with epsilon computed at the plan's delta. */
export function computeBudgetMetrics(
  state: CoordinatorState,
  clusters: readonly TriggeredCluster[],
  nowMs: number,
): Map<string, BudgetFigures> {
  const figures = new Map<string, BudgetFigures>();
  for (const { plan } of clusters) {
    const policy = state.view.policy.clusters.find(({ cluster }) => cluster === plan.cluster);
    if (!policy) continue;
    const { budget, balance, exact, sampled } = getAccount(state, policy, nowMs);
    const epsilon = (units: number) => rhoToEpsilon(unitsToRho(units), 1 / plan.privacy.deltaInverse);
    figures.set(plan.cluster, {
      spent: exact ? Infinity : windowEpsilon(balance.spentUnits, 1 / plan.privacy.deltaInverse, sampled),
      remaining: epsilon(balance.remainingUnits),
      request: exact ? Infinity : epsilon(balance.requestUnits),
      drawn: sampled && epsilon(sampled.drawnUnits),
      usedRatio: balance.spentUnits / budget.units,
      protects: balance.protects,
    });
  }
  return figures;
}

/** Returns a cluster's current balance. `exact` is the latest round without noise that voids the privacy guarantee. */
export function getAccount(state: CoordinatorState, policy: ClusterPolicy, nowMs: number) {
  const budget = clusterBudget(policy);
  const ledger = clusterLedger(state, policy.cluster);
  const exact = breaksPromise(pastRounds(state, policy.cluster).exact, budget, nowMs);
  const sampled = whileCounted(pastRounds(state, policy.cluster).sampled, budget, nowMs);
  return { budget, ledger, exact, sampled, balance: ledgerBalance(ledger, budget, nowMs) };
}

/** Returns the target cost of the next round (null without noise), or the reason that it could not be announced. */
function nextRound(state: CoordinatorState, plan: ClusterPlan, policy: ClusterPolicy, nowMs: number) {
  try {
    const { rho } = withCost(state, plan, nowMs).privacy;
    if (rho === 'unsafe-none') return { next_round_rho: null, refusal: null };
    checkRoom(state, policy, plannedCost(state.view, plan, rhoToBudgetUnits(rho)).chargeUnits, nowMs);
    return { next_round_rho: rho, refusal: null };
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    const { availableAtMs: atMs } = error.details;
    const available_at = typeof atMs === 'number' ? new Date(atMs).toISOString() : null;
    return { next_round_rho: null, refusal: { code: error.code, available_at } };
  }
}

interface PlannedCost {
  /** The worst-case cost, which is charged before contributions are sent. */
  readonly chargeUnits: number;
  /** The final cost after the round is published. */
  readonly costUnits: number;
}

/** The number of recent days with rounds that are used to estimate the typical cost. */
const USUAL_DAYS = 7;

/**
 * Estimates the cost of a round with the given target. The estimate is the average of recent rounds, clamped to the
 * range that the plan allows. Without any history, it assumes the expected number of participants, which defaults to
 * the minimum.
 */
export function plannedCost(
  view: FleetView,
  plan: ClusterPlan,
  units: number,
  settled: Settled = new Map(),
): PlannedCost {
  const { privacy, minParticipantsPerGroup: least, maxParticipants: most } = plan;
  const colluders =
    privacy.assumedColluders ?? leastColluders(view.policy.committee, clusterPolicy(view, plan.cluster));
  const { chargeUnits, amplify, ...noise } = planRoundNoise(
    withActiveFields(view, plan),
    units,
    colluders,
    getSamplingPpm(view, plan),
  );
  const costWith = (participants: number): number =>
    withPrivacyErrors(() => amplify(costOfRound(noise, [Math.max(least, participants)], colluders).units));
  const last = [...settled].sort(([a], [b]) => b - a).slice(0, USUAL_DAYS);
  const days = last.map(([, day]) => day);
  const rounds = total(days, 'rounds');
  const costUnits =
    rounds === 0
      ? costWith(privacy.expectedParticipants ?? least)
      : Math.min(chargeUnits, Math.max(costWith(most), Math.ceil(total(days, 'units') / rounds)));
  return { chargeUnits, costUnits };
}

/**
 * Plans the noise for a target cost, including its worst-case cost. Throws a SecaggError if the target is infeasible.
 */
export function planRoundNoise(
  plan: ClusterPlan,
  units: number,
  colluders: number,
  samplingPpm: number | undefined,
  sensitivity = planLayout(plan).clipNorm,
) {
  const { dimension } = planLayout(plan);
  const { minParticipantsPerGroup } = plan;
  const { deltaInverse } = plan.privacy;
  const amplify = (cost: number): number =>
    samplingPpm === undefined ? cost : amplifiedUnits(cost, { rate: samplingPpm / PPM, delta: 1 / deltaInverse });
  return withPrivacyErrors(() => {
    const { shareVariance, worstCase } = planNoise({
      units: getNoiseUnits(units, samplingPpm, deltaInverse),
      sensitivity,
      honestQuorum: honestQuorum(minParticipantsPerGroup, colluders),
      dimension,
    });
    return { sensitivity, dimension, shareVariance, amplify, chargeUnits: amplify(worstCase.units) };
  });
}

/**
 * Returns a round's fixed target cost. Returns undefined if there is no noise, or if the cost is allocated from the
 * ledger, in which case it never exceeds the policy's limit.
 */
export function targetUnits({ rho }: ClusterPlan['privacy']): number | undefined {
  if (rho === 'unsafe-none') return undefined;
  if (typeof rho === 'number') return rhoToBudgetUnits(rho);
  return rho.kind === 'fixed' ? rho.units : undefined;
}

type Settled = LedgerState['settled'];
const costs = new WeakMap<ClusterPlan, { policy: FleetPolicy; settled: Settled; cost: PlannedCost | undefined }>();

/**
 * Returns the cost of the next round for a fixed-cost plan. Returns undefined if the cost varies, or if the plan is
 * infeasible, which is reported when the round starts. The result is cached until the plan, policy or ledger changes.
 */
export function estimateNextCost(state: CoordinatorState, plan: ClusterPlan): PlannedCost | undefined {
  const { policy } = state.view;
  const { settled } = clusterLedger(state, plan.cluster);
  const known = costs.get(plan);
  if (known?.policy === policy && known.settled === settled) return known.cost;
  const units = targetUnits(plan.privacy);
  const cost = units === undefined ? undefined : unlessRefused(() => plannedCost(state.view, plan, units, settled));
  costs.set(plan, { policy, settled, cost });
  return cost;
}

/**
 * Returns the plan with the cost of its next round filled in. Throws `budget_exhausted` if the allocation is used up,
 * or `policy` if the cluster is unknown.
 */
export function withCost(state: CoordinatorState, plan: ClusterPlan, nowMs: number): Omit<RoundPlan, 'round'> {
  const { rho, expectedParticipants, ...configured } = plan.privacy;
  const terms = { ...configured, samplingPpm: getSamplingPpm(state.view, plan) };
  if (typeof rho !== 'object') return { ...plan, privacy: { ...terms, rho } };
  const policy = clusterPolicy(state.view, plan.cluster);
  const assumedColluders = terms.assumedColluders ?? leastColluders(state.view.policy.committee, policy);
  const { minParticipantsPerGroup } = plan;
  const participants = { minParticipantsPerGroup, assumedColluders, expectedParticipants };
  return {
    ...plan,
    privacy: { ...terms, assumedColluders, rho: allocatedRho(state, policy, rho, participants, nowMs) },
  };
}

/** The spending rate is averaged over at least this many whole days and rounds, if available. */
const PACE_DAYS = 7;
const PACE_ROUNDS = 4;
/** The number of days that the chart shows before and after today. */
const SHOWN_DAYS = 60;
/** How far ahead a lifetime budget is projected. */
const LIFETIME_DAYS = 365;

type Announced = Pick<PastRounds, 'announcedAtMs' | 'firstAtMs'>;

/** Rounds of equal cost that the coordinator starts at a fixed interval. */
interface Schedule {
  readonly everyMs: number;
  readonly costUnits: number;
  readonly spreadBudget: boolean;
}

/**
 * Returns the daily history of a budget and its projection, or null if the budget is empty or applies per request.
 * @param chargeUnits what the next round is charged before it is sent
 * @param announced when the first and the latest round were announced
 * @param schedule the basis of the projection; without one, the projection continues the rate of recent days
 */
export function budgetOutlook(
  ledger: LedgerState,
  { units, window, protects }: Budget,
  chargeUnits: number,
  nowMs: number,
  announced: Announced = { announcedAtMs: nowMs },
  schedule?: Schedule,
): BudgetOutlook | null {
  if (protects === 'event' || units === 0) return null;
  const today = Math.floor(nowMs / DAY_MS);
  const costs = new Map<number, number>();
  for (const { day, units: cost } of finalCosts(ledger)) {
    // Count unsettled charges as spent today.
    const counted = Math.min(day, today);
    costs.set(counted, (costs.get(counted) ?? 0) + cost);
  }
  const kept = window === 'lifetime' ? Infinity : window.days;
  const spentOn = (day: number): number =>
    [...costs].reduce((sum, [from, cost]) => (from <= day && from >= day - kept ? sum + cost : sum), 0);
  const share = (day: number, spent: number) => ({ day: formatDay(day), left: Math.max(0, 1 - spent / units) });

  const first = Math.min(today, ...costs.keys());
  const from = Math.max(first - 1, today - SHOWN_DAYS);
  const past = Array.from({ length: today - from + 1 }, (_, i) => share(from + i, spentOn(from + i)));
  const planned = schedule
    ? (schedule.costUnits * DAY_MS) / schedule.everyMs
    : estimateDailySpend(costs, ledger, announced, nowMs);
  // With `spreadBudget`, the coordinator defers rounds so that the budget lasts for the whole window.
  const isSpread = schedule?.spreadBudget === true && window !== 'lifetime';
  const pace = isSpread ? Math.min(planned, units / (kept + 1)) : planned;
  const restOfToday = schedule ? pace * (today + 1 - nowMs / DAY_MS) : Math.max(0, pace - (costs.get(today) ?? 0));

  const settled = [...ledger.settled.values()];
  const roundUnits = schedule?.costUnits ?? total(settled, 'units') / Math.max(1, total(settled, 'rounds'));
  const ahead = past.slice(-1);
  let runsOut: string | null = null;
  let spent = spentOn(today);
  // Stop after one full window, by which time every day in the window is a projected day.
  const last = today + (window === 'lifetime' ? LIFETIME_DAYS : window.days + 1);
  for (let day = today; pace > 0 && day <= last; day++) {
    if (day > today) spent -= costs.get(day - kept - 1) ?? 0;
    const due = day === today ? restOfToday : pace;
    const room = units - spent;
    // If rounds are several days apart, the daily rate understates what a single round needs.
    const needed = Math.max(due, chargeUnits - Math.max(0, roundUnits - pace));
    // Allow for floating-point error.
    if (!isSpread && due > 0 && room < needed * (1 - 1e-9)) runsOut ??= formatDay(day);
    const cost = Math.min(due, Math.max(0, room));
    costs.set(day, (costs.get(day) ?? 0) + cost);
    spent += cost;
    if (day > today && day <= today + SHOWN_DAYS) ahead.push(share(day, spent));
  }
  return { past, ahead, runs_out: runsOut };
}

/** Returns the spending rate in units per day, or 0 if there is too little history. */
function estimateDailySpend(
  costs: ReadonlyMap<number, number>,
  { settled, open }: LedgerState,
  { announcedAtMs, firstAtMs = 0 }: Announced,
  nowMs: number,
): number {
  const today = Math.floor(nowMs / DAY_MS);
  const days = [...costs.keys()].filter((day) => day < today).sort((a, b) => b - a);
  const sum = (from: number, to: number) =>
    [...costs].reduce((all, [day, cost]) => (day >= from && day < to ? all + cost : all), 0);
  const roundsAfter = (from: number) =>
    total(
      [...settled].flatMap(([day, each]) => (day > from && day < today ? [each] : [])),
      'rounds',
    );
  // Start the period on the day after one that had rounds, so that it contains exactly one interval per round.
  const from = days.find((day) => day < today - PACE_DAYS && roundsAfter(day) >= PACE_ROUNDS);
  if (from !== undefined) return sum(from + 1, today) / (today - from - 1);
  // With little history, measure from the first round. n rounds cover n intervals, of which n - 1 have elapsed by the
  // latest round.
  const first = days.at(-1) ?? today;
  const rounds = total([...settled.values()], 'rounds') + open.size;
  const sinceMs = Math.max(firstAtMs, first * DAY_MS);
  const tookMs = Math.max(nowMs - sinceMs, ((announcedAtMs - sinceMs) * rounds) / Math.max(1, rounds - 1));
  // A few rounds in quick succession, as during set-up, do not predict a daily rate.
  return rounds > 1 && nowMs - sinceMs >= DAY_MS ? (sum(first, today + 1) * DAY_MS) / tookMs : 0;
}

const total = (days: readonly DayTotal[], what: 'units' | 'rounds'): number =>
  days.reduce((sum, day) => sum + day[what], 0);

const formatDay = (day: number): string => new Date(day * DAY_MS).toISOString().slice(0, 10);
