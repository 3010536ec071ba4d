/** Compares the terms that `fleet upgrade` gets from the coordinator with the fleet directory's plan. */
import { formatRoundEpsilon } from '@secagg/protocol/internal/policy/wording';
import { splitSignalKey } from '@secagg/schema';
import { DEFAULT_TASKS } from '@secagg/schema/internal/layout/round-defaults';
import { getPlannedUnits } from '../../fleet-directory/local-plan';
import { type ConfiguredPlan } from '../policy/configured-terms';
import { type CatalogueNames } from '../clusters/signed-names';

interface ServedTerms extends CatalogueNames {
  readonly maxRoundUnits: number;
}

export function listPlannedNames({ keys, models, tasks }: ConfiguredPlan): CatalogueNames {
  if (!keys) return { models: models ?? [], tasks: tasks ?? DEFAULT_TASKS };
  const pairs = keys.map(splitSignalKey);
  return { models: pairs.map(({ model }) => model), tasks: pairs.map(({ task }) => task) };
}

const subtractNames = (names: readonly string[], others: readonly string[]): string =>
  [...new Set(names)].filter((name) => !others.includes(name)).join(', ');

function compareNames(kind: string, served: readonly string[], planned: readonly string[]): string[] {
  const added = subtractNames(served, planned);
  const missing = subtractNames(planned, served);
  const differences: string[] = [];
  if (added) differences.push(`adds the ${kind} ${added}`);
  if (missing) differences.push(`lacks the ${kind} ${missing}`);
  return differences;
}

/**
 * Returns a warning unless the directory's plan confirms the terms. The coordinator is not trusted to choose them.
 * @param signedUnits the current policy's limit on the cost of a round, which an upgrade never raises
 */
export function warnAboutServedTerms(
  served: ServedTerms,
  plan: ConfiguredPlan | undefined,
  signedUnits: number,
): string[] {
  const epsilon = formatRoundEpsilon(served.maxRoundUnits);
  const remedy =
    'if that is wrong, correct the signed terms with secagg cluster add-model, remove-model, add-task or ' +
    'remove-task, or with secagg fleet policy --cluster <id> --epsilon';
  if (!plan)
    return [
      `the fleet directory has no plan to compare with, so the upgrade signs what the coordinator reports: the ` +
        `models ${served.models.join(', ')}, the tasks ${served.tasks.join(', ')} and epsilon ${epsilon}; ${remedy}`,
    ];
  const planned = listPlannedNames(plan);
  const plannedEpsilon = formatRoundEpsilon(Math.min(getPlannedUnits(plan.privacy), signedUnits));
  const differences = [
    ...compareNames('models', served.models, planned.models),
    ...compareNames('tasks', served.tasks, planned.tasks),
    ...(epsilon === plannedEpsilon ? [] : [`allows epsilon ${epsilon} instead of ${plannedEpsilon}`]),
  ];
  if (differences.length === 0) return [];
  return [
    "the upgrade signs the coordinator's plan, which differs from the fleet directory's: it " +
      `${differences.join('; it ')}; ${remedy}`,
  ];
}
