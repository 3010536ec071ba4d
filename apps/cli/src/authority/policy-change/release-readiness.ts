/**
 * Checks that a running fleet can read the terms that a policy adds, before `secagg fleet policy` signs it.
 *
 * That command also works on an offline machine, and has no `--force`. It therefore rejects only the parties that it can
 * reach, and warns about the others.
 */
import { type Overview } from '@secagg/client';
import { findRequiredRelease } from '@secagg/protocol/internal/policy/releases';
import { SecaggError } from '@secagg/schema';
import { CommandError } from '../../base/output';
import { withCoordinator } from '../../requests/clients';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { coordinatorUrl } from '../../fleet-directory/fleet-lookup';
import { type PolicyChangeOptions, prepareChange } from './change-policy';
import { findOldNodes } from './old-nodes';

/**
 * Returns warnings about the parties that it could not check. A dry run also reports old nodes as a warning.
 * @throws CommandError if the options add a term and a node is known to be too old for it
 */
export async function checkReleaseReadiness(
  directory: FleetDirectory,
  options: PolicyChangeOptions,
): Promise<string[]> {
  const findRelease = (): string | undefined =>
    directory.document('policy') &&
    findRequiredRelease(directory.policy(), prepareChange(directory, options).next.terms);
  // The lock is released while the command waits for the coordinator, so that the maintainer can continue.
  const release = options.dryRun ? findRelease() : await directory.withLock(findRelease);
  if (!release) return [];
  const overview = await fetchOverview(directory);
  const nodes = typeof overview === 'string' ? undefined : findOldNodes(overview, release);
  if (!nodes) {
    const cause = typeof overview === 'string' ? overview : 'the coordinator does not report them';
    return [
      `could not check the releases of the nodes (${cause}); make sure that every party runs ${release} or ` +
        'later before you publish this policy',
    ];
  }

  const { old, unknown } = nodes;
  const warnings: string[] = [];
  if (old.length > 0) {
    const problem = `these nodes are older than ${release}: ${old.join(', ')}`;
    if (!options.dryRun) throw new CommandError(`${problem}; upgrade or revoke them, and repeat the command`);
    warnings.push(problem);
  }
  if (unknown.length > 0)
    warnings.push(
      `could not check these nodes, because they are not connected: ${unknown.join(', ')}; they miss every round ` +
        `unless they run ${release} or later`,
    );
  return warnings;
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
