/** Determines whether the privacy budget prevents further vector rounds, so that a trainer does not wait in vain. */
import { type ClusterBudget } from '@secagg/client';
import { rhoToBudgetUnits } from '@secagg/dp-noise';
import { availableAt, ledgerBalance } from '@secagg/dp-noise/internal/ledger/window';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { bindingBudget, type BudgetSources } from './budget';
import { getRouterState } from './router-state';
import { type InsufficientBudget } from '../conditions/round-conditions';

/** A caller keeps waiting if the budget returns this soon. */
const ACCEPTABLE_WAIT_MS = HOUR_MS;

/** @param report the coordinator's latest budget report. It is unverified, so it may only inform the caller. */
export function findExhaustedBudget(
  router: BudgetSources,
  report: ClusterBudget | undefined,
): InsufficientBudget | undefined {
  // A round in progress is charged at its worst case, and part of that charge may return within seconds.
  if (!report || report.rho.open > 0 || !router.store.journal.hasBegun) return undefined;
  const nowMs = router.now();
  const isClusterWide = report.refusal?.code === 'budget_exhausted';
  const clusterAt = report.refusal?.available_at;
  const availableAtMs = isClusterWide
    ? (clusterAt && Date.parse(clusterAt)) || null
    : findOwnAvailability(router, report.next_round_rho ?? 0, nowMs);
  if (availableAtMs !== null && availableAtMs < nowMs + ACCEPTABLE_WAIT_MS) return undefined;
  return { isClusterWide, availableAtMs };
}

function findOwnAvailability(
  router: Pick<BudgetSources, 'config' | 'context' | 'store'>,
  roundRho: number,
  nowMs: number,
): number | null {
  const { ledger } = getRouterState(router.store);
  const budget = bindingBudget(router);
  if (roundRho === 0 || ledgerBalance(ledger, budget, nowMs).openUnits > 0) return nowMs;
  return availableAt(ledger, budget, rhoToBudgetUnits(roundRho), nowMs);
}
