/** Runs the trial fleet from deploy/compose in emulated containers until it publishes a round. */
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CoordinatorClient } from '@secagg/client';
import { createClusterHash } from '@secagg/schema';
import { type ServiceProcess } from '@secagg/testbed/processes';
import { eventually } from '@secagg/testbed/wait';
import { canRunContainers, Engine } from './support/container';

jest.setTimeout(900_000);

const routers = {
  'router-0': '127.0.1.2',
  'router-1': '127.0.1.3',
  'router-2': '127.0.1.4',
  'router-3': '127.0.1.5',
};
const coordinator = '127.0.1.1';
const started: ServiceProcess[] = [];
let directory: string;

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'secagg-containers-'));
  chmodSync(directory, 0o755);
});
afterAll(async () => {
  await Promise.all(started.map((service) => service.stop()));
  rmSync(directory, { recursive: true, force: true });
});

(canRunContainers() ? it : it.skip)('starts a healthy fleet and publishes a round', async () => {
  const engine = new Engine(directory);
  engine.resolve({ coordinator, ...routers });
  engine.run('fleet');
  const start = (name: string, address: string): ServiceProcess => {
    const service = engine.start(name, address);
    started.push(service);
    return service;
  };
  for (const [name, address] of Object.entries(routers)) await start(name, address).port;
  start('traffic', '127.0.0.1');
  const last = start('coordinator', coordinator);
  await last.port;
  for (const [name, address] of Object.entries({ coordinator, ...routers }))
    expect([name, engine.health(name, address)]).toEqual([name, 0]);
  const client = new CoordinatorClient({ url: `http://${coordinator}:8400` });
  const cluster = createClusterHash('trial', 'trial');
  await eventually(
    'a round is published',
    async () => (await client.latestRound(cluster))?.phase === 'published',
    600_000,
  );
  const signal = await client.signal(cluster);
  expect(signal?.participants).toEqual(['router-0', 'router-1', 'router-2', 'router-3']);
  await client.close();
  // The health check must fail once the service has stopped.
  await last.stop();
  expect(engine.health('coordinator', coordinator)).toBe(1);
});
