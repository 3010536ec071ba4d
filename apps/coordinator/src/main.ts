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
  const [{ statSync }, host, { configSchema, readConfig }, { checkStart }, { startCoordinator }] = await Promise.all([
    import('node:fs'),
    import('@secagg/host'),
    import('./config'),
    import('./key-files'),
    import('./service'),
  ]);
  // The configuration is read after this point, so an earlier signal needs no reload.
  isReloadPending = false;
  await host.runService(
    {
      name: 'coordinator',
      description: 'Coordinates rounds of secure aggregation.',
      schema: configSchema,
      handlesSighup: true,
      check: checkStart,
      start: async (config, logger, onFailure) => {
        const coordinator = await startCoordinator(
          config,
          { logger, onFailure },
          {
            read: () => readConfig(process.env),
            page: new URL('./dashboard/', import.meta.url),
            changedMs: statSync(process.env.SECAGG_CONFIG ?? '', { throwIfNoEntry: false })?.mtimeMs,
          },
        );
        reload = () => coordinator.reload();
        if (isReloadPending) reload();
        void host.collectRegularly(host.collectGarbage);
        return coordinator;
      },
      graceMs: ({ shutdownGraceMs }) => shutdownGraceMs,
    },
    (handler) => void (stop = handler),
  );
}

void main();
export {};
