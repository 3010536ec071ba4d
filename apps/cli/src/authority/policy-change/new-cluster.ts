/** Chooses the defaults of a cluster that `secagg fleet policy` adds to an existing fleet. */
import { DEFAULT_OWNERS } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { type FleetPolicy } from '@secagg/schema';
import { UsageError } from '../../base/output';
import { type FleetRecord } from '../../fleet-directory/fleet-record';
import { checkCatalogue } from '../policy/catalogue-names';
import { type NextPolicyOptions, rejectAmbiguousCluster } from '../policy/next-policy';

/**
 * Gives the cluster the terms that `fleet init` would sign for the fleet's owners.
 * @throws UsageError if the cluster would be public by default, or needs models
 */
export function addClusterDefaults(
  options: NextPolicyOptions & { readonly cluster: string },
  { clusters, owners = DEFAULT_OWNERS, init_options: initOptions }: FleetRecord,
  policy: FleetPolicy,
): NextPolicyOptions {
  // A misspelt name has its own error.
  if (!options.new) rejectAmbiguousCluster(clusters, policy, options.cluster, options.salt);
  if (!policy.readers && !options.readers)
    throw new UsageError(
      'anyone can read the results of this fleet, and so could read those of a new cluster; pass --readers members to ' +
        'restrict every cluster, or --readers anyone',
    );
  if (options.unit === 'router' || options.unit === 'example') {
    if (options.models) throw new UsageError(`--unit ${options.unit} is for vectors, and excludes --models`);
    return options;
  }
  if (!options.models)
    throw new UsageError(
      `the fleet has no cluster named ${options.cluster}; to add it, pass --models, or --unit router or example for vectors`,
    );
  checkCatalogue(options.models, options.tasks);
  return { periods: !initOptions?.['--dev'], ...options, owners };
}
