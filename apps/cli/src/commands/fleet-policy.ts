/** The `fleet policy` command. */
import { OPTION_TERMS } from '@secagg/protocol/internal/policy/all-terms';
import { command } from './command';
import { clusterName, findOnlyCluster } from '../fleet-directory/fleet-lookup';
import { addWarnings, UsageError } from '../base/output';
import { addPolicyOptions, addTermOptions } from '../authority/policy/policy-options';
import { applyPolicyOptions } from '../authority/policy-change/change-policy';
import { checkReleaseReadiness } from '../authority/policy-change/release-readiness';
import { FLEET_FORMS } from '../terminal/forms/fleet';
import { fleetDir } from '../fleet-directory/fleet-options';

export const fleetPolicyCommand = () =>
  addTermOptions(
    addPolicyOptions(
      command(
        'policy',
        'sign the next version of the policy; settings that you omit stay unchanged',
        FLEET_FORMS['fleet policy'],
      ),
      'the cluster whose terms you change (default: the only one); a new id adds a cluster',
    )
      .option('--new', 'add --cluster as a new cluster even if it may duplicate an existing one')
      .addOption(fleetDir()),
    ({ scope }) =>
      scope === 'fleet'
        ? { heading: 'Terms of the fleet:' }
        : { heading: 'Terms of one --cluster:', label: 'new cluster:' },
  ).action(async (given, _output, { fleet }) => {
    const hasClusterTerm = OPTION_TERMS.some(([name, { scope }]) => scope !== 'fleet' && given[name] !== undefined);
    const cluster = given.cluster ?? (hasClusterTerm && !given.new ? findOnlyCluster(fleet.findRecord()) : undefined);
    // The coordinator's advice identifies a cluster by its hash.
    const options = { ...given, cluster: cluster && clusterName(cluster, fleet) };
    const addsCluster = options.cluster !== undefined && !Object.hasOwn(fleet.record().clusters, options.cluster);
    if (options.models && !addsCluster)
      throw new UsageError('--models requires a new --cluster; use secagg cluster add-model for an existing one');
    const warnings = await checkReleaseReadiness(fleet, options);
    const sign = () => addWarnings(applyPolicyOptions(fleet, options), warnings);
    return options.dryRun ? sign() : fleet.withLock(sign);
  });
