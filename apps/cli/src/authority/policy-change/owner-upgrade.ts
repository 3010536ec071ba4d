/**
 * Chooses the terms that `fleet upgrade --owners` signs.
 *
 * Before the upgrade, the coordinator's plan alone determines a cluster's models and tasks, and the cost of its rounds.
 * The upgrade copies those values into the policy, so that the rounds continue with them. The coordinator is not
 * trusted, so the operator gets a warning unless the fleet directory's copy of the plan confirms the values.
 */
import { type CoordinatorClient } from '@secagg/client';
import { rhoToBudgetUnits } from '@secagg/dp-noise';
import { shellQuote } from '@secagg/host';
import { allowsSampledRounds, type Owners } from '@secagg/protocol/internal';
import { type ClusterPolicy, splitSignalKey } from '@secagg/schema';
import { GENERAL_TASK, isWatchKey, type SignedPairs } from '@secagg/schema/internal';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { clusterName } from '../../fleet-directory/fleet-lookup';
import { CommandError } from '../../base/output';
import { hasOneOwnerLimit } from '../policy/owners/quotas';
import { findLocalPlan, findSignedCluster, formatDetectableTasks } from '../policy/signed-terms/configured-terms';
import { rejectConflicts } from '../policy/signed-terms/conflicts';
import { warnAboutServedTerms } from './plan-differences';
import { type CatalogueNames, fetchCatalogue } from '../clusters/signed-names';

/** A cluster's plan, as the running coordinator reports it. */
export interface RunningPlan extends CatalogueNames {
  /** All keys of the coordinator's catalogue, including those of watched models. */
  readonly plannedKeys: readonly string[];
  /**
   * The cost of a round, in budget units. It is absent if the cost varies between rounds, if rounds have no noise, or
   * if the coordinator cannot announce a round now.
   */
  readonly maxRoundUnits?: number;
}

interface ImpliedOptions extends Partial<RunningPlan> {
  readonly verifiedInputs?: 'on';
  readonly requestsPerPair?: number;
}

interface UpgradeChoice {
  /** The policy options that `--owners` implies. The operator's own options override them. */
  readonly implied: ImpliedOptions;
  /** Warnings about the values that come from the coordinator, and that the fleet directory does not confirm. */
  readonly differences: string[];
}

/**
 * Requests a cluster's plan from the coordinator, because the fleet directory's copy may be outdated.
 * @throws UsageError if the cluster sums vectors or has sampled rounds, because neither works with signed pairs
 */
export async function fetchRunningPlan(
  client: CoordinatorClient,
  directory: FleetDirectory,
  hash: string,
): Promise<RunningPlan> {
  const policy = directory.policy();
  const { keys, vector } = await fetchCatalogue(client, hash);
  const budget = await client.budget(hash);
  const localPlan = findLocalPlan(directory, hash);

  // If the policy allows sampled rounds, assume that the cluster has them unless its plan disables them.
  const isSampled = allowsSampledRounds({ policy }) && localPlan?.sampled !== false;
  rejectConflicts({ layout: true, pairs: true, vectors: vector !== undefined, sampled: isSampled });

  const pairs = keys.filter((key) => !isWatchKey(key)).map(splitSignalKey);
  const nextRoundRho = budget?.next_round_rho ?? null;
  // With an allocation such as `--decay`, the next round's cost does not apply to later rounds.
  const hasFixedCost = nextRoundRho !== null && !localPlan?.privacy?.allocation;
  return {
    models: [...new Set(pairs.map(({ model }) => model))],
    tasks: [...new Set(pairs.map(({ task }) => task))],
    plannedKeys: keys,
    ...(hasFixedCost && { maxRoundUnits: rhoToBudgetUnits(nextRoundRho) }),
  };
}

/**
 * Returns the policy options that `--owners` implies for a cluster.
 * @throws CommandError if the policy lacks the cluster, or if the upgrade would change the tasks that nodes detect
 */
export function chooseUpgradeOptions(
  directory: FleetDirectory,
  hash: string,
  owners: Owners,
  plan: RunningPlan,
): UpgradeChoice {
  const cluster = findSignedCluster(directory, hash);
  if (!cluster) throw new CommandError('the policy no longer has this cluster; see secagg fleet show');
  const signedPairs = cluster.layout?.pairs;
  if (!signedPairs) return adoptRunningPlan(directory, cluster, plan);

  // The cluster was upgraded before. Its signed models, tasks and cost stay, whatever the coordinator reports.
  const limit = signedPairs.max_requests;
  const retainsLimit = shouldRetainPairLimit(directory, owners, signedPairs);
  const implied = { plannedKeys: plan.plannedKeys, ...(retainsLimit && { requestsPerPair: limit }) };
  return { implied, differences: [] };
}

/** Copies the coordinator's models, tasks and cost into the options, and enables proofs. */
function adoptRunningPlan(directory: FleetDirectory, cluster: ClusterPolicy, plan: RunningPlan): UpgradeChoice {
  checkDetectedTasks(directory, cluster, plan.tasks);
  // The coordinator's plan can lower the signed limit on the cost of a round, but never raise it.
  const maxRoundUnits = Math.min(plan.maxRoundUnits ?? Infinity, cluster.max_round_rho_units);
  const servedTerms = { ...plan, maxRoundUnits };
  const localPlan = findLocalPlan(directory, cluster.cluster);
  return {
    implied: { ...servedTerms, verifiedInputs: 'on' },
    differences: warnAboutServedTerms(servedTerms, localPlan, cluster.max_round_rho_units),
  };
}

/**
 * `--owners` normally resets the limit on requests per model–task pair to its default. If the operator only repeats the
 * recorded value of `--owners`, the limit may be a deliberate choice, so it stays.
 *
 * The default for one owner is always reset. The directory records one value of `--owners` for the whole fleet, and
 * does so before it saves the policy. After an upgrade of another cluster, or an interrupted upgrade, the record can
 * therefore state `several` while this cluster still has the limit for one owner.
 */
function shouldRetainPairLimit(directory: FleetDirectory, owners: Owners, pairs: SignedPairs): boolean {
  const repeatsChoice = directory.record().owners === owners;
  return repeatsChoice && !hasOneOwnerLimit(pairs);
}

/**
 * A policy with periods can list the tasks that nodes detect. A change of that list makes the nodes discard their
 * current period, so the operator must request it separately.
 * @throws CommandError if signing the coordinator's tasks would change the list
 */
function checkDetectedTasks(
  directory: FleetDirectory,
  { cluster, periods }: ClusterPolicy,
  servedTasks: readonly string[],
): void {
  if (!periods?.tasks) return;
  const before = formatDetectableTasks([...periods.tasks, GENERAL_TASK]);
  const after = formatDetectableTasks([...servedTasks, GENERAL_TASK]);
  if (before === after) return;
  throw new CommandError(
    `the policy lets nodes detect the tasks ${before}, but the coordinator serves ${after}; correct its plan, or run ` +
      `secagg fleet policy --cluster ${shellQuote(clusterName(cluster, directory))} --tasks ${after} first, which ` +
      'discards the current period',
  );
}
