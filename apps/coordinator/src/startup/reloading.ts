/** Reloads the clusters' plans from the settings, and connects a replica to the coordinators that share its database. */
import { statSync } from 'node:fs';
import { readServiceSettings, type Settings, splitSettings } from '@secagg/host';
import { SecaggError } from '@secagg/schema';
import { configSchema } from '../config';
import { type Coordinator } from '../handle';
import { ClusterReloader } from '../rounds/clusters';
import { logUnsignedModels } from '../rounds/unsigned-models';
import { type ReplicaParts } from '../storage-backend';
import { type Monitoring } from './monitoring';
import { type RoundParts } from './rounds';
import { warnAboutSchedules } from './schedule';
import { type SharedParts } from './shared-parts';

export interface Reloading {
  /** Reads the active settings again, for an operator's request. */
  readonly reloadActive: () => Promise<void>;
  /** The method of the service's handle, which can also replace the active settings. */
  readonly reload: Coordinator['reload'];
}

export function createClusterReloader(shared: SharedParts, { readiness }: Monitoring): ClusterReloader {
  const { config, runtime, clusters, logger } = shared;
  return new ClusterReloader(config, runtime.journal, clusters, logger, () => {
    readiness.plansChanged();
    logUnsignedModels(runtime.journal.state.view, clusters.all, logger);
    warnAboutSchedules(shared);
  });
}

/** Returns undefined unless the database is PostgreSQL. */
export function createReplica(
  { backend, runtime, clusters, presence, environment, observer }: SharedParts,
  { finisher, refreshScores }: RoundParts,
  reloader: ClusterReloader,
  settings: Settings<object>,
): ReplicaParts | undefined {
  const configFile = splitSettings(settings).configFile ?? environment.SECAGG_CONFIG ?? '';
  return backend.replica?.({
    ...presence,
    runtime,
    clusters,
    finisher,
    refreshScores,
    take: (next) => reloader.apply(next, 'another replica'),
    changedMs: statSync(configFile, { throwIfNoEntry: false })?.mtimeMs,
    roundFailed: observer.roundFailed,
    unexpected: observer.unexpected,
  });
}

export function createReloading(
  { environment, closing }: SharedParts,
  reloader: ClusterReloader,
  replica: ReplicaParts | undefined,
  initialSettings: Settings<object>,
): Reloading {
  let activeSettings = initialSettings;
  const reloadFrom = (settings: Settings<object>) =>
    reloader.reload(readServiceSettings(configSchema, settings, environment).config, replica?.clusters);
  return {
    reloadActive: () => reloadFrom(activeSettings),
    async reload(settings = activeSettings) {
      if (closing.signal.aborted) throw new SecaggError('unavailable', 'the service has been closed');
      await reloadFrom(settings);
      activeSettings = settings;
    },
  };
}
