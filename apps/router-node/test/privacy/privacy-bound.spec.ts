/** Tests that a running node records the limits of its rounds, and reports their bound only in its status. */
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { eventually } from '@secagg/test-support/wait';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

const ROW = { model: 'm1', task: 't1', success: true, latency_s: 1 };
const NOISY = { privacy: { unit: 'request', rho: 0.01, deltaInverse: 1_000_000 }, minParticipantsPerGroup: 1 } as const;

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let node: TestNode;

async function startNode(settings: Record<string, string> = {}): Promise<void> {
  node = await TestNode.start(fleet.environment('router-0', coordinator.port, settings));
}

async function runRound(quotas: boolean, requests: number): Promise<void> {
  const layout = createSignedLayout({
    pairs: { models: ['m1'], tasks: ['t1'], maxRequests: 50, proofs: false, quotas },
  });
  const committee = { size: 1, threshold: 1 };
  fleet = new NodeFleet({ routers: 1, committee, minParticipants: 1, preset: 'recommended', cluster: { layout } });
  coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  await startNode({ SECAGG_MAX_OBSERVATIONS: '90' });
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  await node.client.postObservations(Array.from({ length: requests }, () => ROW));
  await coordinator.publishRound([node], NOISY);
  await eventually('settlement', async () => (await node.client.status()).participations[0]?.state === 'included');
}

afterEach(async () => {
  await node.stop();
  await coordinator.close();
  fleet.remove();
});

it.each([
  ['quotas', true, 200, 1],
  ['one limit', false, 10, 13.625 / 6.375],
  ['a full store', false, 200, 16],
])('retains the bound of a round with %s after a restart', async (_, quotas, requests, factor) => {
  await runRound(quotas, requests);
  await node.stop();
  await startNode();
  expect((await node.client.status()).privacy_bound).toMatchObject({ quotas, factor: expect.closeTo(factor, 2) });
  expect(JSON.stringify([await node.client.signal(), await node.client.budgetHistory()])).not.toMatch(/factor|full/);
});
