/** Tests reloading the configuration on one of several replicas, as `secagg cluster set-vector` does. */
import { TestPostgres } from '@secagg/fixtures/postgres';
import { until } from '@secagg/test-support/wait';
import { CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the shared cluster test');
afterAll(() => server?.stop());

(server ? it : it.skip)('propagates reloaded clusters to replicas that had the same configuration', async () => {
  // With signed pairs, the policy would determine the catalogue, and not the reloaded configuration.
  const fleet = new CoordinatorFleet({
    store: server,
    preset: 'vectors',
    routers: 3,
    committee: { size: 1, threshold: 1 },
  });
  const configure = (length: number): object =>
    fleet.config({ autoEpochs: false }, { keys: undefined, vector: { length, l2Bound: 1 } });
  const [before, other, after] = [3, 9, 4].map(configure);
  const running = [
    await TestCoordinator.start(fleet, before),
    await TestCoordinator.start(fleet, before),
    await TestCoordinator.start(fleet, other),
  ];
  const readLength = async ({ client }: TestCoordinator): Promise<number | undefined> =>
    (await client.catalogue(fleet.cluster))?.vector?.length;
  await running[0].service.reload(fleet.writeConfig(after));
  await until(async () => (await readLength(running[1])) === 4);
  // A replica that starts with the previous configuration adopts the new one.
  running.push(await TestCoordinator.start(fleet, before));
  expect(await Promise.all(running.map(readLength))).toEqual([4, 4, 9, 4]);

  // Reloading an outdated local file does not undo the propagated change.
  await expect(running[1].service.reload()).rejects.toMatchObject({ exitCode: 78 });
  expect(await readLength(running[1])).toBe(4);

  // A file that was reverted after the change is a deliberate rollback.
  running.push(await TestCoordinator.start(fleet, before, { changedMs: Date.now() + 60_000 }));
  expect(await readLength(running[4])).toBe(3);
  await until(async () => (await readLength(running[0])) === 3);
  await Promise.all(running.map((each) => each.stop()));
});
