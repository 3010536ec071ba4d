/** Finds the terms that members must consent to. A node reports only that it declines, and not which terms it accepted. */
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { findReliedTerms, listWeakerTerms, type ReliedTerms } from '@secagg/protocol/internal/policy/weaker-terms';
import { type ClusterHash } from '@secagg/schema';
import { type WeakenedPolicy } from '../conditions/router-conditions';

/** Compares the active policy with the strongest terms among the earlier policies that the view retains. */
export function describeWeakenedPolicy(view: FleetView, cluster: ClusterHash): WeakenedPolicy {
  const earlier: ReliedTerms[] = [];
  for (let entry = view.previous; entry; entry = entry.previous) earlier.push(findReliedTerms(entry, cluster) ?? {});
  const weaker = listWeakerTerms(earlier, findReliedTerms(view, cluster) ?? {}).filter(({ note }) => !note);
  return { version: view.policy.version, changes: weaker.map(({ change }) => change) };
}
