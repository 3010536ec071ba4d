/** Checks that the nodes support the new terms, and then signs and publishes them. */
import { clusterName, coordinatorUrl, onlyCluster } from '../directory/fleet-lookup';
import { CommandError, type CommandOutput, UsageError, addWarnings } from '../../output';
import { MINIMUM_HINT, OWNERS_HINT } from './owners/options';
import { chooseUpgradeOptions, describeOldNodes, fetchRunningPlan, warnAboutSharedFile } from './owners/upgrade';
import { findSignedCluster } from './signed-terms/configured-terms';
import { signAndPublish } from '../publishing/publish';
import { withCoordinator } from '../../services';
import { applyPolicyOptions } from './next-policy';

type UpgradeOptions = Parameters<typeof applyPolicyOptions>[0] & {
  readonly coordinator?: string;
  readonly force?: true;
};

export async function upgradeFleet({ coordinator, force, ...options }: UpgradeOptions, output: CommandOutput) {
  const { dir: directory, owners, readers } = options;
  // A coordinator's advice names the cluster by its hash.
  const cluster = clusterName(options.cluster ?? onlyCluster(directory), directory);
  const changesRounds = Boolean(
    owners ?? options.input ?? options.measures ?? options.periods ?? options.minRoutersPerPair,
  );
  if (!changesRounds && !readers)
    throw new UsageError(
      'pass --owners one|several or --readers members|anyone; or pass --input requests, or --input signals if any router sends precomputed signals',
    );
  if (!Object.hasOwn(directory.record().clusters, cluster))
    throw new UsageError(`${directory.path} has no cluster named ${cluster}; see secagg fleet show`);
  const url = coordinatorUrl(coordinator, directory);
  const { hash } = directory.record().clusters[cluster];
  // Signed pairs and signed reads came with the same release.
  const needsPairs = owners !== undefined || readers === 'members';
  const needsVersion2 = (options.minRoutersPerPair ?? 1) > 1 || options.measures?.includes('speed');
  const release = needsVersion2 ? '0.8.0' : needsPairs ? '0.7.0' : '0.6.0';
  const oldNodes =
    (changesRounds || needsPairs) &&
    (await withCoordinator(url, { directory }, (client) => describeOldNodes(client, release)));
  if (oldNodes && !force && !options.dryRun)
    throw new CommandError(`${oldNodes}; upgrade, start or revoke them, or pass --force`);
  const plan =
    owners && (await withCoordinator(url, { directory }, (client) => fetchRunningPlan(client, directory, hash)));
  const warnings = [...(oldNodes ? [oldNodes] : []), ...(owners ? warnAboutSharedFile(directory, owners) : [])];
  const sign = (): object => {
    const { implied, differences = [] } = owners && plan ? chooseUpgradeOptions(directory, hash, owners, plan) : {};
    // The result appears only after the policy is signed and published.
    if (!options.dryRun) for (const difference of differences) output.err(`Warning: ${difference}`);
    const listed = output.isReadable && !options.dryRun ? warnings : [...differences, ...warnings];
    const minimum = options.minRoutersPerPair ?? findSignedCluster(directory, hash)?.layout?.pairs?.minimum;
    const hint = {
      ...(!owners && !directory.record().owners && { recommendation: OWNERS_HINT }),
      ...(owners === 'several' && minimum === undefined && { recommendation: MINIMUM_HINT }),
    };
    return addWarnings({ ...applyPolicyOptions({ ...implied, ...options, cluster }), ...hint }, listed);
  };
  return options.dryRun ? sign() : signAndPublish(directory, coordinator, sign);
}
