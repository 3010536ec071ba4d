/** The `fleet upgrade` command, which gives a running cluster a signed layout, signed pairs, periods or other readers. */
import { command } from '../command';
import {
  clusterName,
  coordinatorOption,
  coordinatorUrl,
  fleetDir,
  onlyCluster,
} from '../authority/directory/fleet-lookup';
import { CommandError, UsageError, addWarnings } from '../output';
import { OWNERS_HINT, ownersOption } from '../authority/policy/owners/options';
import {
  chooseUpgradeOptions,
  describeOldNodes,
  fetchRunningPlan,
  warnAboutSharedFile,
} from '../authority/policy/owners/upgrade';
import { oneOf } from '../parse';
import { signAndPublish } from '../authority/publishing/publish';
import { withCoordinator } from '../services';
import { addSignedTermOptions } from '../authority/policy/signed-terms/options';
import { applyPolicyOptions } from '../authority/policy/next-policy';
import { readersOption } from '../authority/policy/signed-terms/readers';

export const fleetUpgradeCommand = () =>
  addSignedTermOptions(
    command(
      'upgrade',
      'check that every node is recent enough, and then sign and publish a policy with these terms',
    ).option('--cluster <id>', "cluster to upgrade (default: the fleet's only cluster)"),
  )
    .option(...ownersOption)
    .option(...readersOption)
    .option(
      '--verified-inputs <state>',
      'with --owners, whether routers prove their contributions: on or off (initially on)',
      oneOf('on', 'off'),
    )
    .option('--dry-run', 'list the changes and the nodes that are too old, without signing anything')
    .option('--force', 'upgrade although some nodes may be too old; they then miss every round')
    .option(...coordinatorOption)
    .addOption(fleetDir())
    .action(async ({ coordinator, force, ...options }) => {
      const { dir: directory, owners, readers, cluster = clusterName(onlyCluster(directory), directory) } = options;
      const changesRounds = Boolean(owners ?? options.input ?? options.periods);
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
      const oldNodes =
        (changesRounds || needsPairs) &&
        (await withCoordinator(url, { directory }, (client) => describeOldNodes(client, needsPairs)));
      if (oldNodes && !force && !options.dryRun)
        throw new CommandError(`${oldNodes}; upgrade, start or revoke them, or pass --force`);
      const plan =
        owners && (await withCoordinator(url, { directory }, (client) => fetchRunningPlan(client, directory, hash)));
      const warnings = [...(oldNodes ? [oldNodes] : []), ...(owners ? warnAboutSharedFile(directory, owners) : [])];
      const sign = (): object => {
        const implied = owners && plan && chooseUpgradeOptions(directory, hash, owners, plan);
        const hint = !owners && !directory.record().owners && { recommendation: OWNERS_HINT };
        return addWarnings({ ...applyPolicyOptions({ ...implied, ...options, cluster }), ...hint }, warnings);
      };
      return options.dryRun ? sign() : signAndPublish(directory, coordinator, sign);
    });
