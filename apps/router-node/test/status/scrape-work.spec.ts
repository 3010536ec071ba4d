/** Checks the work that a scrape, which needs no token, causes in the store that also prepares rounds. */
import { type ObservationStoreOptions } from '../../src/worker/messages';
import { type ObservationStore, openObservationStore } from '../../src/worker/observation-store';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { TestNode } from '../support/test-node';
import { scrapeMetrics } from '@secagg/test-support/monitor-token';

let store: jest.Mocked<ObservationStore>;

/** Runs the store in this thread, so that the test can observe its calls. */
async function mockOpenStore(options: ObservationStoreOptions): Promise<object> {
  const opened = await openObservationStore(options);
  for (const name of ['forecast', 'describeAccount', 'status'] as const) jest.spyOn(opened, name);
  store = jest.mocked(opened);
  return opened;
}
jest.mock('@secagg/host/threads/store-thread', () => ({
  ...jest.requireActual<object>('@secagg/host/threads/store-thread'),
  startStoreThread: (_script: string, options: ObservationStoreOptions) => mockOpenStore(options),
}));

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let node: TestNode;

beforeAll(async () => {
  fleet = new NodeFleet({ routers: 3, committee: { size: 1, threshold: 1 } });
  coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  const environment = fleet.environment('router-1', coordinator.port);
  node = await TestNode.start(environment, { workerScript: 'unused', withoutFeatures: true });
});
afterAll(async () => {
  await node.stop();
  await coordinator.close();
  fleet.remove();
});

it('computes the verdict from the account, without the forecast', async () => {
  const { forecast, describeAccount, status: storeStatus } = store;
  jest.clearAllMocks();
  expect(await scrapeMetrics(node.url)).toMatch(/^router_node_well [01]$/m);
  expect(storeStatus).toHaveBeenCalledTimes(1);
  expect(describeAccount).toHaveBeenCalledTimes(1);
  expect(forecast).not.toHaveBeenCalled();

  const status = await node.client.status();
  expect(forecast).toHaveBeenCalledTimes(1);
  expect(status).toMatchObject({ requests: { received: 0 }, account: { current: { requests: 0 } } });
});
