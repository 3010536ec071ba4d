/** Revokes half of a fleet, so that the roster can no longer reach the minimum that the previous round implies. */
import { Fleet } from '../support/fleet';

const ROUTERS = Array.from({ length: 6 }, (_, i) => `router-${i}`);
const [REMAINING, REVOKED] = [ROUTERS.slice(0, 3), ROUTERS.slice(3)];
const OPTIONS = '--models m --tasks chat --committee 3 --candidates router-0,router-1,router-2';

const fleet = new Fleet(ROUTERS);
afterAll(() => fleet.close());

const countRequests = async (round: number): Promise<number> =>
  (await fleet.readResult(round)).signal.reward_signals['m:chat'].total_samples;

it('publishes the first round after the revocations', async () => {
  await fleet.start({ options: OPTIONS, isExact: true, minRouters: 3 });
  for (const id of ROUTERS) await fleet.observe(id, 10);
  expect(await countRequests(await fleet.finishRound(await fleet.startRound()))).toBe(60);

  for (const id of REVOKED) await fleet.stopNode(id);
  await fleet.operate(`routers revoke ${REVOKED.join(' ')}`);
  for (const id of REMAINING) await fleet.observe(id, 7);
  const round = await fleet.startRound();
  expect(round.config.min_participants_per_group).toBe(3);
  expect(await countRequests(await fleet.finishRound(round))).toBe(21);
});
