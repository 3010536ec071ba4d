/** Derives the terms that `fleet init` would sign, and proposes the models and tasks that the user has not listed. */
import { MAX_PROVEN_PAIRS } from '@secagg/crypto/internal/verified-inputs/pair-ranges';
import { rhoToEpsilon } from '@secagg/dp-noise';
import { DEFAULT_DELTA } from '@secagg/dp-noise/internal/accountant/default-delta';
import { foldName, parseModelId } from '@secagg/gateway-formats/normalise-name';
import { type PolicyChoices } from '@secagg/protocol/internal/policy/choices';
import { MAX_PERIOD_MS } from '@secagg/protocol/internal/policy/terms/periods';
import { type PartyId, SecaggError } from '@secagg/schema';
import { formatDuration } from '@secagg/schema/internal/format-duration';
import { GENERAL_TASK } from '@secagg/schema/internal/layout/general-task';
import { type SignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { countListedPairs, type SignedPairs } from '@secagg/schema/internal/layout/signed-pairs';
import { partyId } from '@secagg/schema/internal/messages/fields';
import { draftFleet } from '../authority/init/fleet-draft';
import { planCost, warnAboutEpsilon } from '../authority/policy/first-plan';
import { type PlannedRounds, planRounds } from '../authority/init/plan-rounds';
import { FLEET_NAME } from '../authority/init/fleet-definition';
import { CommandError, UsageError } from '../base/output';
import { canBeListed } from '../base/parse';
import { type LoggedNames } from './call-table';

/** The options of `fleet init`. */
export interface FleetOptions extends PolicyChoices {
  readonly nodes: readonly PartyId[];
  readonly models: readonly string[];
}

export interface FleetPlan {
  readonly options: FleetOptions;
  readonly measures: SignedLayout['measures'];
  readonly pairs: SignedPairs;
  readonly rounds: PlannedRounds;
  /** The highest epsilon of a round, or undefined if rounds have no noise. */
  readonly epsilon: number | undefined;
  readonly warnings: readonly string[];
}

/** Returns the given names, followed by placeholders up to this number of routers. */
export function nameRouters(count: number, given: readonly PartyId[] = []): PartyId[] {
  const names = new Set(given);
  for (let number = given.length + 1; names.size < count; number++) names.add(partyId.parse(`router-${number}`));
  return [...names];
}

/** @throws UsageError if `fleet init` would reject the options, or if their rounds could not take place */
export function planFleet(options: FleetOptions): FleetPlan {
  const draft = draftFleet(FLEET_NAME, options, true);
  const [cluster] = draft.policy.terms.clusters;
  const routers = options.nodes.length;
  if (routers < cluster.min_participants_per_group)
    throw new UsageError(
      `a round needs ${cluster.min_participants_per_group} routers, got ${routers}; raise --routers`,
    );
  const outsider = options.nodes.find((node) => options.members?.length && !options.members.includes(node));
  if (outsider) throw new UsageError(`--members omits the router ${outsider}; pass the members' names in --nodes too`);
  const rounds = planRounds(draft, routers);
  if (rounds.intervalMs > MAX_PERIOD_MS)
    throw new UsageError(
      `the budget pays only for a round every ${formatDuration(rounds.intervalMs, 'nearest')}, but nodes retain a week ` +
        'of calls; lower --epsilon or raise --budget-epsilon',
    );
  const { measures, pairs } = cluster.layout as SignedLayout & { pairs: SignedPairs };
  // With --rounds, the draft requests the whole budget, which the policy's limit per round then reduces.
  const roundEpsilon =
    options.rounds === undefined
      ? draft.cost.epsilon
      : rhoToEpsilon(planCost(cluster, draft.cost).rho, options.delta ?? DEFAULT_DELTA);
  const epsilon = cluster.unsafe_no_noise ? undefined : roundEpsilon;
  return { options, measures, pairs, rounds, epsilon, warnings: warnAboutEpsilon(cluster, draft.cost.epsilon) };
}

/** Returns undefined if `fleet init` would reject the options. */
export function tryPlan(options: FleetOptions): FleetPlan | undefined {
  try {
    return planFleet(options);
  } catch (error) {
    if (error instanceof UsageError || error instanceof SecaggError) return undefined;
    throw error;
  }
}

/** Returns the shortest spelling of each group of names, starting with the group that has the most calls. */
function rankNames(
  names: readonly LoggedNames[],
  part: 'model' | 'task',
  getGroup: (name: string) => string,
): string[] {
  const calls = new Map<string, number>();
  for (const logged of names) calls.set(logged[part], (calls.get(logged[part]) ?? 0) + logged.calls);
  return [...Map.groupBy([...calls.keys()].filter(canBeListed).sort(), getGroup).values()]
    .map((spellings) => ({
      name: findShortest(spellings),
      calls: spellings.reduce((sum, spelling) => sum + (calls.get(spelling) as number), 0),
    }))
    .sort((a, b) => b.calls - a.calls)
    .map(({ name }) => name);
}

export const findShortest = (names: readonly string[]): string =>
  names.reduce((shortest, name) => (name.length < shortest.length ? name : shortest));

/** Groups the spellings that a node would match to each other. A name without letters or digits matches only itself. */
function groupModel(model: string): string {
  const { name, date } = parseModelId(model);
  return JSON.stringify([name || model, date]);
}
const groupTask = (task: string): string => foldName(task) || task;

export const withTasks = (options: FleetOptions, tasks: readonly string[]): FleetOptions => ({
  ...options,
  tasks: tasks.length > 0 ? tasks : undefined,
});

/**
 * Lists every model and task of the logs, unless the user has listed them. If a fleet cannot have that many pairs, it
 * omits the least used tasks first, because their calls still count under the task `general`.
 * @throws UsageError if `fleet init` would reject the user's options
 */
export function proposeFleet(
  given: Omit<FleetOptions, 'models'> & PolicyChoices,
  names: readonly LoggedNames[],
): FleetPlan {
  let models = given.models ?? rankNames(names, 'model', groupModel).slice(0, MAX_PROVEN_PAIRS);
  if (models.length === 0) throw new CommandError('the logs have no model whose name --models can list');
  const isSpecific = (task: string): boolean => groupTask(task) !== GENERAL_TASK;
  let tasks = given.tasks ?? rankNames(names, 'task', groupTask).filter(isSpecific).slice(0, MAX_PROVEN_PAIRS);
  const dropRarest = (ranked: readonly string[]): string[] => ranked.slice(0, Math.floor(0.9 * ranked.length));
  for (;;) {
    const options = withTasks({ ...given, models }, tasks);
    const canDropTask = !given.tasks && tasks.length > 0;
    if (!canDropTask && (given.models || models.length === 1)) return planFleet(options);
    const plan = countListedPairs(models, tasks) <= MAX_PROVEN_PAIRS && tryPlan(options);
    if (plan) return plan;
    if (canDropTask) tasks = dropRarest(tasks);
    else models = dropRarest(models);
  }
}
