/** Warns if the fleet plans its rounds for the budget mode `event`, but this node enforces `window`. */
import { type RouterPrivacy } from '@secagg/client';
import { unitsToRho } from '@secagg/dp-noise';
import { type Problem } from '@secagg/node-feature/warning';
import { type ClusterPolicy } from '@secagg/schema';
import { named } from '../config';
import { DAY_MS } from '../store/retention-limits';

export function checkBudgetMode(
  policy: Pick<ClusterPolicy, 'budget_protects' | 'max_round_rho_units' | 'periods'> | undefined,
  privacy: Pick<RouterPrivacy, 'protects' | 'budget_rho' | 'window_days'> | null,
): Problem[] {
  if (policy?.budget_protects !== 'event' || privacy?.protects !== 'window') return [];
  const rounds = Math.floor(privacy.budget_rho / unitsToRho(policy.max_round_rho_units));
  const days = privacy.window_days ?? Infinity;
  if (rounds * (policy.periods?.min_ms ?? 0) >= days * DAY_MS || rounds === Infinity) return [];
  return [
    {
      reason: 'budget_mode_differs',
      detail:
        "the fleet's policy has the budget mode `event`, but this node enforces `window`, so it can exhaust its " +
        `budget after ${rounds} rounds and then skip rounds ${days === Infinity ? 'permanently' : `for up to ${days} days`}`,
      action:
        `set ${named('budgetProtects')} to event if you accept its weaker guarantee (docs/reference/privacy.md, ` +
        '"Budget modes"); otherwise, ask the fleet\'s operator for `window`',
    },
  ];
}
