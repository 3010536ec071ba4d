/** Runs a round among nodes whose only feature is the comparison with other members. */
import { type Feature } from '@secagg/node-feature/main';
import { startOwnComparison } from '@secagg/node-own-comparison/main';
import { openOwnComparison } from '@secagg/node-own-comparison/worker';
import { type RewardObservation } from '@secagg/schema';
import { type OwnSuccess } from '@secagg/schema/internal/own-values';
import { eventually } from '@secagg/test-support/wait';
import { createFeatureHost, type FeatureHostParts } from '../../src/features/feature-host';
import { type ObservationStoreOptions } from '../../src/worker/messages';
import { openObservationStore } from '../../src/worker/observation-store';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';

const mockStartFeatures = (router: FeatureHostParts): Record<string, Feature> => ({
  ownComparison: startOwnComparison(createFeatureHost(router, 'ownComparison')),
});
jest.mock('../../src/features/main', () => ({
  startFeatures: (router: FeatureHostParts) => mockStartFeatures(router),
}));

/** Runs the store in this thread, because the shipped worker opens either all features or none. */
const mockOpenStore = (options: ObservationStoreOptions): Promise<object> =>
  openObservationStore(options, (host) => ({ ownComparison: openOwnComparison(host) }));
jest.mock('@secagg/host/threads/store-thread', () => ({
  ...jest.requireActual<object>('@secagg/host/threads/store-thread'),
  startStoreThread: (_script: string, options: ObservationStoreOptions) => mockOpenStore(options),
}));

const fleet = new NodeFleet({ preset: 'recommended-exact', routers: 2, committee: { size: 1, threshold: 1 } });
const coordinator = new CoordinatorDouble(fleet);
const nodes: TestNode[] = [];

const read = async <Body>(path: string): Promise<Body> => (await (await fetch(nodes[0].url + path)).json()) as Body;
const createRows = (length: number, successes: number, latency: number): RewardObservation[] =>
  Array.from({ length }, (_, i) => ({ model: 'm1', task: 't1', success: i < successes, latency_s: latency }));

beforeAll(async () => {
  await coordinator.listen();
  for (const id of ['router-0', 'router-1'])
    nodes.push(await TestNode.start(fleet.environment(id, coordinator.port), { workerScript: 'unused' }));
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  await nodes[0].client.postObservations(createRows(400, 280, 8));
  await nodes[1].client.postObservations(createRows(600, 570, 2));
  await coordinator.publishRound(nodes);
  await eventually(
    'the verified round',
    async () => (await read<OwnSuccess>('/v1/own-values/success')).models.length > 0,
  );
});
afterAll(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  await coordinator.close();
  fleet.remove();
});

describe('a node without routing', () => {
  it.each(['/v1/priors', '/v1/own-values', '/v1/rank/usage'])('does not serve %s', async (path) =>
    expect(await read(path)).toMatchObject({ code: 'not_found' }),
  );

  it("compares the gateway's part with the rest", async () =>
    expect(await read('/v1/own-values/comparison?model=m1')).toMatchObject({
      own: { total_samples: 400 },
      others: { total_samples: 600 },
      differences: { success_rate: { value: expect.closeTo(-0.25), is_clear: true } },
    }));

  it("serves the success rate of the gateway's part", async () =>
    expect(await read('/v1/own-values/success')).toMatchObject({
      pairs: [{ model: 'm1', task: 't1', requests: 400, success_rate: expect.closeTo(0.7, 6) }],
    }));

  it('reports clear differences in its status', async () =>
    expect(await nodes[0].client.status()).toMatchObject({
      below_fleet: [{ model: 'm1', measures: ['success_rate'] }],
      slower_than_fleet: [{ model: 'm1', task: 't1' }],
      due: expect.arrayContaining([expect.objectContaining({ reason: 'below_fleet' })]),
    }));
});
