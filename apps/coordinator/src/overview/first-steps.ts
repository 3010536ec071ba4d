import { type Condition } from '@secagg/conditions/condition';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { fleetForming, noRouters } from '../conditions/fleet-conditions';
import { listRosterRouters } from '../fleet/routers';

/**
 * Reports a fleet that still waits for its first nodes.
 * @param needed The number of routers that a round needs.
 * @param others The fleet's other conditions.
 */
export function checkFirstSteps(
  { view, latestRound }: CoordinatorState,
  needed: number,
  others: readonly Condition[],
): Condition[] {
  const routers = listRosterRouters(view).length;
  const isForming = latestRound.size === 0 && others.some(({ reason }) => reason === 'members_unknown');
  if (routers > 0 && !isForming) return [];
  const { committee, clusters } = view.policy;
  const named = new Set([...committee.candidates, ...clusters.flatMap(({ members }) => members)]);
  const facts = { routers, needed, absent: [...named].filter((id) => !view.certificates.has(id)) };
  return [routers === 0 ? noRouters(facts) : fleetForming(facts)];
}
