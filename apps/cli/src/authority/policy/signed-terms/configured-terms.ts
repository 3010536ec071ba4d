/** Compares a coordinator's configuration with the terms that the policy signs. */
import { isDeepStrictEqual } from 'node:util';
import { shellQuote } from '@secagg/host';
import { type ClusterPolicy, DEFAULT_TASKS, type FieldOptions } from '@secagg/schema';
import { findConflict, getModes, listSignedKeys, type SignedPairs } from '@secagg/schema/internal';
import { type FleetDirectory } from '../../directory/fleet-directory';
import { clusterName } from '../../directory/fleet-lookup';
import { type LocalPlan, readLocalPlan } from '../../directory/local-plan';
import { CommandError } from '../../../output';
import { type WatchSettings } from '../fleet-watch';

export interface ConfiguredPlan extends LocalPlan {
  readonly keys?: readonly string[];
  readonly models?: readonly string[];
  readonly tasks?: readonly string[];
  readonly fields?: object;
  readonly watch?: WatchSettings;
  readonly sampled?: boolean;
  readonly maxParticipants?: number;
  readonly maxRequestsPerRouter?: number;
  readonly combination?: string;
  readonly trigger?: { readonly everyMs?: number };
}

/** Returns the cluster's plan, if the fleet directory has a copy of the coordinator's configuration. */
export const findLocalPlan = (directory: FleetDirectory, hash: string | undefined): ConfiguredPlan | undefined =>
  readLocalPlan(directory, hash);

export const findSignedCluster = (directory: FleetDirectory, hash: string): ClusterPolicy | undefined =>
  directory.document('policy') && directory.policy().clusters.find(({ cluster }) => cluster === hash);

/** @throws CommandError if the plan could not run under the cluster's signed layout */
export function checkPlanFits(
  { layout }: ClusterPolicy,
  plan: Pick<ConfiguredPlan, 'watch' | 'combination'> | undefined,
): void {
  if (!layout || !plan) return;
  if (plan.watch && !layout.measures.includes('quality'))
    throw new CommandError('watching models requires the measure quality; add it to --measures in the policy');
  const conflict = findConflict(getModes({ layout, combination: plan.combination ?? undefined }), 'layout');
  if (conflict) throw new CommandError(`${conflict}; change the plan first`);
}

export const listDetectable = (tasks: readonly string[] = DEFAULT_TASKS): string =>
  DEFAULT_TASKS.filter((task) => tasks.includes(task)).join();

/** The coordinator ignores a plan's names if the policy signs them, so a plan may only catch up with the policy. */
function checkNamesUnchanged(pairs: SignedPairs, before: ConfiguredPlan, after: ConfiguredPlan): void {
  const signed = { ...pairs, keys: listSignedKeys(pairs) };
  for (const field of ['keys', 'models', 'tasks'] as const) {
    const matches = (names?: readonly string[]): boolean => isDeepStrictEqual(new Set(names), new Set(after[field]));
    if (after[field] && !matches(before[field]) && !matches(signed[field]))
      throw new CommandError(
        `the policy signs the ${field}; change them with secagg cluster add-model, remove-model, add-task or remove-task`,
      );
  }
}

/** @throws CommandError if a change of the plans needs a new policy, which the coordinator's machine cannot sign */
export function checkPlanChanges(
  directory: FleetDirectory,
  before: readonly ConfiguredPlan[],
  after: readonly ConfiguredPlan[],
): void {
  for (const plan of after) {
    const signed = findSignedCluster(directory, plan.cluster);
    if (!signed?.layout) continue;
    const earlier = before.find(({ cluster }) => cluster === plan.cluster);
    const reject = (what: string, option: string): never => {
      const name = shellQuote(clusterName(plan.cluster, directory));
      throw new CommandError(
        `the policy signs ${what}; run secagg fleet policy --cluster ${name} ${option}, and then secagg fleet publish`,
      );
    };
    checkPlanFits(signed, plan);
    if (plan.fields && !isDeepStrictEqual(plan.fields, earlier?.fields))
      reject(`the bounds and the measures (${signed.layout.measures.join(', ')})`, '--measures NAMES');
    const { pairs } = signed.layout;
    if (pairs && earlier) checkNamesUnchanged(pairs, earlier, plan);
    if (pairs && plan.maxRequestsPerRouter && plan.maxRequestsPerRouter !== earlier?.maxRequestsPerRouter)
      reject('a limit per pair, which replaces maxRequestsPerRouter', '--requests-per-pair N');
    const detected = listDetectable(plan.tasks);
    if (
      signed.periods &&
      !pairs &&
      detected !== listDetectable(earlier?.tasks) &&
      detected !== listDetectable(signed.periods.tasks ?? [])
    )
      reject(
        'the tasks that nodes detect, so it must change before this command',
        `--tasks ${shellQuote((plan.tasks ?? DEFAULT_TASKS).join())}`,
      );
    const { everyMs } = plan.trigger ?? {};
    if (signed.periods && everyMs && everyMs !== earlier?.trigger?.everyMs && everyMs !== signed.periods.min_ms)
      reject('the interval, so it must change before this command', `--every-s ${everyMs / 1000}`);
  }
}

/** Returns the plan's bounds as options, so that a cluster retains them when its policy first signs linear fields. */
export function readConfiguredBounds(plan: ConfiguredPlan | undefined): {
  maxLatencyS?: number;
  maxUsdPerMillionTokens?: number;
} {
  const { latencyBoundSeconds, costBoundUsdPerToken: cost }: FieldOptions = plan?.fields ?? {};
  return { maxLatencyS: latencyBoundSeconds, maxUsdPerMillionTokens: cost && cost * 1e6 };
}
