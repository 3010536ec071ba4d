/**
 * Runs the coordinator as a process. This file has no static imports, so that the signal handlers are installed before
 * anything else loads.
 */
let stop = (_signal: NodeJS.Signals): void => process.exit(0);
for (const signal of ['SIGTERM', 'SIGINT'] as const) process.once(signal, () => stop(signal));
// SIGHUP reloads the configuration. A signal that arrives during startup is handled once the service runs.
let isReloadPending = false;
let reload = (): void => void (isReloadPending = true);
process.on('SIGHUP', () => reload());

async function main(): Promise<void> {
  const [
    { collectGarbage, collectRegularly },
    { recordDatabase },
    { runService },
    { ConfigError },
    { configSchema },
    { checkStart, listUnconvertedClusters },
    { startCoordinator },
  ] = await Promise.all([
    import('@secagg/host/collect-garbage'),
    import('@secagg/host/database-record'),
    import('@secagg/host/run-service'),
    import('@secagg/host/settings/read-settings'),
    import('./config'),
    import('./startup/key-files'),
    import('./service'),
  ]);
  void collectRegularly(collectGarbage);
  // The configuration is read after this point, so an earlier signal needs no reload.
  isReloadPending = false;
  await runService(
    {
      name: 'coordinator',
      description: 'Coordinates rounds of secure aggregation.',
      schema: configSchema,
      handlesSighup: true,
      check: checkStart,
      listWarnings: listUnconvertedClusters,
      start: async (owner) => {
        const coordinator = await startCoordinator(owner);
        try {
          recordDatabase(owner.config, process.env);
        } catch (error) {
          owner.logger.error({ error }, 'cannot record the database, so daily backups will fail until a restart');
        }
        reload = () =>
          void coordinator.reload().catch((error: unknown) => {
            if (!(error instanceof ConfigError)) return owner.exit(error);
            owner.logger.error(
              { detail: error.message },
              'the configuration was rejected; the previous configuration remains active',
            );
          });
        if (isReloadPending) reload();
        // `secagg fleet up` waits for this event.
        (process as NodeJS.EventEmitter).emit('coordinator:listening', coordinator.url);
        return {
          close: () => {
            reload = () => undefined;
            return coordinator.close();
          },
        };
      },
      graceMs: ({ shutdownGraceMs }) => shutdownGraceMs,
    },
    (handler) => void (stop = handler),
  );
}

void main();
export {};
