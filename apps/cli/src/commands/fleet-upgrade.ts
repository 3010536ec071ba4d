/** The `fleet upgrade` command, which gives a running cluster a signed layout, signed pairs, periods or other readers. */
import { command } from './command';
import { maxScoresPerPairOption, ownersOption, quotasOption } from '../authority/policy/owners/options';
import { oneOf } from '../base/parse';
import { addSignedTermOptions } from '../authority/policy/signed-terms/options';
import { readersOption } from '../authority/policy/signed-terms/readers';
import { upgradeFleet } from '../authority/policy-change/fleet-upgrade';
import { FLEET_FORMS } from '../terminal/forms/fleet';
import { coordinatorOption, fleetDir } from '../fleet-directory/fleet-options';

export const fleetUpgradeCommand = () =>
  addSignedTermOptions(
    command(
      'upgrade',
      'check that every node is recent enough, and then sign and publish a policy with these terms',
      FLEET_FORMS['fleet upgrade'],
    ).option('--cluster <id>', "cluster to upgrade (default: the fleet's only cluster)"),
  )
    .option(...ownersOption)
    .option(...quotasOption)
    .option(...maxScoresPerPairOption)
    .option(...readersOption)
    .option(
      '--verified-inputs <state>',
      'whether routers prove their contributions: on or off (initially on)',
      oneOf('on', 'off'),
    )
    .option('--dry-run', 'list the changes and the nodes that are too old, without signing anything')
    .option('--force', 'upgrade although some nodes may be too old; they then miss every round')
    .option(...coordinatorOption)
    .addOption(fleetDir())
    .action(upgradeFleet);
