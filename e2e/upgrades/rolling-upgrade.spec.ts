/**
 * Upgrades a running fleet from the last release in the order given in docs/reference/upgrading.md: first the
 * coordinator, then each node. Every round during the upgrade must produce the exact sum.
 */
import { lastRelease } from '@secagg/testbed/last-release';
import { freePort } from '@secagg/test-support/ports';
import { Fleet } from '../support/fleet';
import { setUpManually, startCommittee } from '../support/manual-setup';

const ids = ['router-0', 'router-1', 'router-2', 'router-3'];
const plan = { minParticipantsPerGroup: 2, maxParticipants: 4, privacy: { rho: 'unsafe-none' } };
const environment = { SECAGG_UNSAFE_NO_NOISE: 'true' };
const fleet = new Fleet(ids);
afterAll(() => fleet.close());

/** Runs a round. Each round has different observations, so that results cannot be confused. */
async function runRound(round: number): Promise<void> {
  for (const [i, id] of ids.entries()) await fleet.observe(id, 10 * round + i);
  expect(await fleet.runRound()).toBe(round);
  const { signal } = await fleet.readResult(round);
  expect(signal.reward_signals['m:chat'].total_samples).toBe(40 * round + 6);
}

it('keeps publishing rounds during a rolling upgrade', async () => {
  const before = lastRelease();
  fleet.program = before;
  await setUpManually(
    fleet,
    [
      ...['--committee', '4', '--threshold', '2', '--min-participants', '2', '--assumed-colluders', '0'],
      '--unsafe-no-noise',
    ],
    plan,
  );
  fleet.configure({}, { port: await freePort() });
  await fleet.startCoordinator();
  await startCommittee(fleet, environment);
  await runRound(1);

  fleet.program = undefined;
  await fleet.coordinator?.process.stop();
  await fleet.startCoordinator();
  await runRound(2);

  const upgrade = async (id: string): Promise<void> => {
    await fleet.node(id).process.stop();
    await fleet.startNode(id, environment);
  };
  await upgrade('router-0');
  await upgrade('router-1');
  await runRound(3);
  await upgrade('router-2');

  // Both releases support the lattice suites.
  await fleet.secagg('fleet', 'policy', '--suites', 'rlwe-4096');
  await fleet.secagg('fleet', 'publish', fleet.url);
  // The last release must follow the authority's key rotation.
  await fleet.secagg('fleet', 'hand-over', '--coordinator', fleet.url);
  await runRound(4);

  await upgrade('router-3');
  await runRound(5);
});
