/** Lets the clusters' plans change while the coordinator runs, from its own settings or from another replica. */
import { statSync } from 'node:fs';
import { type Settings } from '@secagg/host/service-types';
import { readServiceSettings, splitSettings } from '@secagg/host/start-service';
import { SecaggError } from '@secagg/schema';
import { configSchema } from '../config';
import { type Coordinator } from '../handle';
import { ClusterReloader } from '../planning/clusters';
import { logUnsignedModels } from '../planning/unsigned-models';
import { type ReplicaParts } from '../storage-backend';
import { type Monitoring } from './monitoring';
import { type RoundParts } from './rounds';
import { warnAboutSchedules } from './schedule';
import { type SharedParts } from './shared-parts';

export interface Configuration {
  /** The parts that connect this coordinator to the others on its database. Undefined unless that is PostgreSQL. */
  readonly replica: ReplicaParts | undefined;
  /** Reads the active settings again, and applies their plans. */
  readonly reread: () => Promise<void>;
  /** Applies the plans of new settings, which then become the active ones. The service's handle has this method. */
  readonly reload: Coordinator['reload'];
}

export function createConfiguration(
  shared: SharedParts,
  rounds: RoundParts,
  monitoring: Monitoring,
  initialSettings: Settings<object>,
): Configuration {
  const reloader = createClusterReloader(shared, monitoring);
  const replica = createReplica(shared, rounds, reloader, initialSettings);
  let activeSettings = initialSettings;
  const applySettings = (settings: Settings<object>): Promise<void> => {
    const { config } = readServiceSettings(configSchema, settings, shared.environment);
    return reloader.reload(config, replica?.clusters);
  };
  return {
    replica,
    reread: () => applySettings(activeSettings),
    async reload(settings = activeSettings) {
      if (shared.closing.signal.aborted) throw new SecaggError('unavailable', 'the service has been closed');
      await applySettings(settings);
      activeSettings = settings;
    },
  };
}

function createClusterReloader(shared: SharedParts, { readiness }: Monitoring): ClusterReloader {
  const { config, runtime, clusters, logger } = shared;
  return new ClusterReloader(config, runtime.journal, clusters, logger, () => {
    readiness.plansChanged();
    logUnsignedModels(runtime.journal.state.view, clusters.all, logger);
    warnAboutSchedules(shared);
  });
}

function createReplica(
  { backend, runtime, clusters, presence, unstored, environment }: SharedParts,
  { finisher }: RoundParts,
  reloader: ClusterReloader,
  settings: Settings<object>,
): ReplicaParts | undefined {
  const configFile = splitSettings(settings).configFile ?? environment.SECAGG_CONFIG ?? '';
  return backend.replica?.({
    ...presence,
    runtime,
    clusters,
    finisher,
    unstored,
    applyClusters: (next) => reloader.apply(next, 'another replica'),
    changedMs: statSync(configFile, { throwIfNoEntry: false })?.mtimeMs,
  });
}
