/**
 * Compares a cluster's plan with the terms that its policy signs.
 *
 * The plan is the cluster's entry in the coordinator's configuration. A signed term overrides or restricts the plan, so
 * a change of that part of the plan alone would have no effect, or would stop the rounds. The checks here reject such
 * a change, and name the command that signs the term.
 */
import { isDeepStrictEqual } from 'node:util';
import { shellQuote } from '@secagg/host';
import { type ClusterPolicy, type FieldOptions } from '@secagg/schema';
import { DEFAULT_TASKS, listSignedKeys, type SignedPairs } from '@secagg/schema/internal';
import { type FleetDirectory } from '../../../fleet-directory/fleet-directory';
import { clusterName } from '../../../fleet-directory/fleet-lookup';
import { type LocalPlan, readLocalPlan } from '../../../fleet-directory/local-plan';
import { CommandError } from '../../../base/output';
import { type WatchSettings } from '../fleet-watch';

/** The fields of a plan that the authority's commands read. */
export interface ConfiguredPlan extends LocalPlan {
  readonly keys?: readonly string[];
  readonly models?: readonly string[];
  readonly tasks?: readonly string[];
  readonly fields?: FieldOptions;
  readonly watch?: WatchSettings;
  readonly vector?: object;
  readonly maxParticipants?: number;
  readonly maxRequestsPerRouter?: number;
  readonly trigger?: { readonly everyMs?: number };
}

/** Returns the cluster's plan, if the fleet directory has a copy of the coordinator's configuration. */
export const findLocalPlan = (directory: FleetDirectory, hash: string | undefined): ConfiguredPlan | undefined =>
  readLocalPlan(directory, hash);

/** Returns the cluster's terms, or undefined if the directory has no policy or the policy does not list the cluster. */
export const findSignedCluster = (directory: FleetDirectory, hash: string): ClusterPolicy | undefined =>
  directory.document('policy') && directory.policy().clusters.find(({ cluster }) => cluster === hash);

/** @throws CommandError if the plan could not run under the cluster's signed layout */
export function checkPlanFits({ layout }: ClusterPolicy, plan: Pick<ConfiguredPlan, 'watch'> | undefined): void {
  if (!layout || !plan) return;
  if (plan.watch && !layout.measures.includes('quality'))
    throw new CommandError('watching models requires the measure quality; add it to --measures in the policy');
}

/**
 * Lists the tasks that a node's detector can assign, separated by commas. It omits custom tasks and has a fixed order,
 * so two lists of tasks have the same effect on detection if their results are equal.
 */
export const formatDetectableTasks = (tasks: readonly string[] = DEFAULT_TASKS): string =>
  DEFAULT_TASKS.filter((task) => tasks.includes(task)).join();

/** @throws CommandError if a change of the plans needs a new policy, which the coordinator's machine cannot sign */
export function checkPlanChanges(
  directory: FleetDirectory,
  before: readonly ConfiguredPlan[],
  after: readonly ConfiguredPlan[],
): void {
  for (const plan of after) {
    const signed = findSignedCluster(directory, plan.cluster);
    if (!signed?.layout) continue;
    checkPlanFits(signed, plan);
    const previous = before.find(({ cluster }) => cluster === plan.cluster);
    const change = findLayoutChange(signed.layout, previous, plan) ?? findPeriodChange(signed, previous, plan);
    if (!change) continue;
    const name = shellQuote(clusterName(plan.cluster, directory));
    throw new CommandError(
      `the policy signs ${change.term}; run secagg fleet policy --cluster ${name} ${change.option}, and then secagg fleet publish`,
    );
  }
}

/** A signed term that a plan tries to change, and the option of `secagg fleet policy` that changes it. */
interface SignedChange {
  readonly term: string;
  readonly option: string;
}

/** @throws CommandError if the plan changes signed names, for which other commands exist */
function findLayoutChange(
  { measures, pairs }: NonNullable<ClusterPolicy['layout']>,
  before: ConfiguredPlan | undefined,
  after: ConfiguredPlan,
): SignedChange | undefined {
  if (after.fields && !isDeepStrictEqual(after.fields, before?.fields))
    return { term: `the bounds and the measures (${measures.join(', ')})`, option: '--measures NAMES' };
  if (!pairs) return undefined;
  if (before) checkNamesUnchanged(pairs, before, after);
  if (after.maxRequestsPerRouter && after.maxRequestsPerRouter !== before?.maxRequestsPerRouter)
    return { term: 'a limit per pair, which replaces maxRequestsPerRouter', option: '--requests-per-pair N' };
  return undefined;
}

/** The coordinator ignores a plan's names if the policy signs them, so a plan may only catch up with the policy. */
function checkNamesUnchanged(pairs: SignedPairs, before: ConfiguredPlan, after: ConfiguredPlan): void {
  const signed = { ...pairs, keys: listSignedKeys(pairs) };
  for (const field of ['keys', 'models', 'tasks'] as const) {
    const names = after[field];
    if (!names || haveSameNames(names, before[field]) || haveSameNames(names, signed[field])) continue;
    throw new CommandError(
      `the policy signs the ${field}; change them with secagg cluster add-model, remove-model, add-task or remove-task`,
    );
  }
}

/** Compares two lists of names, ignoring order and repetition. */
export const haveSameNames = (names: readonly string[], others: readonly string[] | undefined): boolean =>
  isDeepStrictEqual(new Set(names), new Set(others));

/** A plan may retain its tasks and its interval, or adopt the signed ones. Any other value needs a new policy. */
function findPeriodChange(
  { periods, layout }: ClusterPolicy,
  before: ConfiguredPlan | undefined,
  after: ConfiguredPlan,
): SignedChange | undefined {
  if (!periods) return undefined;
  // With signed pairs, `checkNamesUnchanged` covers the tasks.
  if (!layout?.pairs) {
    const allowedTasks = [formatDetectableTasks(before?.tasks), formatDetectableTasks(periods.tasks ?? [])];
    if (!allowedTasks.includes(formatDetectableTasks(after.tasks)))
      return {
        term: 'the tasks that nodes detect, so it must change before this command',
        option: `--tasks ${shellQuote((after.tasks ?? DEFAULT_TASKS).join())}`,
      };
  }
  const everyMs = after.trigger?.everyMs;
  if (!everyMs || everyMs === before?.trigger?.everyMs || everyMs === periods.min_ms) return undefined;
  return { term: 'the interval, so it must change before this command', option: `--every-s ${everyMs / 1000}` };
}

/** Returns the plan's bounds as options, so that a cluster retains them when its policy first signs a layout. */
export function readConfiguredBounds(plan: ConfiguredPlan | undefined): {
  maxLatencyS?: number;
  maxUsdPerMillionTokens?: number;
} {
  const { latencyBoundSeconds, costBoundUsdPerToken }: FieldOptions = plan?.fields ?? {};
  return {
    maxLatencyS: latencyBoundSeconds,
    maxUsdPerMillionTokens: costBoundUsdPerToken === undefined ? undefined : costBoundUsdPerToken * 1e6,
  };
}
