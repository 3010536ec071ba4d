/**
 * Chooses the models, tasks and cost that `secagg fleet upgrade` signs for a cluster without signed pairs.
 *
 * Until then, the coordinator's plan alone determines those values. The upgrade copies them into the policy, so that
 * the rounds continue with them. The coordinator is not trusted, so the operator gets a warning unless an option or the
 * fleet directory's copy of the plan confirms them. Without a coordinator, the upgrade uses that copy.
 */
import { type CoordinatorClient } from '@secagg/client';
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { DEFAULT_DELTA } from '@secagg/dp-noise/internal/accountant/default-delta';
import { formatDetectableTasks } from '@secagg/protocol/internal/policy/terms/names';
import { formatRoundEpsilon } from '@secagg/protocol/internal/policy/wording';
import { type ClusterPolicy, splitSignalKey } from '@secagg/schema';
import { DEFAULT_ROUND_PLAN } from '@secagg/schema/internal/layout/round-defaults';
import { isWatchKey } from '@secagg/schema/internal/signal/watch-keys';
import { CommandError, UsageError } from '../../base/output';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { getPlannedUnits } from '../../fleet-directory/local-plan';
import { type CatalogueNames, fetchCatalogue } from '../clusters/signed-names';
import { checkCatalogue } from '../policy/catalogue-names';
import { type NextPolicyOptions } from '../policy/next-policy';
import { type ConfiguredPlan, findLocalPlan } from '../policy/configured-terms';
import { type PolicyChangeOptions } from './change-policy';
import { listPlannedNames, warnAboutServedTerms } from './plan-differences';

/** A cluster's plan, as the running coordinator reports it. */
export interface RunningPlan extends CatalogueNames {
  /** All keys of the coordinator's catalogue, including those of watched models. */
  readonly plannedKeys: readonly string[];
  /** The cost of the next round, in budget units. It is absent without noise, or if no round can start now. */
  readonly nextRoundUnits: number | undefined;
}

interface AdoptedPlan {
  readonly terms: NextPolicyOptions & CatalogueNames & { readonly maxRoundUnits: number };
  /** Warnings about the values that have only one source. */
  readonly warnings: string[];
}

const NOT_SIGNALS =
  'this cluster sums vectors, and secagg fleet upgrade converts only clusters of reward signals; to make its ' +
  'results private, run secagg fleet policy --readers members';

/**
 * Requests a cluster's plan from the coordinator, because the fleet directory's copy may be outdated.
 * @throws UsageError if the cluster sums vectors
 */
export async function fetchRunningPlan(client: CoordinatorClient, hash: string): Promise<RunningPlan> {
  const { keys, vector } = await fetchCatalogue(client, hash);
  if (vector) throw new UsageError(NOT_SIGNALS);
  const nextRoundRho = (await client.budget(hash))?.next_round_rho ?? null;
  const pairs = keys.filter((key) => !isWatchKey(key)).map(splitSignalKey);
  return {
    models: [...new Set(pairs.map(({ model }) => model))],
    tasks: [...new Set(pairs.map(({ task }) => task))],
    plannedKeys: keys,
    nextRoundUnits: nextRoundRho === null ? undefined : rhoToBudgetUnits(nextRoundRho),
  };
}

/**
 * @param running undefined if the coordinator is unreachable
 * @throws UsageError if the cluster sums vectors, or if no source lists its models
 * @throws CommandError if the plan's tasks would change those that nodes detect
 */
export function adoptPlan(
  directory: FleetDirectory,
  options: PolicyChangeOptions,
  cluster: ClusterPolicy,
  running: RunningPlan | undefined,
): AdoptedPlan {
  const local = findLocalPlan(directory, cluster.cluster);
  if (cluster.privacy_units.includes('example') || (!running && local?.vector)) throw new UsageError(NOT_SIGNALS);
  const planned = running ?? (local && listPlannedNames(local));
  const models = [...new Set(options.models ?? planned?.models)];
  const tasks = options.tasks ?? planned?.tasks;
  if (models.length === 0 || !tasks)
    throw new UsageError(
      "neither the coordinator nor this directory supplies the cluster's plan; pass its --models, --tasks and --epsilon",
    );
  if (options.models ?? options.tasks) checkCatalogue(models, tasks);
  if (!options.tasks) checkDetectedTasks(cluster, tasks);

  const { epsilon } = options;
  const maxRoundUnits = epsilon === undefined ? chooseRoundUnits(cluster, running, local) : toUnits(epsilon);
  const terms = { models, tasks: [...new Set(tasks)], maxRoundUnits };
  if (options.models && options.tasks && epsilon !== undefined) return { terms, warnings: [] };
  if (running) return { terms, warnings: warnAboutServedTerms(terms, local, getUnitLimit(cluster)) };
  const warning =
    `the upgrade signs the models ${models.join(', ')}, the tasks ${terms.tasks.join(', ')} and epsilon ` +
    `${formatRoundEpsilon(maxRoundUnits)} without the coordinator's confirmation; check them against its plan`;
  return { terms, warnings: [warning] };
}

const toUnits = (epsilon: number): number => rhoToBudgetUnits(epsilonToRho(epsilon, DEFAULT_DELTA));

/** A plan can lower the signed limit on the cost of a round, but never raise it. */
function getUnitLimit({ max_round_rho_units: signed, privacy_units: privacyUnits }: ClusterPolicy): number {
  // An epsilon that the operator chose for whole routers is no choice for single requests.
  return privacyUnits.includes('router') ? Math.min(signed, toUnits(DEFAULT_ROUND_PLAN.epsilon)) : signed;
}

function chooseRoundUnits(
  cluster: ClusterPolicy,
  running: RunningPlan | undefined,
  local: ConfiguredPlan | undefined,
): number {
  // With an allocation such as `--decay`, the next round's cost does not apply to later rounds.
  const planned = local?.privacy?.allocation ? Infinity : (running?.nextRoundUnits ?? getPlannedUnits(local?.privacy));
  return Math.min(planned, getUnitLimit(cluster));
}

/**
 * A policy with periods can list the tasks that nodes detect. The coordinator must not be able to change that list.
 * @throws CommandError if signing the plan's tasks would change the list
 */
function checkDetectedTasks({ periods }: ClusterPolicy, plannedTasks: readonly string[]): void {
  if (!periods?.tasks) return;
  const before = formatDetectableTasks(periods.tasks);
  const after = formatDetectableTasks(plannedTasks);
  if (before === after) return;
  throw new CommandError(
    `the policy lets nodes detect the tasks ${before}, but the coordinator's plan has ${after}; choose the tasks to ` +
      `sign, for example with --tasks ${[...new Set(plannedTasks)].join()}`,
  );
}
