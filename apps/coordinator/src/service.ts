/** Assembles the coordinator from the subsystems in `startup`. Its parts start in order and stop in reverse order. */
import { registration } from '@secagg/host/parts';
import { type Settings } from '@secagg/host/service-types';
import {
  type HostOptions,
  type OpenedService,
  ProcessContext,
  type ServiceContext,
  startService,
} from '@secagg/host/start-service';
import { startTraces } from '@secagg/host/traces';
import { epochInForce } from '@secagg/protocol/internal/core/coordinator/epochs';
import { type Config, configSchema, type CoordinatorSettings } from './config';
import { persistContacts } from './fleet/contacts';
import { type Coordinator } from './handle';
import { type CoordinatorJournal } from './journal/journal';
import { loadState } from './startup/load-state';
import { LiveClusters } from './planning/clusters';
import { createRetentionTask } from './results/retention';
import { traceRounds } from './rounds/round-traces';
import { createConfiguration } from './startup/configuration';
import { createMonitoring } from './startup/monitoring';
import { createRoundParts } from './startup/rounds';
import { createSchedule } from './startup/schedule';
import { createServers } from './startup/servers';
import { createSharedParts, type SharedParts } from './startup/shared-parts';

interface Methods extends Pick<Coordinator, 'reload'> {
  /** Deletes expired rounds now, without waiting for the periodic job. */
  applyRetention(): Promise<unknown>;
  /** Lets the tests compare the state in memory with a replay of the journal. */
  getJournal(): CoordinatorJournal;
}

export type Service = Coordinator & Methods;

/**
 * Starts a coordinator in this process. apps/library/src/index.ts has the public documentation.
 * @throws HostFault if a setting, file, key or database is unusable
 */
export function startCoordinator(
  settings: Settings<CoordinatorSettings> | ProcessContext<Config>,
  options: HostOptions = {},
): Promise<Service> {
  // The executable's settings come entirely from its environment.
  const source = settings instanceof ProcessContext ? {} : settings;
  const open = (context: ServiceContext<Config>) => openCoordinator(context, source);
  return startService({ name: 'coordinator', schema: configSchema, open }, settings, options);
}

async function openCoordinator(
  hostContext: ServiceContext<Config>,
  settings: Settings<object>,
): Promise<OpenedService<Methods>> {
  const { config, environment, registry, start } = hostContext;
  const clusters = new LiveClusters(config.clusters);
  // The log shows each cluster's name instead of its hash.
  const serializers = { cluster: clusters.getName, next_rounds: clusters.named };
  const logger = hostContext.logger.child({}, { serializers });
  const context = { ...hostContext, logger };

  // Open the traces, the keys and the database.
  const traces = await startTraces('coordinator', config.id, logger, environment);
  let hasStarted = false;
  // The first part stops last, so it can log that the shutdown is complete.
  await start({ stop: () => hasStarted && logger.info('coordinator has stopped') }, traces);
  const state = await loadState(context);

  // Create the subsystems. Each uses only those before it.
  const shared = createSharedParts(context, state, clusters);
  const { runtime, presence, metrics } = shared;
  const rounds = createRoundParts(shared);
  const schedule = createSchedule(shared);
  const monitoring = createMonitoring(shared, rounds, schedule);
  const configuration = createConfiguration(shared, rounds, monitoring, settings);
  const servers = createServers(shared, { rounds, schedule, monitoring, configuration });
  const retention = createRetentionTask(runtime, config);
  traceRounds(runtime, traces);

  const { replica } = configuration;
  await start(
    // Export the metrics to an embedding application.
    registry && registration(() => metrics.addTo(registry, servers.refreshGauges)),
    // Finish the work that is already in the database.
    replica?.clusters,
    rounds.regressions,
    // A replica does not start the finisher, because `replica.tasks` calls it for the rounds that this replica claims.
    replica ? { stop: () => rounds.finisher.stop() } : rounds.finisher,
    replica?.tasks,
    // Accept requests, and record which nodes send them.
    persistContacts(runtime, presence.contacts),
    servers.api,
    servers.monitors,
    ...(replica?.activityTasks ?? []),
    // Run the timers: deadlines, checks, new epochs and rounds, and the deletion of old rounds.
    rounds.driver,
    monitoring.checks,
    monitoring.siteChecks,
    ...schedule.timers,
    retention,
  );
  hasStarted = true;

  const address = servers.api.address();
  logListening(shared, address);
  const { readiness } = monitoring;
  return {
    address,
    checkReadiness: () => readiness.checkStore().then(() => readiness.problems()),
    methods: {
      reload: configuration.reload,
      applyRetention: retention.applyRetention,
      getJournal: () => runtime.journal,
    },
  };
}

function logListening({ runtime, logger }: SharedParts, address: OpenedService<Methods>['address']): void {
  const { state } = runtime.journal;
  const epoch = epochInForce(state, runtime.now())?.body.epoch ?? null;
  logger.info({ ...address, fleet: state.view.fleet, epoch, rounds: state.rounds.size }, 'coordinator is listening');
}
