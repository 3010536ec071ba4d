/** The `fleet policy` command. */
import { command } from './command';
import { clusterName } from '../fleet-directory/fleet-lookup';
import { addWarnings, UsageError } from '../base/output';
import { collect, nameList, positiveCount } from '../base/parse';
import { addSignedTermOptions } from '../authority/policy/signed-terms/options';
import { readersOption } from '../authority/policy/signed-terms/readers';
import { addPolicyOptions } from '../authority/policy/policy-options';
import { applyPolicyOptions } from '../authority/policy-change/change-policy';
import { maxScoresPerPairOption, quotasOption } from '../authority/policy/owners/options';
import { checkReleaseReadiness } from '../authority/policy-change/release-readiness';
import { FLEET_FORMS } from '../terminal/forms/fleet';
import { fleetDir } from '../fleet-directory/fleet-options';

export const fleetPolicyCommand = () =>
  addPolicyOptions(
    addSignedTermOptions(
      command(
        'policy',
        'sign the next version of the policy; settings that you omit stay unchanged',
        FLEET_FORMS['fleet policy'],
      ),
    )
      .option(...quotasOption)
      .option(...maxScoresPerPairOption)
      .option('--every-s <n>', "seconds in a period (initially the interval of the cluster's schedule)", positiveCount)
      .option('--models <names>', 'the models of a new cluster', collect(nameList))
      .option(...readersOption)
      .option(
        '--tasks <names>',
        "the cluster's tasks, which nodes may also detect; a change discards the current period",
        collect(nameList),
      )
      .option('--new', 'add --cluster as a new cluster even if it may duplicate an existing one')
      .addOption(fleetDir()),
    'next',
  ).action(async (given, _output, { fleet }) => {
    // The coordinator's advice identifies a cluster by its hash.
    const options = { ...given, cluster: given.cluster && clusterName(given.cluster, fleet) };
    const addsCluster = options.cluster !== undefined && !Object.hasOwn(fleet.record().clusters, options.cluster);
    if (options.models && !addsCluster)
      throw new UsageError('--models requires a new --cluster; use secagg cluster add-model for an existing one');
    const warnings = await checkReleaseReadiness(fleet, options);
    const sign = () => addWarnings(applyPolicyOptions(fleet, options), warnings);
    return options.dryRun ? sign() : fleet.withLock(sign);
  });
