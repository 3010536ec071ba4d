/** Starts the services on a stored fleet whose policy and plan selected sampled rounds. */
import { type RouterNodeStatus } from '@secagg/client';
import { rhoToEpsilon } from '@secagg/dp-noise';
import { StoredFleet } from '../support/stored-fleet';

const NODE = 'router-0';
let fleet: StoredFleet;

afterEach(() => fleet.close());

it("converts a node's sampled charges to the stored epsilons", async () => {
  // Without a coordinator, the charge of the undecided round stays open, as it was.
  fleet = await StoredFleet.unpack('sampled-rounds');
  await fleet.startNode(NODE);
  const stored = fleet.manifest.responses[NODE]['/v1/status'] as Required<RouterNodeStatus>;
  const { spent_rho, spent_epsilon, request_epsilon, sampling, delta } = stored.privacy ?? {};
  expect(spent_epsilon).toBeGreaterThan(rhoToEpsilon(Number(spent_rho), Number(delta)) + 0.1);
  expect(await fleet.node(NODE).client.status()).toMatchObject({
    privacy: { spent_rho, spent_epsilon, request_epsilon, sampling },
    privacy_bound: { spent_epsilon: stored.privacy_bound?.spent_epsilon },
  });
});

it('states both epsilons of the stored round', async () => {
  fleet = await StoredFleet.unpack('sampled-rounds');
  await fleet.startCoordinator();
  const sampling = { rate: 0.025, drawn_epsilon: expect.closeTo(3.94, 2) };
  expect(await fleet.client.budget(fleet.cluster)).toMatchObject({ sampling });
  expect((await fleet.run('audit --round 1')).out).toMatch(/rate 0\.025; epsilon 3\.\d+ for a request that/);
});

it('starts no round, and names the conversion', async () => {
  fleet = await StoredFleet.unpack('sampled-rounds');
  await fleet.startCoordinator();
  const { status, err } = await fleet.run('round start --force');
  expect([status === 0, err]).toEqual([false, expect.stringContaining('fleet upgrade')]);
});
