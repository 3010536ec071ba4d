/**
 * Runs the node as a process. This file has no static imports, so that the signal handlers are installed before
 * anything else loads.
 */
let stop = (_signal: NodeJS.Signals): void => process.exit(0);
for (const signal of ['SIGTERM', 'SIGINT'] as const) process.once(signal, () => stop(signal));
// Without a listener, SIGHUP would kill the process during startup.
process.on('SIGHUP', () => undefined);

async function main(): Promise<void> {
  const [
    { collectGarbage, collectRegularly },
    { runService },
    { configSchema },
    { enableSendFailpoints },
    { readStartFiles },
    { startRouterNode, STOP_GRACE_MS },
    volume,
  ] = await Promise.all([
    import('@secagg/host/collect-garbage'),
    import('@secagg/host/run-service'),
    import('./config'),
    import('./failpoint'),
    import('./secrets/key-files'),
    import('./service'),
    import('./startup/volume'),
  ]);
  enableSendFailpoints(process.env);
  void collectRegularly(collectGarbage);
  await runService(
    {
      name: 'router-node',
      description: 'Takes part in secure aggregation rounds on behalf of one gateway, and serves on the committee.',
      schema: configSchema,
      variables: [volume.INVITATION_VARIABLE],
      prepare: volume.prepareVolume,
      check: readStartFiles,
      start: (owner) => startRouterNode(owner, { collectGarbage }),
      graceMs: () => STOP_GRACE_MS,
    },
    (handler) => void (stop = handler),
  );
  // `secagg start` waits for this event. An export would make the bundler add a static import.
  (process as NodeJS.EventEmitter).emit('router-node:listening');
}

void main();
export {};
