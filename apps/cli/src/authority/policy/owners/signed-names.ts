/** Changes the models or tasks of a cluster with signed pairs, by publishing the next policy. */
import { isDeepStrictEqual } from 'node:util';
import { type CoordinatorClient } from '@secagg/client';
import { type ClusterCatalogue, type ClusterPolicy } from '@secagg/schema';
import { GENERAL_TASK } from '@secagg/schema/internal';
import { changePolicy, refreshStatement } from '../../signing/documents';
import { type FleetDirectory } from '../../directory/fleet-directory';
import { clusterName, coordinatorUrl } from '../../directory/fleet-lookup';
import { addWarnings, CommandError, type CommandResult } from '../../../output';
import { signAndPublish } from '../../publishing/publish';
import { withCoordinator } from '../../../services';
import { findSignedCluster } from '../signed-terms/configured-terms';
import { applySignedTerms } from '../signed-terms/options';
import { countClusterRouters } from '../../signing/period-minimum';
import { describeDisk, estimateCapacity, hasPairs, type PairCluster } from './capacity';

export type CatalogueNames = Readonly<Record<'models' | 'tasks', readonly string[]>>;

/** @throws CommandError if the coordinator has no plan for the cluster */
export async function fetchCatalogue(client: CoordinatorClient, hash: string): Promise<ClusterCatalogue> {
  const catalogue = await client.catalogue(hash);
  if (catalogue) return catalogue;
  throw new CommandError(
    `the coordinator has no plan for the cluster ${hash}; add it with secagg cluster apply <file>`,
  );
}

type Edit = (before: CatalogueNames) => readonly string[];

/** Returns true if the edit turns the cluster's names into `names`. */
function leadsTo(edit: Edit, cluster: ClusterPolicy | undefined, names: readonly string[]): boolean {
  try {
    return hasPairs(cluster) && isDeepStrictEqual(new Set(edit(cluster.layout.pairs)), new Set(names));
  } catch (error) {
    if (error instanceof CommandError) return false;
    throw error;
  }
}

/** @param edit returns the new names of `field` */
export async function publishNames(
  { dir: directory, coordinator }: { readonly dir: FleetDirectory; readonly coordinator?: string },
  hash: string,
  field: keyof CatalogueNames,
  edit: Edit,
): Promise<CommandResult> {
  // This also prevents a signature while the coordinator is unreachable, or has no plan for the cluster.
  const { keys } = await withCoordinator(coordinatorUrl(coordinator, directory), { directory }, (client) =>
    fetchCatalogue(client, hash),
  );
  let signedNames: readonly string[] | undefined;
  return signAndPublish(directory, coordinator, (published) => {
    const before = findSignedCluster(directory, hash);
    if (!hasPairs(before)) throw new CommandError('the published policy does not sign pairs; repeat the command');
    const current = before.layout.pairs[field];
    const served = published?.policy.clusters.find(({ cluster }) => cluster === hash);
    // After a conflict with another operator, or a failure to publish, the directory may already have this change.
    const isSigned = isDeepStrictEqual(current, signedNames) || leadsTo(edit, served, current);
    const names = isSigned ? current : edit(before.layout.pairs);
    if (field === 'tasks' && !names.includes(GENERAL_TASK))
      throw new CommandError(`cannot remove the task ${GENERAL_TASK}, because requests without a task count under it`);
    if (names.length === 0) throw new CommandError('cannot remove the last model; add another one first');
    const terms = applySignedTerms(directory.policy(), before.cluster, { [field]: names });
    const after = terms.clusters.find(({ cluster }) => cluster === hash) as PairCluster;
    const capacity = estimateCapacity(terms, after, {
      routers: countClusterRouters(directory, after),
      plannedKeys: keys,
    });
    signedNames = after.layout.pairs[field];
    if (!isDeepStrictEqual(current, signedNames)) {
      changePolicy(directory, directory.authority(), { clusters: terms.clusters });
      refreshStatement(directory);
    }
    const retainsPeriod = isDeepStrictEqual(before.periods?.tasks, after.periods?.tasks);
    return addWarnings(
      { cluster: clusterName(hash, directory), [field]: signedNames, disk: describeDisk(capacity) },
      retainsPeriod ? [] : ['nodes now detect other tasks, so they discard the current period'],
    );
  });
}
