/**
 * Implements `secagg fleet upgrade`, which gives a cluster of reward signals every recommended term that its operator
 * has not declined (docs/reference/upgrading.md, "Convert a cluster").
 *
 * The command requests the cluster's plan and the nodes' releases from the coordinator, prints the effects, and then
 * signs and publishes the policy. On a machine that cannot reach the coordinator, it only signs.
 */
import { existsSync } from 'node:fs';
import { shellQuote } from '@secagg/host/shell-quote';
import { DEFAULT_OWNERS } from '@secagg/protocol/internal/core/fleet/recommended-terms';
import { POLICY_RELEASE } from '@secagg/protocol/internal/policy/releases';
import { formatRoundEpsilon } from '@secagg/protocol/internal/policy/wording';
import { type ClusterPolicy, SecaggError } from '@secagg/schema';
import { addWarnings, CommandError, type CommandOutput, type CommandResult, UsageError } from '../../base/output';
import { CHOICES_FILE } from '../../fleet-directory/cluster-choices';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { clusterName, coordinatorUrl, onlyCluster } from '../../fleet-directory/fleet-lookup';
import { withCoordinator } from '../../requests/clients';
import { hasPairs } from '../policy/pair-cluster';
import { findSignedCluster, haveSameNames } from '../policy/configured-terms';
import { signAndPublish } from '../publishing/publish';
import { adoptPlan, fetchRunningPlan, type RunningPlan } from './adopted-plan';
import { applyPolicyOptions, type PolicyChange, type PolicyChangeOptions } from './change-policy';
import { describeOldNodes } from './old-nodes';
import { describeFurtherSharing, listRemovedModes } from './removed-modes';
import { warnAboutSharedInvitations } from './shared-invitations';
import { listUpgradeEffects } from './upgrade-effects';
import { findOwners, listMissingProtections } from '../policy/protections';

type UpgradeOptions = PolicyChangeOptions & {
  readonly coordinator?: string;
  /** Signs the policy even if some nodes may reject it. */
  readonly force?: true;
};

/** The facts that the command collects before it signs. */
interface Upgrade {
  readonly clusterId: string;
  /** Undefined if the coordinator is unreachable. */
  readonly plan: RunningPlan | undefined;
  readonly warnings: readonly string[];
}

export async function upgradeFleet(
  directory: FleetDirectory,
  given: UpgradeOptions,
  output: CommandOutput,
): Promise<PolicyChange | CommandResult<PolicyChange>> {
  const { coordinator, force: _force, ...options } = given;
  // A coordinator's advice names the cluster by its hash.
  const clusterId = clusterName(options.cluster ?? onlyCluster(directory), directory);
  if (!Object.hasOwn(directory.record().clusters, clusterId))
    throw new UsageError(`${directory.path} has no cluster named ${clusterId}; see secagg fleet show`);
  const upgrade = await consultCoordinator(directory, given, clusterId);
  if (!existsSync(directory.at('authority.key'))) throw explainOnlineCopy(directory, options, upgrade);
  if (options.dryRun) return signUpgrade(directory, options, upgrade);

  // `signAndPublish` calls this again if another operator has published a policy in the meantime.
  const sign = (): PolicyChange => {
    const { changes = [], warnings = [] } = signUpgrade(directory, { ...options, dryRun: true }, upgrade);
    for (const change of changes) output.err(`Change: ${change}`);
    for (const warning of warnings) output.err(`Warning: ${warning}`);
    const result = signUpgrade(directory, options, upgrade);
    // A reader has already seen the effects, but a program that parses the result has not.
    return output.isReadable ? { ...result, changes: undefined, warnings: undefined } : result;
  };
  return upgrade.plan ? signAndPublish(directory, coordinator, sign) : directory.withLock(sign);
}

function requireCluster(directory: FleetDirectory, clusterId: string): ClusterPolicy {
  const cluster = findSignedCluster(directory, directory.record().clusters[clusterId].hash);
  if (!cluster) throw new CommandError('the policy no longer has this cluster; see secagg fleet show');
  return cluster;
}

