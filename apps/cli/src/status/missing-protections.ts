/** Detects the clusters with signed pairs that lack a protection. Only the fleet directory knows which were declined. */
import { type Overview } from '@secagg/client';
import { type Condition } from '@secagg/conditions/condition';
import { DEFAULT_OWNERS } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { hasPairs } from '../authority/policy/pair-cluster';
import { findOwners, listMissingProtections } from '../authority/policy/protections';
import { fetchPublishedFleet } from '../authority/publishing/published-fleet';
import { type FleetDirectory } from '../fleet-directory/fleet-directory';
import { clusterName } from '../fleet-directory/fleet-lookup';
import { protectionsMissing } from './conditions';

/** Reports nothing unless the directory belongs to the coordinator's fleet. */
export async function checkProtections(
  directory: FleetDirectory,
  url: string,
  { fleet, documents, clusters }: Overview,
): Promise<Condition[]> {
  if (directory.findRecord()?.fleet !== fleet || !directory.document('policy')) return [];
  const local = directory.policy();
  // Only the published policy protects anything, and this directory may be ahead of it or behind it.
  const policy =
    local.version === documents.policy ? local : ((await fetchPublishedFleet(directory, url))?.policy ?? local);
  const served = new Set<string>(clusters.map(({ cluster }) => cluster));
  return policy.clusters.flatMap((cluster) => {
    if (!hasPairs(cluster) || !served.has(cluster.cluster)) return [];
    const owners = findOwners(directory, cluster) ?? DEFAULT_OWNERS;
    const missing = listMissingProtections(directory, { policy, cluster }, owners);
    return missing.length > 0
      ? [protectionsMissing({ cluster: clusterName(cluster.cluster, directory), missing })]
      : [];
  });
}
