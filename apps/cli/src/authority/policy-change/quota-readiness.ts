/**
 * Checks that a running fleet can read a policy with quotas, before `secagg fleet policy --quotas on` signs it.
 *
 * That command also works on an offline machine, and has no `--force`. It therefore rejects only the parties that it can
 * reach, and warns about the others.
 */
import { type Overview } from '@secagg/client';
import { SecaggError } from '@secagg/schema';
import { CommandError } from '../../output';
import { withCoordinator } from '../../services';
import { type FleetDirectory } from '../directory/fleet-directory';
import { coordinatorUrl } from '../directory/fleet-lookup';
import { type PolicyChangeOptions } from './change-policy';
import { listOldNodes } from './old-nodes';
import { hasQuotas } from '../policy/owners/quotas';
import { findSignedCluster } from '../policy/signed-terms/configured-terms';

const RELEASE = '0.13.0';

/**
 * Returns warnings about the parties that it could not check. A dry run also reports old nodes as a warning.
 * @throws CommandError if the options add quotas, and the coordinator or a connected node is too old for them
 */
export async function checkQuotaReadiness(options: PolicyChangeOptions): Promise<string[]> {
  if (!addsQuotas(options)) return [];
  const overview = await fetchOverview(options.dir);
  if (typeof overview === 'string')
    return [
      `could not check the releases of the coordinator and the nodes (${overview}); make sure that they run ` +
        `${RELEASE} or later before you publish this policy`,
    ];

  const suspected = listOldNodes(overview, RELEASE);
  const absent = new Set(overview.contacts?.filter(({ in_contact }) => in_contact === false).map(({ party }) => party));
  const old = suspected.filter((id) => !absent.has(id));
  const unchecked = suspected.filter((id) => absent.has(id));
  const warnings: string[] = [];
  if (old.length > 0) {
    const problem = `these nodes are older than ${RELEASE}, or are still connecting: ${old.join(', ')}`;
    if (!options.dryRun) throw new CommandError(`${problem}; upgrade or revoke them, and repeat the command`);
    warnings.push(problem);
  }
  if (unchecked.length > 0)
    warnings.push(
      `could not check these nodes, because they are not connected: ${unchecked.join(', ')}; they miss every round ` +
        `unless they run ${RELEASE} or later`,
    );
  return warnings;
}

/** Returns false for a cluster without signed pairs, because signing the policy rejects the option anyway. */
function addsQuotas({ dir: directory, cluster: id, quotas }: PolicyChangeOptions): boolean {
  if (quotas !== 'on' || id === undefined) return false;
  const cluster = findSignedCluster(directory, directory.record().clusters[id]?.hash);
  return cluster?.layout?.pairs !== undefined && !hasQuotas(cluster);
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
