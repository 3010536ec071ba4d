/** Tests reloading the configuration on one of several replicas, as `secagg cluster add-model` does. */
import { TestPostgres } from '@secagg/fixtures/postgres';
import { until } from '@secagg/test-support/wait';
import { keys, CoordinatorFleet } from './support/fleet';
import { TestCoordinator } from './support/test-coordinator';

const server = TestPostgres.start();
if (!server) console.error('PostgreSQL is not installed: skipping the shared cluster test');
afterAll(() => server?.stop());

(server ? it : it.skip)('propagates reloaded clusters to replicas that had the same configuration', async () => {
  // With signed pairs, the policy would determine the catalogue, and not the reloaded configuration.
  const fleet = new CoordinatorFleet({
    store: server,
    preset: 'unsigned-layout',
    routers: 3,
    committee: { size: 1, threshold: 1 },
  });
  const more = [...keys, 'm3:t1'];
  const before = fleet.config({ autoEpochs: false });
  const other = fleet.config({ autoEpochs: false }, { keys: ['m9:t1'] });
  const after = fleet.config({ autoEpochs: false }, { keys: more });
  const running = [
    await TestCoordinator.start(fleet, before),
    await TestCoordinator.start(fleet, before),
    await TestCoordinator.start(fleet, other),
  ];
  const keysAt = async ({ origin }: TestCoordinator) => {
    const reply = await fetch(`${origin}/v1/clusters/${fleet.cluster}/catalogue`);
    return ((await reply.json()) as { keys: string[] }).keys;
  };
  await running[0].service.reload(fleet.writeConfig(after));
  await until(async () => (await keysAt(running[1])).length === more.length);
  // A replica that starts with the previous configuration adopts the new one.
  running.push(await TestCoordinator.start(fleet, before));
  expect(await Promise.all(running.map(keysAt))).toEqual([more, more, ['m9:t1'], more]);

  // Reloading an outdated local file does not undo the propagated change.
  await expect(running[1].service.reload()).rejects.toMatchObject({ exitCode: 78 });
  expect(await keysAt(running[1])).toEqual(more);

  // A file that was reverted after the change is a deliberate rollback.
  running.push(await TestCoordinator.start(fleet, before, { changedMs: Date.now() + 60_000 }));
  expect(await keysAt(running[4])).toEqual(keys);
  await until(async () => (await keysAt(running[0])).length === keys.length);
  await Promise.all(running.map((each) => each.stop()));
});
