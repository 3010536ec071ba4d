/** Detects a fleet of several owners that has outgrown its committee, which never grows automatically. */
import { type Condition } from '@secagg/conditions/condition';
import { type FleetView, leastColluders, listEligibleRouters } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { recommendCommittee } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { type ClusterPolicy } from '@secagg/schema';
import { REQUESTS_PER_PAIR } from '@secagg/schema/internal/layout/signed-pairs';
import { smallCommittee } from '../conditions/fleet-conditions';
import { listRosterRouters } from '../fleet/routers';

/** From this size, the larger committee adds only about a tenth to the noise of a recommended fleet. */
const MIN_ROUTERS = 10;
const LARGER = recommendCommittee({ owners: 'several', nodes: Infinity });

/** The policy does not record `--owners several`, so this relies on the terms that it selects, and on the roster. */
function hasSeveralOwners(view: FleetView, policy: ClusterPolicy): boolean {
  const pairs = policy.layout?.pairs;
  if (pairs?.minimum || pairs?.max_requests === REQUESTS_PER_PAIR.several) return true;
  const organisations = listEligibleRouters(view, policy).map((id) => view.certificates.get(id)?.organisation);
  return new Set(organisations).size > 1;
}

/** Returns the factor by which the noise of a round at the signed minimum grows, because more members may collude. */
function computeNoiseFactor({ policy: { committee } }: FleetView, policy: ClusterPolicy): number {
  const honest = Math.max(1, policy.min_participants_per_group - leastColluders(committee, policy));
  return Math.sqrt(honest / Math.max(1, honest - (LARGER.threshold - committee.threshold)));
}

export function checkCommitteeSize(view: FleetView): Condition[] {
  const { threshold } = view.policy.committee;
  const routers = listRosterRouters(view).length;
  if (threshold >= LARGER.threshold || routers < MIN_ROUTERS) return [];
  const { clusters } = view.policy;
  if (!clusters.some((policy) => hasSeveralOwners(view, policy))) return [];
  const factor = Math.max(...clusters.map((policy) => computeNoiseFactor(view, policy)));
  return [smallCommittee({ routers, threshold, larger: LARGER, noisePercent: Math.ceil(100 * (factor - 1)) })];
}
