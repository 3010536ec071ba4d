/** The `fleet upgrade` command, which gives a running cluster a signed layout, and optionally periods. */
import { command } from '../command';
import { clusterName, coordinatorOption, coordinatorUrl, fleetDir, onlyCluster } from '../fleet-lookup';
import { CommandError, UsageError } from '../output';
import { signAndPublish } from '../publish';
import { withCoordinator } from '../services';
import { addSignedTermOptions } from '../signed-terms/options';
import { applyPolicyOptions } from './fleet-policy';

export const fleetUpgradeCommand = () =>
  addSignedTermOptions(
    command(
      'upgrade',
      'check that every node is recent enough, and then sign and publish a policy with these terms',
    ).option('--cluster <id>', "cluster to upgrade (default: the fleet's only cluster)"),
  )
    .option('--force', 'upgrade although some nodes may be too old; they then miss every round')
    .option(...coordinatorOption)
    .addOption(fleetDir())
    .action(async ({ coordinator, force, ...options }) => {
      const { dir: directory, cluster = clusterName(onlyCluster(directory), directory) } = options;
      if (!options.input && !options.periods)
        throw new UsageError('pass --input requests, or --input signals if any router sends precomputed signals');
      if (!Object.hasOwn(directory.record().clusters, cluster))
        throw new UsageError(`${directory.path} has no cluster named ${cluster}; see secagg fleet show`);
      const url = coordinatorUrl(coordinator, directory);
      const { not_upgraded: old } = await withCoordinator(url, (client) => client.overview());
      if (!old) throw new CommandError('the coordinator is too old; upgrade it to 0.6.0 or later first');
      if (old.length > 0 && !force)
        throw new CommandError(
          `these nodes are older than 0.6.0, or have not connected since the coordinator started: ${old.join(', ')}; ` +
            'upgrade, start or revoke them, or pass --force',
        );
      return signAndPublish(directory, coordinator, () => applyPolicyOptions({ ...options, cluster }));
    });
