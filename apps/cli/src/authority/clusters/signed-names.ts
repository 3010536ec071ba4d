/** Changes the models or tasks of a cluster with signed pairs, by publishing the next policy. */
import { isDeepStrictEqual } from 'node:util';
import { type CoordinatorClient } from '@secagg/client';
import { shellQuote } from '@secagg/host/shell-quote';
import { warnAboutChanges } from '@secagg/protocol/internal/policy/describe-terms';
import { explainOversizedQuotas, hasQuotas } from '@secagg/protocol/internal/policy/terms/quotas';
import { retainRequestLimit } from '@secagg/protocol/internal/policy/terms/request-limit';
import { type ClusterCatalogue, type ClusterPolicy } from '@secagg/schema';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { countListedPairs } from '@secagg/schema/internal/layout/signed-pairs';
import { changePolicy, refreshStatement } from '../signing/documents';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { clusterName, coordinatorUrl } from '../../fleet-directory/fleet-lookup';
import { addWarnings, CommandError, type CommandResult } from '../../base/output';
import { signAndPublish } from '../publishing/publish';
import { withCoordinator } from '../../requests/clients';
import { findLocalPlan, findSignedCluster, haveSameNames } from '../policy/configured-terms';
import { countClusterRouters } from '../signing/period-minimum';
import { type Capacity, describeDisk, estimateCapacity, findCapacityProblem, type Load } from '../policy/capacity';
import { hasPairs, type PairCluster } from '../policy/pair-cluster';
import { planTerms } from '../policy/plan-terms';

export type CatalogueNames = Readonly<Record<'models' | 'tasks', readonly string[]>>;

/** @throws CommandError if the coordinator has no plan for the cluster */
export async function fetchCatalogue(client: CoordinatorClient, hash: string): Promise<ClusterCatalogue> {
  const catalogue = await client.catalogue(hash);
  if (catalogue) return catalogue;
  throw new CommandError(
    `the coordinator has no plan for the cluster ${hash}; add it with secagg cluster apply <file>`,
  );
}

/** Contains only the list that has changed. */
export interface ChangedNames extends Partial<CatalogueNames> {
  readonly cluster: string;
}

/** Returns the new models or the new tasks. Throws a CommandError if the edit does not apply to these names. */
type Edit = (before: CatalogueNames) => readonly string[];

/**
 * Edits the cluster's signed models or tasks, and then signs and publishes the policy.
 * @param edit returns the new names of `field`
 */
export async function publishNames(
  directory: FleetDirectory,
  { coordinator }: { readonly coordinator?: string },
  hash: string,
  field: keyof CatalogueNames,
  edit: Edit,
): Promise<CommandResult<ChangedNames>> {
  // This also prevents a signature while the coordinator is unreachable, or has no plan for the cluster.
  const { keys } = await withCoordinator(coordinatorUrl(coordinator, directory), { directory }, (client) =>
    fetchCatalogue(client, hash),
  );
  // The callback runs again after a conflict with another operator. These are the names that its last run signed.
  let signedNames: readonly string[] | undefined;
  return signAndPublish(directory, coordinator, (published) => {
    const before = findSignedCluster(directory, hash);
    if (!hasPairs(before)) throw new CommandError('the published policy does not sign pairs; repeat the command');
    const currentNames = before.layout.pairs[field];
    const publishedCluster = published?.policy.clusters.find(({ cluster }) => cluster === hash);
    // The directory may already have this change, from the last run or from a command that failed to publish it.
    // Applying the edit again would fail if it removes a name.
    const isApplied =
      isDeepStrictEqual(currentNames, signedNames) || isResultOfEdit(currentNames, edit, publishedCluster);
    const names = isApplied ? currentNames : edit(before.layout.pairs);

    const { after, capacity } = signNames(directory, before, field, names, keys);
    signedNames = after.layout.pairs[field];
    return addWarnings({ cluster: clusterName(hash, directory), [field]: signedNames, disk: describeDisk(capacity) }, [
      ...warnAboutChanges(before, after),
      ...warnAboutLowerLimit(before, after),
    ]);
  });
}

function warnAboutLowerLimit(before: PairCluster, after: PairCluster): string[] {
  const [earlier, limit] = [before, after].map(({ layout }) => layout.pairs.max_requests);
  if (limit === earlier) return [];
  return [`a router now counts up to ${limit} requests per pair instead of ${earlier}, so that the quotas still fit`];
}

/** Returns true if applying the edit to the cluster's signed names gives `names`. */
function isResultOfEdit(names: readonly string[], edit: Edit, cluster: ClusterPolicy | undefined): boolean {
  if (!hasPairs(cluster)) return false;
  try {
    return haveSameNames(edit(cluster.layout.pairs), names);
  } catch (error) {
    if (error instanceof CommandError) return false;
    throw error;
  }
}

/** `planPolicy` has the same check, but its remedy is an option that the commands for names lack. */
function checkQuotasFit(
  directory: FleetDirectory,
  before: PairCluster,
  names: Partial<CatalogueNames>,
  load: Load,
): void {
  if (!hasQuotas(before)) return;
  const { models, tasks } = { ...before.layout.pairs, ...names };
  const count = countListedPairs(models, tasks);
  const limit = retainRequestLimit(before.layout.pairs, count, true);
  const pairs = { ...before.layout.pairs, models: [...models], tasks: [...tasks] };
  const cluster = { ...before, layout: { ...before.layout, pairs } };
  const option = `first run secagg fleet policy --cluster ${shellQuote(clusterName(cluster.cluster, directory))} --requests-per-pair`;
  const problem = explainOversizedQuotas(count, limit, option);
  if (!problem) return;
  // With the default limit, proofs support exactly as many pairs as quotas do, so a lower limit alone would not help.
  const otherProblem = findCapacityProblem(directory.policy(), cluster, load);
  throw new CommandError(otherProblem ? `${problem}. In addition, ${otherProblem}` : problem);
}

/** Checks that rounds can run with the names, and signs the next policy unless the current one already has them. */
function signNames(
  directory: FleetDirectory,
  before: PairCluster,
  field: keyof CatalogueNames,
  names: readonly string[],
  plannedKeys: readonly string[],
): { after: PairCluster; capacity: Capacity } {
  if (field === 'tasks' && !names.includes(GENERAL_TASK))
    throw new CommandError(`cannot remove the task ${GENERAL_TASK}, because requests without a task count under it`);
  if (names.length === 0) throw new CommandError('cannot remove the last model; add another one first');
  const intervalMs = findLocalPlan(directory, before.cluster)?.trigger?.everyMs;
  const load = { routers: countClusterRouters(directory, before), plannedKeys, intervalMs };
  checkQuotasFit(directory, before, { [field]: names }, load);

  const { terms } = planTerms(directory.policy(), before.cluster, { [field]: names }, { nowMs: directory.now() });
  const after = terms.clusters.find(({ cluster }) => cluster === before.cluster) as PairCluster;
  const capacity = estimateCapacity(terms, after, load);
  if (!isDeepStrictEqual(before.layout.pairs[field], after.layout.pairs[field])) {
    changePolicy(directory, directory.authority(), { clusters: terms.clusters });
    refreshStatement(directory);
  }
  return { after, capacity };
}
