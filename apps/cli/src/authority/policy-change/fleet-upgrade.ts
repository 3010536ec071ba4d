/**
 * Implements `secagg fleet upgrade`, which adds newer terms to the policy of a running fleet.
 *
 * A party rejects a policy with terms that its release does not know. The command therefore first requests the nodes'
 * releases from the coordinator, and stops if any may be too old. With `--owners`, it also requests the coordinator's
 * plan, whose models, tasks and cost it signs. It then signs and publishes the policy.
 */
import { SIGNED_MEASURES } from '@secagg/schema/internal';
import { addWarnings, CommandError, type CommandOutput, type CommandResult, UsageError } from '../../base/output';
import { withCoordinator } from '../../requests/clients';
import { clusterName, coordinatorUrl, onlyCluster } from '../../fleet-directory/fleet-lookup';
import { signAndPublish } from '../publishing/publish';
import { applyPolicyOptions, type PolicyChange, type PolicyChangeOptions } from './change-policy';
import { describeOldNodes, type RequiredRelease } from './old-nodes';
import { MINIMUM_HINT, OWNERS_HINT } from '../policy/owners/options';
import { hasQuotas, recommendQuotas } from '../policy/owners/quotas';
import { recommendScoreLimit } from '../policy/owners/score-limit';
import { warnAboutSharedInvitations } from './shared-invitations';
import { chooseUpgradeOptions, fetchRunningPlan, type RunningPlan } from './owner-upgrade';
import { findSignedCluster } from '../policy/signed-terms/configured-terms';

type UpgradeOptions = PolicyChangeOptions & {
  readonly coordinator?: string;
  /** Signs the policy even if some nodes may reject it. */
  readonly force?: true;
};

/** The facts that the command collects before it signs. */
interface Upgrade {
  readonly clusterId: string;
  readonly hash: string;
  /** Present with `--owners`. */
  readonly plan: RunningPlan | undefined;
  readonly warnings: string[];
}

interface UpgradedPolicy extends PolicyChange {
  /** The next upgrade to consider. */
  readonly recommendation?: string;
}

export async function upgradeFleet(
  { coordinator, force, ...options }: UpgradeOptions,
  output: CommandOutput,
): Promise<UpgradedPolicy | CommandResult<UpgradedPolicy>> {
  const { dir: directory, owners } = options;
  // A coordinator's advice names the cluster by its hash.
  const clusterId = clusterName(options.cluster ?? onlyCluster(directory), directory);
  if (!changesRounds(options) && !options.readers)
    throw new UsageError(
      'pass --owners one|several or --readers members|anyone; or pass --input requests, or --input signals if any router sends precomputed signals',
    );
  if (!Object.hasOwn(directory.record().clusters, clusterId))
    throw new UsageError(`${directory.path} has no cluster named ${clusterId}; see secagg fleet show`);
  const url = coordinatorUrl(coordinator, directory);
  const { hash } = directory.record().clusters[clusterId];

  const warnings: string[] = [];
  const release = findRequiredRelease(options);
  if (release) {
    const oldNodes = await withCoordinator(url, { directory }, (client) => describeOldNodes(client, release));
    if (oldNodes && !force && !options.dryRun)
      throw new CommandError(`${oldNodes}; upgrade, start or revoke them, or pass --force`);
    if (oldNodes) warnings.push(oldNodes);
  }

  let plan: RunningPlan | undefined;
  if (owners) {
    plan = await withCoordinator(url, { directory }, (client) => fetchRunningPlan(client, directory, hash));
    warnings.push(...warnAboutSharedInvitations(directory, owners));
  }

  // `signAndPublish` calls this again if another operator has published a policy in the meantime.
  const sign = (): UpgradedPolicy => signUpgrade(options, { clusterId, hash, plan, warnings }, output);
  return options.dryRun ? sign() : signAndPublish(directory, coordinator, sign);
}

function changesRounds(options: PolicyChangeOptions): boolean {
  const { owners, input, measures, periods, minRoutersPerPair, verifiedInputs, quotas, maxScoresPerPair } = options;
  const terms = [owners, input, measures, periods, minRoutersPerPair, verifiedInputs, quotas, maxScoresPerPair];
  return terms.some((value) => value !== undefined);
}

/** Returns the oldest release that knows the requested terms, or undefined if every release does. */
function findRequiredRelease(options: PolicyChangeOptions): RequiredRelease | undefined {
  if (typeof options.maxScoresPerPair === 'number') return '0.18.0';
  if (options.quotas === 'on') return '0.13.0';
  const needsLayoutVersion2 = (options.minRoutersPerPair ?? 1) > 1 || options.measures?.includes('speed');
  if (needsLayoutVersion2) return '0.8.0';
  // Signed pairs and signed reads came with the same release.
  if (options.owners !== undefined || options.readers === 'members') return '0.7.0';
  return changesRounds(options) ? '0.6.0' : undefined;
}

function signUpgrade(options: PolicyChangeOptions, upgrade: Upgrade, output: CommandOutput): UpgradedPolicy {
  const { dir: directory, owners, dryRun } = options;
  const { clusterId, hash, plan, warnings } = upgrade;
  const ownerTerms = owners && plan && chooseUpgradeOptions(directory, hash, owners, plan);
  const differences = ownerTerms?.differences ?? [];
  // Print the differences now, because the result appears only after the policy is signed and published.
  if (!dryRun) for (const difference of differences) output.err(`Warning: ${difference}`);

  const recommendation = chooseRecommendation(options, upgrade);
  const result = applyPolicyOptions({ ...ownerTerms?.implied, ...options, cluster: clusterId });
  // A reader has already seen the differences, but a program that parses the result has not.
  const hasSeenDifferences = output.isReadable && !dryRun;
  return addWarnings(
    { ...result, ...(recommendation && { recommendation }) },
    hasSeenDifferences ? warnings : [...differences, ...warnings],
  );
}

/** Recommends the next upgrade, if there is one. Call it before the new policy is saved. */
function chooseRecommendation(options: PolicyChangeOptions, { clusterId, hash }: Upgrade): string | undefined {
  const { dir: directory, owners } = options;
  const cluster = findSignedCluster(directory, hash);
  const minimumPerPair = options.minRoutersPerPair ?? cluster?.layout?.pairs?.minimum;
  if (owners === 'several' && minimumPerPair === undefined) return MINIMUM_HINT;
  if (owners && !options.quotas && !hasQuotas(cluster)) return recommendQuotas(clusterId);
  const recorded = owners ?? directory.record().owners;
  if (!recorded) return OWNERS_HINT;
  const layout = cluster?.layout;
  if (options.maxScoresPerPair !== undefined || options.quotas === 'off') return undefined;
  // If the cluster starts to count scores only now, the new policy has the limit by default.
  if (recorded !== 'several' || !layout?.pairs || !recommendScoreLimit(clusterId, layout)) return undefined;
  const { input = layout.input, requestsPerPair = layout.pairs.max_requests } = options;
  const measures = SIGNED_MEASURES.filter((measure) => (options.measures ?? layout.measures).includes(measure));
  const pairs = { ...layout.pairs, max_requests: requestsPerPair };
  return recommendScoreLimit(clusterId, { ...layout, input, measures, pairs });
}
