/**
 * Reports a cluster's privacy budget to the operator, as an HTTP response and as metrics. The coordinator's ledger is
 * advisory, because each node enforces the budget with its own ledger.
 *
 * The ledger counts in budget units, and the reports convert them to rho and epsilon. round-cost.ts predicts the cost
 * of the next round, and budget-forecast.ts predicts how long the budget will last.
 */
import { type ClusterBudget } from '@secagg/coordinator-api/coordinator/replies';
import { type Budget, type LedgerState, rhoToBudgetUnits, rhoToEpsilon } from '@secagg/dp-noise';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { getSecondsUntilDay } from '@secagg/dp-noise/internal/ledger/outlook';
import { type Balance, ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import { type BudgetFigures } from '@secagg/metrics';
import { checkRoom, clusterLedger } from '@secagg/protocol/internal/core/coordinator/ledger';
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { type CoordinatorState, type PastRounds } from '@secagg/protocol/internal/core/coordinator/state';
import {
  breaksPromise,
  clusterBudget,
  protectionStatement,
  whileCounted,
} from '@secagg/protocol/internal/core/round/budget';
import { describeSampling, windowEpsilon } from '@secagg/protocol/internal/stored-rounds/sampled-ledger';
import { type ClusterPolicy, SecaggError } from '@secagg/schema';
import { type ClusterPlan, type TriggeredCluster } from '../cluster-config';
import { findCluster, requireCluster } from '../fleet/routers';
import { describeForecast, predictOutlook, predictRemainingRounds } from './budget-forecast';
import { estimateCost, withTargetCost } from './round-cost';

/** The state of a cluster's budget at one time. */
interface Account {
  readonly budget: Budget;
  readonly ledger: LedgerState;
  readonly balance: Balance;
  /** The latest round without noise, for as long as it voids the privacy guarantee. */
  readonly noiselessRound: PastRounds['exact'];
  /** Present for as long as any sampled round counts against the budget. */
  readonly sampledRounds: PastRounds['sampled'];
}

export function getAccount(state: CoordinatorState, policy: ClusterPolicy, nowMs: number): Account {
  const budget = clusterBudget(policy);
  const ledger = clusterLedger(state, policy.cluster);
  const { exact, sampled } = pastRounds(state, policy.cluster);
  return {
    budget,
    ledger,
    balance: ledgerBalance(ledger, budget, nowMs),
    noiselessRound: breaksPromise(exact, budget, nowMs),
    sampledRounds: whileCounted(sampled, budget, nowMs),
  };
}

const unitsToEpsilon = (units: number, delta: number): number => rhoToEpsilon(unitsToRho(units), delta);

/**
 * Builds the response of a cluster's budget route.
 * @param warnings Warnings about configured rounds that do not fit the policy.
 * @throws SecaggError `not_found` if the policy does not list the cluster
 */
export function buildBudgetReport(
  state: CoordinatorState,
  cluster: TriggeredCluster,
  warnings: string[],
  nowMs: number,
): ClusterBudget {
  const { plan } = cluster;
  const policy = requireCluster(state.view, plan.cluster);
  const account = getAccount(state, policy, nowMs);
  const { budget, balance, noiselessRound, sampledRounds } = account;
  const delta = 1 / plan.privacy.deltaInverse;
  const outlook = predictOutlook(state, cluster, account, nowMs);
  // The policy of an unconverted cluster can still have the unit `router` for reward signals.
  const signalUnit = policy.privacy_units.includes('request') ? 'request' : 'router';
  const guarantee = protectionStatement(budget, plan.vector ? plan.privacy.unit : signalUnit, noiselessRound);
  return {
    cluster: plan.cluster,
    protects: balance.protects,
    // After a round without noise, there is no guarantee for sampling to qualify.
    ...describeSampling(guarantee, noiselessRound ? undefined : sampledRounds, delta),
    without_noise: noiselessRound?.round ?? null,
    rho: convertAmounts(account, unitsToRho),
    epsilon: {
      delta,
      ...convertAmounts(account, (units) => unitsToEpsilon(units, delta)),
      // These two can include sampled rounds, which need their own conversion to epsilon.
      spent: windowEpsilon(balance.spentUnits, delta, sampledRounds),
      open: windowEpsilon(balance.openUnits, delta, sampledRounds),
    },
    window_days: budget.window === 'lifetime' ? null : budget.window.days,
    rounds: balance.rounds,
    remaining_rounds: predictRemainingRounds(state, cluster, balance),
    ...previewNextRound(state, plan, policy, nowMs),
    outlook,
    forecast: describeForecast(state, cluster, account, nowMs),
    warnings,
  };
}

/**
 * Converts the account's amounts from budget units. `open` is the part of `spent` that is charged at the worst case and
 * awaits an outcome. `request` is the highest total charged to a single request.
 */
function convertAmounts({ budget, balance }: Account, convert: (units: number) => number): ClusterBudget['rho'] {
  return {
    budget: convert(budget.units),
    spent: convert(balance.spentUnits),
    open: convert(balance.openUnits),
    request: convert(balance.requestUnits),
    remaining: convert(balance.remainingUnits),
  };
}

/** Returns the target cost of the next round (null without noise), or the reason that it could not be announced. */
function previewNextRound(
  state: CoordinatorState,
  plan: ClusterPlan,
  policy: ClusterPolicy,
  nowMs: number,
): Pick<ClusterBudget, 'next_round_rho' | 'refusal'> {
  try {
    const { rho } = withTargetCost(state, plan, nowMs).privacy;
    if (rho === 'unsafe-none') return { next_round_rho: null, refusal: null };
    const { chargeUnits } = estimateCost(state.view, plan, rhoToBudgetUnits(rho));
    checkRoom(state, policy, chargeUnits, nowMs);
    return { next_round_rho: rho, refusal: null };
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    const { availableAtMs } = error.details;
    const availableAt = typeof availableAtMs === 'number' ? new Date(availableAtMs).toISOString() : null;
    return { next_round_rho: null, refusal: { code: error.code, available_at: availableAt } };
  }
}

/** Returns budget metrics for each configured cluster in the policy, with epsilon computed at the plan's delta. */
export function computeBudgetMetrics(
  state: CoordinatorState,
  clusters: readonly TriggeredCluster[],
  nowMs: number,
): Map<string, BudgetFigures> {
  const metrics = new Map<string, BudgetFigures>();
  for (const cluster of clusters) {
    const { plan } = cluster;
    const policy = findCluster(state.view, plan.cluster);
    if (!policy) continue;
    const account = getAccount(state, policy, nowMs);
    const { budget, balance, noiselessRound, sampledRounds } = account;
    const endDate = predictOutlook(state, cluster, account, nowMs)?.runs_out;
    const delta = 1 / plan.privacy.deltaInverse;
    metrics.set(plan.cluster, {
      spent: noiselessRound ? Infinity : windowEpsilon(balance.spentUnits, delta, sampledRounds),
      remaining: unitsToEpsilon(balance.remainingUnits, delta),
      request: noiselessRound ? Infinity : unitsToEpsilon(balance.requestUnits, delta),
      usedRatio: balance.spentUnits / budget.units,
      protects: balance.protects,
      endsInSeconds: endDate ? getSecondsUntilDay(endDate, nowMs) : undefined,
    });
  }
  return metrics;
}
