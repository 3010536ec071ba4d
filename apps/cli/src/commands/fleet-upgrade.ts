/** The `fleet upgrade` command, which gives an earlier cluster of reward signals the recommended terms. */
import { command } from './command';
import { collect, membersOrAll, nameList, oneOf, positive } from '../base/parse';
import { upgradeFleet } from '../authority/policy-change/fleet-upgrade';
import { FLEET_FORMS } from '../terminal/forms/fleet';
import { coordinatorOption, fleetDir } from '../fleet-directory/fleet-options';
import { addTermOptions, ownersOption } from '../authority/policy/policy-options';

export const fleetUpgradeCommand = () =>
  addTermOptions(
    command(
      'upgrade',
      'give a cluster of reward signals every recommended term that you have not declined, and publish the policy',
      FLEET_FORMS['fleet upgrade'],
    )
      .option('--cluster <id>', "cluster to upgrade (default: the fleet's only cluster)")
      .option('--dev', "add no periods; a round can then publish one router's totals")
      .option(...ownersOption)
      .option(
        '--unit <unit>',
        "pass 'request' to convert a cluster with sampled rounds or the privacy unit router, whose members then share more",
        oneOf('request'),
      )
      .option('--models <names>', "the models to sign (default: those of the coordinator's plan)", collect(nameList))
      .option('--tasks <names>', "the tasks to sign (default: those of the coordinator's plan)", collect(nameList))
      .option('--epsilon <e>', "maximum privacy cost of one round (default: that of the coordinator's plan)", positive)
      .option('--members <ids>', 'routers in the cluster, which periods need if the fleet has several', membersOrAll)
      .option('--dry-run', 'list the effects and the nodes that are too old, without signing anything')
      .option('--force', 'upgrade although some nodes may be too old; they then miss every round')
      .option(...coordinatorOption)
      .addOption(fleetDir()),
    ({ scope, protection }) => (scope === 'layout' || protection ? { label: 'initially' } : undefined),
  ).action((options, output, { fleet }) => upgradeFleet(fleet, options, output));
