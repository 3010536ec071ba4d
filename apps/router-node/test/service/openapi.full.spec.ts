/** Tests that the node's responses conform to its OpenAPI document for arbitrary requests. */
import { eventually } from '@secagg/test-support/wait';
import { RouterNodeClient } from '@secagg/client';
import { Conformance } from '@secagg/fixtures/api/conformance';
import { databaseContent } from '@secagg/fixtures/api/database-content';
import { BackgroundTasks } from '@secagg/host/tasks/background-tasks';
import { RetentionClock } from '../../src/connection/retention-clock';
import { type RouterNode } from '../../src/handle';
import { startRouterNode } from '../../src/service';
import { TASKS } from '../../src/tasks';
import { CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet } from '../support/fleet';
import { findWorkerScript } from '../support/test-node';

/** Waits for each node's first cleanup, which writes to its store soon after startup. No route reports it. */
function watchCleanups(): (nodes: number) => Promise<void> {
  const times = jest.spyOn(RetentionClock.prototype, 'now').mock;
  const attempts = jest.spyOn(BackgroundTasks.prototype, 'attempt').mock;
  return async (nodes) => {
    await eventually('the cleanups', () => times.results.filter(({ value }) => value !== undefined).length >= nodes);
    await Promise.all(
      attempts.results.filter((_, i) => attempts.calls[i][0] === TASKS.retention).map(({ value }) => value),
    );
  };
}

describe('the OpenAPI document of a router-node', () => {
  const fleet = new NodeFleet({ routers: 2, committee: { size: 1, threshold: 1 } });
  const coordinator = new CoordinatorDouble(fleet);
  const token = 'correct-horse-battery';
  const nodes: RouterNode[] = [];
  let api: Conformance;

  beforeAll(async () => {
    const waitForCleanups = watchCleanups();
    await coordinator.listen();
    const workerScript = findWorkerScript();
    const limits = { SECAGG_TOKEN_FILE: fleet.write('token', token, 0o600) };
    for (const { id } of fleet.routers)
      nodes.push(
        await startRouterNode(
          { logLevel: 'silent' },
          { environment: fleet.environment(id, coordinator.port, limits), workerScript },
        ),
      );
    const [{ url }] = nodes;
    const client = new RouterNodeClient({ url, token });
    coordinator.startEpoch();
    await client.postObservations([{ model: 'm1', task: 't1', success: true, latency_s: 1 }]);
    await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
    await coordinator.publishRound(nodes.map((node) => ({ client: node })));
    await eventually('its result here', async () => (await client.signal()) !== undefined);
    // The store's thread still writes after the result has appeared. The regression report waits for those writes.
    await eventually('the release', async () => (await client.status()).observations.taken === 0);
    await client.regressions();
    await waitForCleanups(nodes.length);
    await client.close();
    // Disconnect the coordinator, so that only the test's requests can change the node's state.
    await coordinator.hangUp();
    api = await Conformance.of({
      origin: url,
      authorization: `Bearer ${token}`,
      known: { cluster: [fleet.cluster], round: ['1'], model: ['m1'], task: ['t1'], pair: ['m1:t1'] },
    });
  });
  afterAll(async () => {
    await api?.close();
    await Promise.all(nodes.map((node) => node.close()));
    await coordinator.close();
    fleet.remove();
  });

  it('describes every response to reads, which change no state', async () => {
    const directory = fleet.at('router-0-data');
    const before = databaseContent(directory);
    const statuses = await api.check(['get']);
    expect(databaseContent(directory)).toEqual(before);
    // Every other operation returned a successful response to validate.
    const refused = [...statuses].filter(([, seen]) => [...seen].every((status) => status >= 400));
    expect(refused.map(([operation]) => operation).sort()).toEqual([
      'get-evidence',
      'get-page',
      'get-page-file',
      'get-readiness',
      'get-receipt-evidence',
      'get-vector-sum',
    ]);
  });

  it('describes every response to writes', async () => {
    expect((await api.check(['post', 'put', 'delete'])).size).toBeGreaterThan(10);
  });
});
