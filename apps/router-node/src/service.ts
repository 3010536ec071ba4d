/** Assembles the node from the subsystems in `startup`. Its parts start in order and stop in reverse order. */
import { setFlagsFromString } from 'node:v8';
import { parseServiceUrl } from '@secagg/coordinator-api/http/service-url';
import { wipeStoreKey } from '@secagg/host/identity-file';
import { loops, registration } from '@secagg/host/parts';
import { type Settings } from '@secagg/host/service-types';
import {
  type HostOptions,
  type OpenedService,
  type ProcessContext,
  type ServiceContext,
  startService,
} from '@secagg/host/start-service';
import { startTraces } from '@secagg/host/traces';
import { limitYoungGeneration } from '@secagg/host/young-generation';
import { type Config, configSchema, type RouterNodeSettings } from './config';
import { startFeatures } from './features/main';
import { type RouterNode } from './handle';
import { createNode } from './node';
import { repairKeyFiles } from './recovery/key-backup';
import { openStores, type WorkerOptions } from './recovery/open-stores';
import { enforceRetention } from './rounds/retention';
import { createDirectCalls, type DirectCalls } from './routes/direct-calls';
import { readStartFiles } from './secrets/key-files';
import { createMonitoring } from './startup/monitoring';
import { createRoles } from './startup/roles';
import { createRouterParts } from './startup/router';
import { RunningFeatures } from './startup/running-features';
import { createServers } from './startup/servers';

export { STOP_GRACE_MS } from './startup/servers';

export type RouterNodeOptions = HostOptions & WorkerOptions;

/**
 * Starts a node in this process. apps/library/src/index.ts has the public documentation.
 * @throws HostFault if a setting, file or key is invalid
 */
export function startRouterNode(
  settings: Settings<RouterNodeSettings> | ProcessContext<Config>,
  options: RouterNodeOptions = {},
): Promise<RouterNode> {
  const open = (context: ServiceContext<Config>) => openNode(context, options);
  return startService({ name: 'router-node', schema: configSchema, open }, settings, options);
}

async function openNode(context: ServiceContext<Config>, options: WorkerOptions): Promise<OpenedService<DirectCalls>> {
  const { config, logger, environment, registry, start } = context;

  // Open the keys, the traces, the client for the coordinator, and the databases. A part that has only `stop` frees
  // its resource at shutdown, or if a later step fails.
  const warn = (problem: string): void => logger.warn(problem);
  const files = await readStartFiles(config, environment, warn, (storeKey) => repairKeyFiles(config, storeKey, warn));
  await start({ stop: () => wipeStoreKey(files.storeKey) });
  const traces = await startTraces('router-node', config.id, logger, environment);
  await start(traces);
  const node = createNode(context, files, traces);
  await start({ stop: () => node.client.close() });
  const stores = await openStores(node, files, options, context);
  await start({ stop: () => stores.close() });

  // Create the subsystems. Each uses only those before it.
  const features = new RunningFeatures();
  const router = createRouterParts(node, stores, features);
  if (!options.withoutFeatures) features.add(startFeatures(router));
  const roles = createRoles(node, stores, router);
  const monitoring = createMonitoring(router, roles, features.list());
  const servers = createServers(router, monitoring, files);

  await start(
    // Export the metrics to an embedding application.
    registry && registration(() => node.metrics.addTo(registry, monitoring.refreshGauges)),
    // Accept calls, first from this process and then over HTTP.
    servers.direct,
    { stop: () => router.vectors.close() },
    servers.api,
    servers.monitors,
    // Erase expired epoch secrets, even if the node has left its fleet.
    roles.committee?.createEraser(),
    // Take part in rounds, and run the background work.
    loops([
      ...(config.standalone ? [] : roles.loops),
      (signal) => monitoring.readiness.run(signal),
      () => router.roundFeed.load(),
      ...features.list().flatMap((feature) => feature.loops ?? []),
      (signal) => enforceRetention(router, signal),
    ]),
  );
  if (context.ownsProcess) limitHeapGrowth(config);

  const address = servers.api.address();
  const coordinator = config.coordinatorUrl && parseServiceUrl(config.coordinatorUrl).shown;
  logger.info({ ...address, coordinator }, 'router-node listening');
  return {
    address,
    checkReadiness: monitoring.checkReadiness,
    methods: createDirectCalls(servers.direct, router.vectors),
  };
}

function limitHeapGrowth({ compareTraffic }: Config): void {
  // V8 otherwise lets the garbage of large batches grow to several times the live heap before it collects it.
  setFlagsFromString('--heap-growing-percent=50');
  // Comparisons need memory of their own, so their node gives up some speed for a young generation that never grows.
  if (compareTraffic) setFlagsFromString('--semi-space-growth-factor=1');
  else limitYoungGeneration();
}
