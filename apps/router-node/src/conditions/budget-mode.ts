/** Warns if the fleet plans its rounds for the budget mode `event`, but this node enforces `window`. */
import { type RouterPrivacy } from '@secagg/coordinator-api/shared-status';
import { type Condition } from '@secagg/conditions/condition';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { type ClusterPolicy } from '@secagg/schema';
import { DAY_MS } from '../store/retention-limits';
import { budgetModeDiffers } from './round-conditions';

export function checkBudgetMode(
  policy: Pick<ClusterPolicy, 'budget_protects' | 'max_round_rho_units' | 'periods'> | undefined,
  privacy: Pick<RouterPrivacy, 'protects' | 'budget_rho' | 'window_days'> | null,
): Condition[] {
  if (policy?.budget_protects !== 'event' || privacy?.protects !== 'window') return [];
  const rounds = Math.floor(privacy.budget_rho / unitsToRho(policy.max_round_rho_units));
  const days = privacy.window_days ?? Infinity;
  if (rounds * (policy.periods?.min_ms ?? 0) >= days * DAY_MS || rounds === Infinity) return [];
  return [budgetModeDiffers({ rounds, days })];
}
