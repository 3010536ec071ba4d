/**
 * Runs the node as a process. This file has no static imports, so that the signal handlers are installed before
 * anything else loads.
 */
let stop = (_signal: NodeJS.Signals): void => process.exit(0);
for (const signal of ['SIGTERM', 'SIGINT'] as const) process.once(signal, () => stop(signal));
// Without a listener, SIGHUP would kill the process during startup.
process.on('SIGHUP', () => undefined);

async function main(): Promise<void> {
  const [{ collectGarbage, runService }, { configSchema }, { readStartFiles }, { startRouterNode, STOP_GRACE_MS }] =
    await Promise.all([import('@secagg/host'), import('./config'), import('./key-files'), import('./service')]);
  await runService(
    {
      name: 'router-node',
      description: 'Takes part in secure aggregation rounds on behalf of one gateway, and serves on the committee.',
      schema: configSchema,
      check: readStartFiles,
      start: (config, logger, onFailure) =>
        startRouterNode(config, {
          logger,
          onFailure,
          collectGarbage,
          workerScript: new URL('./observations-worker.js', import.meta.url),
          page: new URL('./dashboard/', import.meta.url),
        }),
      graceMs: () => STOP_GRACE_MS,
    },
    (handler) => void (stop = handler),
  );
}

void main();
export {};
