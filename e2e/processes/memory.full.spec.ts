/**
 * Checks the idle heap size of the built services. Anything loaded at start-up stays in memory for the life of the
 * process. The limits are about 4% above actual use, so that an unnecessary library exceeds them.
 */
import { Launcher } from '@secagg/fixtures/launcher';
import { findShippedProgram } from '@secagg/fixtures/programs';
import { eventually } from '@secagg/test-support/wait';
import { scrapeMetrics, writeMonitorToken } from '@secagg/test-support/monitor-token';
import { NodeFleet } from '../../apps/router-node/test/support/fleet';

/** Makes every thread print its heap size after garbage collection, which does not depend on the machine's speed. */
const REPORT_HEAP = `data:text/javascript,
  import { threadId } from 'node:worker_threads';
  setInterval(() => {
    gc();
    process.stdout.write('heap ' + threadId + ' ' + process.memoryUsage().heapUsed + '\\n');
  }, 500).unref();`;

const SAMPLES = 4;
const MAX_HEAP_MB = { coordinator: 25, node: 45 };

let fleet: NodeFleet;
const launcher = new Launcher();

beforeEach(() => {
  // The limits cover only what the services load at start-up. No round runs, so the fleet has the smallest policy.
  fleet = new NodeFleet({ preset: 'basic', routers: 1, committee: { size: 1, threshold: 1 } });
});
afterEach(async () => {
  await launcher.killAll();
  fleet.remove();
});

/** Starts a service. `measure` waits for new samples from every thread, and returns the heap's size in MB. */
async function start(app: 'coordinator' | 'router-node', environment: Record<string, string>, threads: number) {
  const samples = new Map<string, number[]>();
  const service = launcher.spawn({
    name: app,
    script: findShippedProgram(app),
    // Code from the compile cache would change the heap's size.
    environment: { ...environment, NODE_COMPILE_CACHE: '' },
    nodeOptions: ['--expose-gc', '--import', REPORT_HEAP],
    onLine: (line) => {
      const [, thread, bytes] = /^heap (\d+) (\d+)$/.exec(line) ?? [];
      if (thread) samples.set(thread, [...(samples.get(thread) ?? []), Number(bytes) / 2 ** 20]);
    },
  });
  const measure = async () => {
    samples.clear();
    const isComplete = () => [...samples.values()].filter((sizes) => sizes.length >= SAMPLES).length === threads;
    await eventually('each thread to report its heap', isComplete);
    return [...samples.values()].reduce((sum, sizes) => sum + Math.min(...sizes), 0);
  };
  return { url: await service.url, measure };
}

it('stays within the idle heap limits', async () => {
  fleet.writeDocuments();
  const settings = {
    identityKeyFile: fleet.write('coordinator.key', fleet.coordinator.secretKey, 0o600),
    monitorTokenFile: writeMonitorToken(fleet.folder),
    clusters: [],
  };
  const coordinator = await start('coordinator', { SECAGG_CONFIG: fleet.configureCoordinator(settings) }, 1);
  const node = await start('router-node', fleet.environment('router-0', Number(new URL(coordinator.url).port)), 2);
  // Both services load about 1 MB of code for their first request.
  await eventually('the node to reach the coordinator', async () => {
    const metrics = await scrapeMetrics(coordinator.url);
    return /^http_request_duration_seconds_count\{operation="(?!get-metrics).* [1-9]/m.test(metrics);
  });
  const [coordinatorMb, nodeMb] = await Promise.all([coordinator.measure(), node.measure()]);
  expect(coordinatorMb).toBeLessThan(MAX_HEAP_MB.coordinator);
  expect(nodeMb).toBeLessThan(MAX_HEAP_MB.node);
});
