/** Warns the operator about the changes of a policy that the members must consent to. */
import { existsSync } from 'node:fs';
import { type PolicyTerms } from '@secagg/protocol/internal/core/fleet/authority';
import { getReliedTerms, listTermsNeedingConsent } from '@secagg/protocol/internal/policy/weaker-terms';
import { type ClusterPolicy } from '@secagg/schema';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { clusterName, isLocalFleet } from '../../fleet-directory/fleet-lookup';
import { countMembers, listRosterRouters } from '../signing/period-minimum';

/** Returns a warning for each cluster whose terms become weaker, because a term of the fleet applies to all of them. */
export function warnAboutConsent(directory: FleetDirectory, before: PolicyTerms, after: PolicyTerms): string[] {
  const routers = listRosterRouters(directory);
  // An invited router has already accepted the terms if it has run `secagg join`.
  const members = [...routers, ...Object.values(directory.record().invitations ?? {}).map(({ id }) => id)];
  // The nodes that `fleet up --local` runs follow the operator without consent.
  const isTrial = isLocalFleet(directory);
  const consenting = members.filter((id) => !isTrial || !existsSync(directory.at('nodes', id)));
  const readTerms = (policy: PolicyTerms, cluster: ClusterPolicy) =>
    getReliedTerms({ policy, cluster, roster: routers });
  return after.clusters.flatMap((cluster) => {
    const earlier = before.clusters.find((other) => other.cluster === cluster.cluster);
    if (!earlier || countMembers(earlier, consenting) === 0) return [];
    const weaker = listTermsNeedingConsent(readTerms(before, earlier), readTerms(after, cluster));
    if (weaker.length === 0) return [];
    return [
      `the members of cluster ${clusterName(cluster.cluster, directory)} must consent to weaker terms, which their ` +
        `nodes report as "${weaker.map(({ change }) => change).join('; ')}"; once this policy is published, each node ` +
        `declines rounds until its owner runs secagg privacy accept ${after.version}, or sets acceptPolicyVersion to ` +
        `${after.version}${isTrial ? '; only the nodes of fleet up --local do not wait' : ''}`,
    ];
  });
}
