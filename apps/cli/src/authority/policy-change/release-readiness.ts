/**
 * Checks that a running fleet can read a policy with quotas or a limit on scores, before `secagg fleet policy`
 * signs it.
 *
 * That command also works on an offline machine, and has no `--force`. It therefore rejects only the parties that it can
 * reach, and warns about the others.
 */
import { type Overview } from '@secagg/client';
import { SecaggError } from '@secagg/schema';
import { CommandError } from '../../base/output';
import { withCoordinator } from '../../requests/clients';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { coordinatorUrl } from '../../fleet-directory/fleet-lookup';
import { type PolicyChangeOptions } from './change-policy';
import { listOldNodes, type RequiredRelease } from './old-nodes';
import { findSignedCluster } from '../policy/signed-terms/configured-terms';

/**
 * Returns warnings about the parties that it could not check. A dry run also reports old nodes as a warning.
 * @throws CommandError if the options add a term for which the coordinator or a connected node is too old
 */
export async function checkReleaseReadiness(options: PolicyChangeOptions): Promise<string[]> {
  const release = findRequiredRelease(options);
  if (!release) return [];
  const overview = await fetchOverview(options.dir);
  if (typeof overview === 'string')
    return [
      `could not check the releases of the coordinator and the nodes (${overview}); make sure that they run ` +
        `${release} or later before you publish this policy`,
    ];

  const suspected = listOldNodes(overview, release);
  const absent = new Set(overview.contacts?.filter(({ in_contact }) => in_contact === false).map(({ party }) => party));
  const old = suspected.filter((id) => !absent.has(id));
  const unchecked = suspected.filter((id) => absent.has(id));
  const warnings: string[] = [];
  if (old.length > 0) {
    const problem = `these nodes are older than ${release}, or are still connecting: ${old.join(', ')}`;
    if (!options.dryRun) throw new CommandError(`${problem}; upgrade or revoke them, and repeat the command`);
    warnings.push(problem);
  }
  if (unchecked.length > 0)
    warnings.push(
      `could not check these nodes, because they are not connected: ${unchecked.join(', ')}; they miss every round ` +
        `unless they run ${release} or later`,
    );
  return warnings;
}

/** Returns undefined if the options add no such term, or if the cluster has no signed pairs and so rejects them. */
function findRequiredRelease(options: PolicyChangeOptions): RequiredRelease | undefined {
  const { dir: directory, cluster: id, quotas, maxScoresPerPair: scores } = options;
  if (id === undefined || (quotas !== 'on' && typeof scores !== 'number')) return undefined;
  const pairs = findSignedCluster(directory, directory.record().clusters[id]?.hash)?.layout?.pairs;
  if (!pairs) return undefined;
  if (typeof scores === 'number' && pairs.max_scores === undefined) return '0.18.0';
  return quotas === 'on' && pairs.quota === undefined ? '0.13.0' : undefined;
}

/** Returns the cause if the overview is unavailable. */
async function fetchOverview(directory: FleetDirectory): Promise<Overview | string> {
  if (!directory.record().coordinator) return 'this directory does not record a coordinator';
  try {
    const url = coordinatorUrl(undefined, directory);
    return await withCoordinator(url, { directory }, (client) => client.overview({ attempts: 1 }));
  } catch (error) {
    if (error instanceof SecaggError) return error.message;
    throw error;
  }
}
