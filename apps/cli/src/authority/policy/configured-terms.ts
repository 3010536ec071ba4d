/**
 * Compares a cluster's plan with the terms that its policy signs.
 *
 * The plan is the cluster's entry in the coordinator's configuration. A signed term overrides or restricts the plan, so
 * a change of that part of the plan alone would have no effect, or would stop the rounds. The checks here reject such
 * a change, and name the command that signs the term.
 */
import { isDeepStrictEqual } from 'node:util';
import { shellQuote } from '@secagg/host/shell-quote';
import { type ClusterPolicy } from '@secagg/schema';
import { DEFAULT_ROUND_PLAN } from '@secagg/schema/internal/layout/round-defaults';
import { listSignedKeys, type SignedPairs } from '@secagg/schema/internal/layout/signed-pairs';
import { type FieldOptions } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { clusterName } from '../../fleet-directory/fleet-lookup';
import { type LocalPlan, readLocalPlan } from '../../fleet-directory/local-plan';
import { CommandError } from '../../base/output';
import { type WatchSettings } from './fleet-watch';

/** The fields of a plan that the authority's commands read. */
export interface ConfiguredPlan extends LocalPlan {
  readonly keys?: readonly string[];
  readonly models?: readonly string[];
  readonly tasks?: readonly string[];
  /** A retired setting, whose bounds a conversion adopts. */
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

/** @throws CommandError if a change of the plans needs a new policy, which the coordinator's machine cannot sign */
export function checkPlanChanges(
  directory: FleetDirectory,
  before: readonly ConfiguredPlan[],
  after: readonly ConfiguredPlan[],
): void {
  for (const plan of after) {
    const signed = findSignedCluster(directory, plan.cluster);
    if (!signed?.layout?.pairs) continue;
    checkPlanFits(signed, plan);
    const previous = before.find(({ cluster }) => cluster === plan.cluster);
    if (previous) checkNamesUnchanged(signed.layout.pairs, previous, plan);
    checkRetiredSettings(previous, plan);
    checkIntervalUnchanged(directory, signed, previous, plan);
  }
}

/** The coordinator ignores these settings, so a change would silently have no effect. */
function checkRetiredSettings(before: ConfiguredPlan | undefined, after: ConfiguredPlan): void {
  const options = { fields: '--measures', maxRequestsPerRouter: '--requests-per-pair' };
  for (const setting of ['fields', 'maxRequestsPerRouter'] as const)
    if (after[setting] && !isDeepStrictEqual(after[setting], before?.[setting]))
      throw new CommandError(
        `the setting ${setting} is retired; remove it, and use secagg fleet policy ${options[setting]}`,
      );
  if (after.privacy?.unit === 'router' && before?.privacy?.unit !== 'router')
    throw new CommandError('signed pairs have the privacy unit request; remove privacy.unit from the plan');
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

/** A plan may retain its interval, or adopt the signed period or the daily default. Any other value needs a new policy. */
function checkIntervalUnchanged(
  directory: FleetDirectory,
  { cluster, periods }: ClusterPolicy,
  before: ConfiguredPlan | undefined,
  after: ConfiguredPlan,
): void {
  const everyMs = after.trigger?.everyMs;
  if (!periods || !everyMs || everyMs === before?.trigger?.everyMs || everyMs === periods.min_ms) return;
  if (everyMs === DEFAULT_ROUND_PLAN.intervalMs && everyMs > periods.min_ms) return;
  const name = shellQuote(clusterName(cluster, directory));
  throw new CommandError(
    'the policy signs the interval, so it must change before this command; run secagg fleet policy ' +
      `--cluster ${name} --every-s ${everyMs / 1000}, and then secagg fleet publish`,
  );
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
