/** Summarises the privacy ledger for the operator. */
import { type RouterPrivacy } from '@secagg/coordinator-api/shared-status';
import { type Budget, rhoToEpsilon } from '@secagg/dp-noise';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { type Balance, ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import {
  breaksPromise,
  effectiveBudget,
  protectionStatement,
  whileCounted,
} from '@secagg/protocol/internal/core/round/budget';
import { describeSampling, windowEpsilon } from '@secagg/protocol/internal/stored-rounds/sampled-ledger';
import { type Node } from '../node';
import { type RouterStore } from '../store/router/router-store';
import { getRouterState } from './router-state';

export interface BudgetSources extends Pick<Node, 'config' | 'context' | 'now'> {
  readonly store: RouterStore;
}

/** Returns the effective budget, which combines the node's own limits with the fleet policy for its cluster. */
export function bindingBudget(router: Pick<BudgetSources, 'config' | 'context' | 'store'>): Budget {
  const { limits } = router.context;
  const policy = getRouterState(router.store).view.policy.clusters.find(
    ({ cluster }) => cluster === router.config.cluster,
  );
  return policy ? effectiveBudget(limits, policy) : limits.budget;
}

/** Describes the class in budget-forecast.ts, which imports this file. */
interface BudgetForecast {
  getSecondsLeft(): number | undefined;
  countRemainingRounds(balance: Balance): number | null;
}

export interface PrivacySources extends BudgetSources {
  readonly budgetForecast: BudgetForecast;
}

export function routerPrivacy(router: PrivacySources): RouterPrivacy {
  const budget = bindingBudget(router);
  const { ledger, exact: newest, sampled: recorded } = getRouterState(router.store);
  const balance = ledgerBalance(ledger, budget, router.now());
  const exact = breaksPromise(newest, budget, router.now());
  const sampled = whileCounted(recorded, budget, router.now());
  const { budgetDelta: delta, requestsPerRequester } = router.config;
  const spent = unitsToRho(balance.spentUnits);
  const request = unitsToRho(balance.requestUnits);
  const remaining = unitsToRho(balance.remainingUnits);
  return {
    protects: balance.protects,
    ...describeSampling(
      protectionStatement(budget, router.config.privacyUnit, exact),
      exact ? undefined : sampled,
      delta,
    ),
    without_noise: exact?.round ?? null,
    budget_rho: unitsToRho(budget.units),
    spent_rho: spent,
    open_rho: unitsToRho(balance.openUnits),
    request_rho: request,
    remaining_rho: remaining,
    remaining_rounds: router.budgetForecast.countRemainingRounds(balance),
    spent_epsilon: windowEpsilon(balance.spentUnits, delta, sampled),
    request_epsilon: rhoToEpsilon(request, delta),
    remaining_epsilon: rhoToEpsilon(remaining, delta),
    delta,
    window_days: budget.window === 'lifetime' ? null : budget.window.days,
    requests_per_requester: requestsPerRequester ?? null,
  };
}

export type BudgetGaugeParts = PrivacySources & Pick<Node, 'metrics'>;

export function updateBudgetGauges(router: BudgetGaugeParts): void {
  const privacy = routerPrivacy(router);
  // A round without noise has no privacy guarantee, whatever the ledger has recorded.
  const hasGuarantee = privacy.without_noise === null;
  const gauges = {
    spent: hasGuarantee ? privacy.spent_epsilon : Infinity,
    remaining: privacy.remaining_epsilon,
    request: hasGuarantee ? privacy.request_epsilon : Infinity,
    protects: privacy.protects,
    usedRatio: privacy.spent_rho / privacy.budget_rho,
    endsInSeconds: router.budgetForecast.getSecondsLeft(),
  };
  router.metrics.privacyBudget(new Map([[router.config.cluster, gauges]]));
}
