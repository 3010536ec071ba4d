/**
 * Revokes half of a fleet whose nodes run both this release and 0.10.0. Nodes now decline a minimum that the roster
 * cannot reach, but the coordinator of 0.10.0 derives its minimum only from the previous round.
 */
import { extractRelease } from '@secagg/testbed/last-release';
import { eventually } from '@secagg/test-support/wait';
import { Fleet } from '../support/fleet';

const earlier = extractRelease('fa8a1713');
const ROUTERS = Array.from({ length: 6 }, (_, i) => `router-${i}`);
const [REMAINING, REVOKED] = [ROUTERS.slice(0, 3), ROUTERS.slice(3)];
const EARLIER_NODE = 'router-1';
/** The earlier release cannot read a policy with quotas. */
const SETTINGS = {
  options:
    '--models m --tasks chat --quotas off --max-scores-per-pair off --committee 3 --candidates router-0,router-1,router-2',
};

let fleet: Fleet;
beforeEach(() => (fleet = new Fleet(ROUTERS)));
afterEach(() => fleet.close());

const countRequests = async (round: number): Promise<number> =>
  (await fleet.readResult(round)).signal.reward_signals['m:chat'].total_samples;

/** Publishes a round of six routers, revokes three of them, and reports seven requests to each of the others. */
async function shrinkFleet(coordinator?: typeof earlier): Promise<void> {
  await fleet.initialise({ ...SETTINGS, isExact: true, minRouters: 3 });
  await fleet.startCoordinator({}, coordinator);
  await fleet.enrol();
  await fleet.startEarlierNode(EARLIER_NODE, earlier);
  await fleet.startNodes();
  for (const id of ROUTERS) await fleet.observe(id, 10);
  expect(await countRequests(await fleet.finishRound(await fleet.startRound()))).toBe(60);

  for (const id of REVOKED) await fleet.stopNode(id);
  await fleet.operate(`routers revoke ${REVOKED.join(' ')}`);
  for (const id of REMAINING) await fleet.observe(id, 7);
}

describe("with this release's coordinator", () => {
  it('publishes the first round after the revocations', async () => {
    await shrinkFleet();
    const round = await fleet.startRound();
    expect(round.config.min_participants_per_group).toBe(3);
    expect(await countRequests(await fleet.finishRound(round))).toBe(21);
  });
});

describe('with the coordinator of 0.10.0', () => {
  it('aborts one round, and publishes its requests in the next', async () => {
    await shrinkFleet(earlier);
    const unreachable = await fleet.startRound();
    expect(unreachable.config.min_participants_per_group).toBe(4);
    for (const id of REMAINING.filter((id) => id !== EARLIER_NODE))
      await eventually(
        `${id} to decline`,
        async () => (await fleet.status(id)).last_refusal?.check === 'round.minimum',
      );
    expect(await unreachable.finish([fleet.node(EARLIER_NODE).client])).toMatchObject({ phase: 'aborted' });
    await fleet.waitUntilSettled(EARLIER_NODE, unreachable.number);

    expect(await countRequests(await fleet.finishRound(await fleet.startRound()))).toBe(21);
  });
});
