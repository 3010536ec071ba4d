/** Predicts how a cluster's plan will spend the budget, for the coordinator's own outlook and for those of its nodes. */
import { type BudgetOutlook, type ClusterBudget } from '@secagg/coordinator-api/coordinator/replies';
import { type Budget, type LedgerState, rhoToBudgetUnits } from '@secagg/dp-noise';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { countRemainingRounds, windowMs } from '@secagg/dp-noise/internal/ledger/allocation';
import { computeBudgetOutlook, type Schedule } from '@secagg/dp-noise/internal/ledger/outlook';
import { type Balance } from '@secagg/dp-noise/internal/ledger/window';
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { type TriggeredCluster } from '../cluster-config';
import { estimateCost, estimateNextCost, withTargetCost } from './round-cost';

interface Account {
  readonly budget: Budget;
  readonly ledger: LedgerState;
}

const findInterval = ({ trigger }: TriggeredCluster) => (trigger.kind === 'interval' ? trigger : undefined);

/** Returns how the coordinator keeps every round within the budget, or `none` if it does not. */
function findPacing(
  state: CoordinatorState,
  cluster: TriggeredCluster,
  { window }: Budget,
): 'none' | 'spread' | 'decay' {
  const { rho } = cluster.plan.privacy;
  const allocation = typeof rho === 'object' ? rho : undefined;
  if (allocation?.kind === 'decay') return 'decay';
  const interval = findInterval(cluster);
  if (!interval || window === 'lifetime') return 'none';
  if (allocation?.kind !== 'horizon') return interval.spreadBudget ? 'spread' : 'none';
  return allocation.rounds * interval.everyMs >= windowMs(window.days) ? 'spread' : 'none';
}

/** Projects the schedule if it has an interval and a fixed target, and otherwise the spending of recent days. */
export function predictOutlook(
  state: CoordinatorState,
  cluster: TriggeredCluster,
  { ledger, budget }: Account,
  nowMs: number,
): BudgetOutlook | null {
  const { plan } = cluster;
  const nextCost = estimateNextCost(state, plan);
  const interval = findInterval(cluster);
  const past = pastRounds(state, plan.cluster);
  let schedule: Schedule | undefined;
  if (interval && nextCost)
    schedule = { ...interval, costUnits: nextCost.costUnits, nextAtMs: past.announcedAtMs + interval.everyMs };
  const outlook = computeBudgetOutlook(ledger, budget, nextCost?.chargeUnits ?? 0, nowMs, past, schedule);
  if (!outlook) return null;
  // The projection assumes that rounds continue indefinitely, so end it today for a schedule that stops. Today is the
  // last point of `past`, and also the first point of every projection.
  if (plan.maxRounds !== undefined) return { ...outlook, ahead: outlook.past.slice(-1), runs_out: null };
  return findPacing(state, cluster, budget) === 'none' ? outlook : { ...outlook, runs_out: null };
}

/** Returns null unless the plan's rounds have a fixed charge, and continue for as long as the budget allows. */
export function predictRemainingRounds(
  state: CoordinatorState,
  { plan }: TriggeredCluster,
  balance: Balance,
): number | null {
  const cost = plan.maxRounds === undefined ? estimateNextCost(state, plan) : undefined;
  return cost ? countRemainingRounds(balance, cost.chargeUnits) : null;
}

/** Returns the cost of the next round, or undefined if it has no noise or no valid target. */
function estimateAllocatedCost(
  state: CoordinatorState,
  { plan }: TriggeredCluster,
  ledger: LedgerState,
  nowMs: number,
) {
  return unlessRefused(() => {
    const { rho } = withTargetCost(state, plan, nowMs).privacy;
    return rho === 'unsafe-none' ? undefined : estimateCost(state.view, plan, rhoToBudgetUnits(rho), ledger.settled);
  });
}

/** Returns the inputs with which a node predicts the end of its own budget. */
export function describeForecast(
  state: CoordinatorState,
  cluster: TriggeredCluster,
  { ledger, budget }: Account,
  nowMs: number,
): ClusterBudget['forecast'] {
  if (cluster.plan.maxRounds !== undefined) return null;
  const cost = estimateNextCost(state, cluster.plan) ?? estimateAllocatedCost(state, cluster, ledger, nowMs);
  if (!cost) return null;
  const pacing = findPacing(state, cluster, budget);
  let everyMs = findInterval(cluster)?.everyMs ?? null;
  // Deferrals lengthen the average interval until the rounds of one window fit the budget.
  if (everyMs !== null && pacing === 'spread' && budget.window !== 'lifetime' && budget.protects !== 'event')
    everyMs = Math.max(everyMs, Math.ceil(Math.min(1, cost.costUnits / budget.units) * windowMs(budget.window.days)));
  return { charge_rho: unitsToRho(cost.chargeUnits), cost_rho: unitsToRho(cost.costUnits), every_ms: everyMs, pacing };
}
