/** Reads the owners of a cluster and the protections that its operator has declined, which a policy does not show. */
import { type Owners } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { type SignedCluster } from '@secagg/protocol/internal/policy/draft';
import { listDeclined, listMissing, type NamedProtection } from '@secagg/protocol/internal/policy/protections';
import { hasOneOwnerLimit } from '@secagg/protocol/internal/policy/terms/request-limit';
import { type ClusterPolicy } from '@secagg/schema';
import { REQUESTS_PER_PAIR } from '@secagg/schema/internal/layout/signed-pairs';
import { readChoices } from '../../fleet-directory/cluster-choices';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';

/**
 * Lists the options with which the operator has declined protections for a cluster. A directory from before 0.19.0 has
 * no record of them, but shows the options that created its first cluster.
 */
function readDeclined(directory: FleetDirectory, { cluster: hash, layout }: ClusterPolicy): string[] {
  const { clusters, init_options: created = {} } = directory.record();
  const isFirst = Object.entries(clusters).some(([id, known]) => id === created['--cluster'] && known.hash === hash);
  const revealed = listDeclined({
    ...(isFirst && created),
    '--readers': created['--readers'],
    '--dev': created['--dev'] ?? created['--local'],
    // Every release has signed pairs without proofs only on request.
    '--verified-inputs': layout?.pairs?.proofs === false ? 'off' : undefined,
  });
  return [...revealed.map(({ declinedBy }) => declinedBy), ...readChoices(directory, hash).declined];
}

/** Returns undefined if the cluster has no signed pairs, or if the directory does not show who owns its routers. */
export function findOwners(directory: FleetDirectory, { cluster: hash, layout }: ClusterPolicy): Owners | undefined {
  if (!layout?.pairs) return undefined;
  const chosen = readChoices(directory, hash).owners;
  if (chosen) return chosen;
  const { owners: latest, clusters } = directory.record();
  if (latest && Object.keys(clusters).length === 1) return latest;
  // The latest `--owners` may have been for another cluster, so a default limit per pair is better evidence.
  if (layout.pairs.max_requests === REQUESTS_PER_PAIR.several) return 'several';
  return hasOneOwnerLimit(layout.pairs) ? 'one' : latest;
}

/** Lists the protections that are recommended for these owners, and that the cluster neither has nor has declined. */
export function listMissingProtections(
  directory: FleetDirectory,
  signed: SignedCluster,
  owners: Owners,
): NamedProtection[] {
  return listMissing(signed, owners, readDeclined(directory, signed.cluster));
}