/** @throws CommandError if a party may be too old, unless the options contain `--force` or `--dry-run` */
async function consultCoordinator(
  directory: FleetDirectory,
  options: UpgradeOptions,
  clusterId: string,
): Promise<Upgrade> {
  const { coordinator, force, dryRun } = options;
  const record = directory.record();
  const signOffline = (cause: string): Upgrade => ({ clusterId, plan: undefined, warnings: [describeOffline(cause)] });
  if ((coordinator ?? record.coordinator) === undefined)
    return signOffline("this directory does not record the coordinator's URL");
  try {
    return await withCoordinator(coordinatorUrl(coordinator, directory), { directory }, async (client) => {
      // The later requests would retry for a long time on a machine without a network.
      const overview = await client.overview({ attempts: 1 });
      const plan = await fetchRunningPlan(client, record.clusters[clusterId].hash);
      const oldNodes = describeOldNodes(overview, POLICY_RELEASE);
      if (oldNodes && !force && !dryRun)
        throw new CommandError(`${oldNodes}; upgrade, start or revoke them, or pass --force`);
      return { clusterId, plan, warnings: oldNodes ? [oldNodes] : [] };
    });
  } catch (error) {
    // An operator who passes a URL expects to reach it.
    if (!(error instanceof SecaggError) || !error.details.unreachable || coordinator !== undefined) throw error;
    return signOffline(error.message);
  }
}

const describeOffline = (cause: string): string =>
  `${cause}; the command therefore neither checks the parties' releases nor publishes the ` +
  `policy, which can need ${POLICY_RELEASE}; run secagg fleet publish afterwards. ` +
  'If the authority is offline, first copy policy.cbor, freshness.cbor ' +
  `and ${CHOICES_FILE} to the online copy of this directory, as far as they exist`;

/** Returns an error that states the command for the authority's machine, with the values of the coordinator's plan. */
function explainOnlineCopy(
  directory: FleetDirectory,
  options: PolicyChangeOptions,
  { clusterId, plan }: Upgrade,
): CommandError {
  const cluster = requireCluster(directory, clusterId);
  const terms = plan && !hasPairs(cluster) ? adoptPlan(directory, options, cluster, plan).terms : undefined;
  const planned = terms
    ? [
        '--models',
        terms.models.join(),
        '--tasks',
        terms.tasks.join(),
        '--epsilon',
        formatRoundEpsilon(terms.maxRoundUnits),
      ]
    : [];
  const words = ['--cluster', clusterId, ...planned].map((word) => shellQuote(word)).join(' ');
  return new CommandError(
    `${directory.path} has no authority.key; on the authority's machine, add any options of your own to this ` +
      `command: secagg fleet upgrade ${words}`,
  );
}

function signUpgrade(
  directory: FleetDirectory,
  options: PolicyChangeOptions,
  { clusterId, plan, warnings }: Upgrade,
): PolicyChange {
  const policy = directory.policy();
  const cluster = requireCluster(directory, clusterId);
  const signedModels = cluster.layout?.pairs?.models;
  if (signedModels && options.models && !haveSameNames(options.models, signedModels))
    throw new UsageError(
      'the policy already signs the models; change them with secagg cluster add-model or remove-model',
    );
  const adopted = signedModels ? undefined : adoptPlan(directory, options, cluster, plan);

  const furtherSharing = describeFurtherSharing(policy, cluster);
  if (furtherSharing && options.unit !== 'request')
    throw new UsageError(
      `the members of this cluster would share more after the conversion, because ${furtherSharing}; each node then ` +
        'declines rounds until its owner consents. To convert the cluster, repeat the command with --unit request',
    );

  if (options.dev && options.periods) throw new UsageError('--dev and --periods are mutually exclusive');
  if (options.dev && cluster.periods)
    throw new UsageError('the cluster has periods, which cannot be removed; omit --dev');

  // If a missing protection cannot apply, signing fails and names the option that declines it.
  const ownersBefore = findOwners(directory, cluster);
  const owners = options.owners ?? ownersBefore ?? DEFAULT_OWNERS;
  const added = listMissingProtections(directory, { policy, cluster }, owners).map(({ term }) => term);
  const terms = {
    ...options,
    ...(adopted && { ...adopted.terms, owners }),
    cluster: clusterId,
    plannedKeys: plan?.plannedKeys,
  };
  const sharedInvitations = terms.owners ? warnAboutSharedInvitations(directory, terms.owners) : [];
  const result = applyPolicyOptions(directory, terms, { owners: ownersBefore, added });
  const changes = [...listRemovedModes(policy, cluster), ...(result.changes ?? [])];
  return addWarnings({ ...result, changes }, [
    ...listUpgradeEffects(policy, cluster, terms),
    ...(adopted?.warnings ?? []),
    ...sharedInvitations,
    ...warnings,
  ]);
}
