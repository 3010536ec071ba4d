/**
 * Checks the idle heap size of the built services. Anything loaded at start-up stays in memory for the life of the
 * process. The limits are 4% above actual use, so that an unnecessary library exceeds them.
 */
import { join } from 'node:path';
import { ServiceProcess } from '@secagg/sandbox/processes';
import { eventually, pollUntil } from '@secagg/test-support/wait';
import { TestFleet } from '../../apps/router-node/test/support/fleet';

/** Makes every thread print its heap size after garbage collection, which does not depend on the machine's speed. */
const TELL_HEAP = `data:text/javascript,
  import { threadId } from 'node:worker_threads';
  setInterval(() => {
    gc();
    process.stdout.write('heap ' + threadId + ' ' + process.memoryUsage().heapUsed + '\\n');
  }, 500).unref();`;

const MAX_HEAP_MB = { coordinator: 18.6, node: 34.5 };

let fleet: TestFleet;
const services: ServiceProcess[] = [];

beforeEach(() => {
  fleet = new TestFleet({ preset: 'unsigned-layout', routers: 1, committee: { size: 1, threshold: 1 } });
});
afterEach(async () => {
  for (const service of services.splice(0)) await service.kill();
  fleet.remove();
});

/** Starts a service. The returned function sums each thread's minimum heap size since start-up, in MB. */
async function start(app: string, environment: Record<string, string>, threads: number): Promise<() => number> {
  const least = new Map<string, number>();
  const service = new ServiceProcess({
    name: app,
    script: join(__dirname, `../../dist/apps/${app}/main.js`),
    environment,
    nodeOptions: ['--expose-gc', '--import', TELL_HEAP],
    onLine: (line) => {
      const [, thread, bytes] = /^heap (\d+) (\d+)$/.exec(line) ?? [];
      if (thread) least.set(thread, Math.min(Number(bytes) / 2 ** 20, least.get(thread) ?? Infinity));
    },
  });
  services.push(service);
  await service.url;
  least.clear();
  await eventually('each thread to report its heap', () => least.size === threads);
  return () => [...least.values()].reduce((sum, each) => sum + each);
}

it('stays within the idle heap limits', async () => {
  fleet.writeDocuments();
  const settings = {
    identityKeyFile: fleet.write('coordinator.key', fleet.coordinator.secretKey, 0o600),
    clusters: [],
  };
  const coordinator = await start('coordinator', { SECAGG_CONFIG: fleet.configureCoordinator(settings) }, 1);
  const port = Number(new URL(await services[0].url).port);
  const node = await start('router-node', fleet.environment('router-0', port), 2);
  // The first measurements may include start-up work that is still in progress.
  await pollUntil(() => coordinator() < MAX_HEAP_MB.coordinator && node() < MAX_HEAP_MB.node, 5000);
  expect(coordinator()).toBeLessThan(MAX_HEAP_MB.coordinator);
  expect(node()).toBeLessThan(MAX_HEAP_MB.node);
});
