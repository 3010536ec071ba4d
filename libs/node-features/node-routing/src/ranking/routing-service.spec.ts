import { BackgroundTasks } from '@secagg/host/tasks/background-tasks';
import { type OutageFailures, RoutingPipeline } from '@secagg/routing';
import { random } from '@secagg/test-support/random';
import { until } from '@secagg/test-support/wait';
import { type PriorCache } from '../beliefs/prior-cache';
import { type RoutingHost } from '../host';
import { RoutingService } from './routing-service';

jest.mock('@secagg/routing', () => ({ ...jest.requireActual('@secagg/routing'), RoutingPipeline: jest.fn() }));

it("removes an outage's failures from the priors after a failed commit", async () => {
  const removeOutageFailures = jest.fn().mockRejectedValueOnce(new Error('the disk is full'));
  const changed = jest.fn();
  const tasks = new BackgroundTasks({ info: jest.fn(), warn: jest.fn(), error: jest.fn() });
  const host = { config: {}, random, now: Date.now, warnings: { addDetector: jest.fn() } };
  const node = { ...host, tasks, jobs: { removeOutageFailures } } as unknown as RoutingHost;
  void new RoutingService(node, { changed } as unknown as PriorCache);
  const [[{ onOutageFailures }]] = jest.mocked(RoutingPipeline).mock.calls;
  const failures: OutageFailures[] = [{ model: 'm', task: 't', hourMs: 0, count: 3, sum: 90, squares: 2700 }];
  onOutageFailures?.(failures);
  await until(() => changed.mock.calls.length > 0);
  expect(removeOutageFailures.mock.calls).toEqual([[failures], [failures]]);
});
