/** Runs a node whose cluster's policy signs no pairs, with a coordinator that still announces rounds. */
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

const REQUEST = { model: 'm1', task: 't1', success: true, latency_s: 1 };
let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let node: TestNode;

const findWarning = async () =>
  (await node.client.status()).warnings?.find(({ code }) => code === 'cluster_unconverted');

describe.each(['request', 'router'] as const)('with the privacy unit %s', (unit) => {
  beforeAll(async () => {
    const committee = { size: 1, threshold: 1 };
    const cluster = { privacy_units: [unit] };
    fleet = new NodeFleet({ preset: 'vectors', cluster, routers: 2, committee, minParticipants: 1 });
    coordinator = new CoordinatorDouble(fleet);
    await coordinator.listen();
    node = await TestNode.start(fleet.environment('router-0', coordinator.port, { SECAGG_PRIVACY_UNIT: unit }));
    coordinator.startEpoch();
    await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
    await node.client.postObservations([REQUEST, REQUEST]);
  });
  afterAll(async () => {
    await node.stop();
    await coordinator.close();
    fleet.remove();
  });

  it('declines a round without a charge or a claim', async () => {
    const routerClipNorm = unit === 'router' ? 2 ** 20 : undefined;
    coordinator.startRound({ privacy: { unit, routerClipNorm, rho: 0.01, deltaInverse: 1_000_000 } });
    await eventually('the rejection', async () => (await node.client.status()).last_refusal?.round === 1);
    expect(await node.client.status()).toMatchObject({
      last_refusal: { code: 'policy', problem: expect.stringContaining('secagg fleet upgrade') },
      participations: [],
      observations: { waiting: 2, taken: 0 },
      privacy: { spent_rho: 0 },
    });
  });

  if (unit === 'router') return;

  it('names the command in its status', async () => {
    expect((await findWarning())?.action).toContain('secagg fleet upgrade');
  });

  it('contributes the waiting requests after the conversion', async () => {
    fleet.switchPolicy({ preset: 'basic' });
    await coordinator.adoptDocuments([node]);
    // The conversion adds speed.
    await fleet.acceptPolicy(node.client);
    await coordinator.publishRound([node], { minParticipantsPerGroup: 1, maxParticipants: 1 });
    await eventually('the result', async () => (await node.client.signal()) !== undefined);
    expect((await node.client.signal())?.signal.reward_signals['m1:t1'].total_samples).toBe(2);
    expect(await findWarning()).toBeUndefined();
  });
});
