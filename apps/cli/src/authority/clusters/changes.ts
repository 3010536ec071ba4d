/** Changes one cluster's catalogue, vector or schedule. */
import { warnAboutRefill } from '@secagg/protocol/internal/policy/terms/budget';
import { type ClusterHash } from '@secagg/schema';
import { checkAuthority } from '../../fleet-directory/authority-key';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { clusterName, onlyCluster } from '../../fleet-directory/fleet-lookup';
import { CommandError, type CommandResult, type Output, UsageError, type WithWarnings } from '../../base/output';
import { type CatalogueNames, type ChangedNames, publishNames } from './signed-names';
import { findSignedCluster } from '../policy/configured-terms';
import { createWatchSettings, DAILY_TRIGGER, describeWatch } from '../policy/fleet-watch';
import { checkCatalogue, type NameKind } from '../policy/catalogue-names';
import { describeSchedule, warnAboutDuration, warnAboutSchedule, warnAboutSuites } from '../policy/vector-advice';
import { createVectorSettings, type VectorOptions } from '../policy/vector-options';
import { type ConfiguredCluster, apply, type ClusterOptions } from './configuration';
import { type ClusterChanges } from '../../base/configuration-types';

type ChangeOptions = ClusterOptions & { readonly cluster?: ClusterHash };

export interface ChangedWatch extends Pick<ConfiguredCluster, 'trigger' | 'privacy'>, WithWarnings {
  readonly cluster: string;
  readonly watch: readonly string[] | undefined;
}

interface ChangedSchedule {
  readonly cluster: string;
  readonly schedule: string;
}

interface ChangedVector extends ChangedSchedule, Pick<ConfiguredCluster, 'vector'>, WithWarnings {}

/** A cluster that already watches models retains its schedule, and its judge unless another one is given. */
export async function watchModels(
  directory: FleetDirectory,
  models: string[],
  options: ChangeOptions & { readonly judge?: string },
  output: Output,
): Promise<ChangedWatch> {
  const { judge } = options;
  const changed = await changeCluster(directory, options, output, (entry) => ({
    ...entry,
    ...(!entry.watch && ({ trigger: DAILY_TRIGGER } satisfies ClusterChanges)),
    watch: createWatchSettings(models, judge ?? entry.watch?.judge),
  }));
  return {
    cluster: clusterName(changed.cluster, directory),
    watch: changed.watch && describeWatch(changed.watch),
    trigger: changed.trigger,
    privacy: changed.privacy,
  };
}

/** @throws CommandError if the cluster signs no pairs */
export function changeNames(
  directory: FleetDirectory,
  kind: NameKind,
  options: ChangeOptions,
  change: (before: readonly string[]) => string[],
): Promise<CommandResult<ChangedNames>> {
  const field = `${kind}s` as const;
  const edit = (before: CatalogueNames): string[] => {
    const names = change(before[field]);
    const { models, tasks }: CatalogueNames = { ...before, [field]: names };
    checkCatalogue(models, tasks);
    return names;
  };
  const { cluster: hash = onlyCluster(directory) } = options;
  const signed = findSignedCluster(directory, hash);
  const name = clusterName(hash, directory);
  if (!signed) throw new CommandError(`the policy in this directory has no cluster ${name}; see secagg fleet show`);
  if (!signed.layout?.pairs)
    throw new CommandError(
      `the policy signs no ${field} for the cluster ${name}; a vector cluster has none, and a cluster of reward ` +
        'signals needs secagg fleet upgrade first',
    );
  checkAuthority(directory);
  return publishNames(directory, options, hash, field, edit);
}

/** The fields that only a cluster with a catalogue has, including the retired ones. */
const CATALOGUE_FIELDS = ['keys', 'models', 'tasks', 'watch', 'fields', 'maxRequestsPerRouter', 'trigger'] as const;

/** Removes the settings that do not apply to a cluster that sums vectors. */
const omitCatalogue = (entry: ConfiguredCluster): ConfiguredCluster => ({
  ...omit(entry, CATALOGUE_FIELDS),
  cluster: entry.cluster,
  privacy: omit(entry.privacy ?? {}, ['unit', 'routerClipNorm']),
});

export async function setVector(
  directory: FleetDirectory,
  options: ChangeOptions & VectorOptions,
  output: Output,
): Promise<ChangedVector> {
  const changed = await changeCluster(directory, options, output, (entry) => ({
    ...(entry.vector ? entry : omitCatalogue(entry)),
    ...createVectorSettings(options, entry.vector),
  }));
  const warnings = warnAboutVector(directory, changed);
  return {
    cluster: clusterName(changed.cluster, directory),
    vector: changed.vector,
    schedule: describeSchedule(changed),
    ...(warnings.length > 0 && { warnings }),
  };
}

function warnAboutVector(directory: FleetDirectory, entry: ConfiguredCluster): string[] {
  const { vector, durationMs, trigger, maxRounds, privacy } = entry;
  const warnings = vector ? warnAboutDuration({ vector, durationMs }) : [];
  if (!directory.document('policy')) return warnings;
  const policy = directory.policy();
  const signed = policy.clusters.find(({ cluster }) => cluster === entry.cluster);
  if (!signed) return warnings;
  // With decay, the budget pays for any number of rounds, so their interval needs no warning.
  const intervalMs = privacy?.allocation?.kind === 'decay' ? undefined : trigger?.everyMs;
  return [
    ...warnings,
    ...(vector ? warnAboutSuites(policy, vector.length) : []),
    ...warnAboutSchedule(signed, intervalMs && intervalMs / 1000, maxRounds),
    ...warnAboutRefill(signed),
  ];
}

export async function stopSchedule(
  directory: FleetDirectory,
  options: ChangeOptions,
  output: Output,
): Promise<ChangedSchedule> {
  const changed = await changeCluster(directory, options, output, (entry) => {
    if (!entry.vector)
      throw new UsageError('the cluster does not sum vectors; change its trigger with secagg cluster apply <file>');
    return { ...entry, trigger: { kind: 'manual' } };
  });
  return { cluster: clusterName(changed.cluster, directory), schedule: describeSchedule(changed) };
}

function omit<Value extends object, Name extends keyof Value & string>(
  value: Value,
  names: readonly Name[],
): Omit<Value, Name> {
  const entries = Object.entries(value).filter(([name]) => !names.includes(name as Name));
  return Object.fromEntries(entries) as Omit<Value, Name>;
}

/** Changes the selected cluster, and returns its new configuration. */
export async function changeCluster(
  directory: FleetDirectory,
  options: ChangeOptions,
  output: Output,
  change: (entry: ConfiguredCluster) => ConfiguredCluster,
): Promise<ConfiguredCluster> {
  const { cluster: wanted = onlyCluster(directory) } = options;
  const isSelected = (entry: ConfiguredCluster): boolean => entry.cluster === wanted;
  const after = await apply(directory, options, output, (before) => {
    if (before.some(isSelected)) return before.map((entry) => (isSelected(entry) ? change(entry) : entry));
    const name = clusterName(wanted, directory);
    throw new CommandError(
      `the coordinator has no plan for the cluster ${name}; add it with secagg cluster apply <file>`,
    );
  });
  return after.find(isSelected) as ConfiguredCluster;
}
