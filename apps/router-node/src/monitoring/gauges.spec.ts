import { setImmediate } from 'node:timers/promises';
import { type PublishedSignal } from '@secagg/client';
import { createMetrics } from '@secagg/metrics';
import { type StoreStatus } from '../worker/messages';
import { Gauges, type GaugeSources } from './gauges';

const CLUSTER = 'ab'.repeat(32);
const ROUND = 9;
const RESULT_MS = Date.UTC(2026, 0, 1);

const result: PublishedSignal = {
  signal: {
    schema_version: 1,
    aggregation_round: ROUND,
    cluster_hash: CLUSTER,
    participant_count: 6,
    timestamp: new Date(RESULT_MS).toISOString(),
    reward_signals: {},
  },
  details: {},
  withheld: [],
  privacy: { unit: 'request', rho: 0.005, epsilon: 0.5, delta: 1e-6 },
};

it('reports the current age of the result in seconds', async () => {
  let nowMs = RESULT_MS + 90_000;
  const metrics = createMetrics({ app: 'router-node', processMetrics: false });
  const setAge = jest.spyOn(metrics, 'fleetResultAge');
  const held = { waiting: 0, taken: 0, unlistedSkipped: 0, unlistedExpired: 0, expired: 0 };
  const status = Promise.resolve({ ...held, names: { catalogue: null, listed: 0, unlisted: 0 } } as StoreStatus);
  const gauges = new Gauges({
    // A standalone node has no schedule and no coordinator, so the test needs neither.
    config: { cluster: CLUSTER, standalone: true },
    fleet: {},
    certificates: { list: () => [] },
    store: {
      aggregates: { latestRound: () => ROUND, latest: () => ({ round: ROUND, json: JSON.stringify(result) }) },
      history: { get: () => undefined },
      journal: { hasBegun: false },
    },
    signals: { refresh: async () => undefined },
    metrics,
    now: () => nowMs,
  } as unknown as GaugeSources);

  await gauges.refresh(status);
  expect(setAge).toHaveBeenLastCalledWith(CLUSTER, 90);

  nowMs += 30_000;
  await gauges.refresh(status);
  expect(setAge).toHaveBeenLastCalledWith(CLUSTER, 120);
});

describe('when both databases fail during a scrape', () => {
  it('leaves no rejection unhandled', async () => {
    const gauges = new Gauges({
      config: { cluster: CLUSTER, standalone: true },
      fleet: {},
      certificates: { list: () => [] },
      metrics: createMetrics({ app: 'router-node', processMetrics: false }),
      now: Date.now,
      store: {
        aggregates: {
          latestRound: () => {
            throw new Error('disk I/O error');
          },
        },
      },
    } as unknown as GaugeSources);

    await expect(gauges.refresh(Promise.reject(new Error('disk I/O error')))).rejects.toThrow('disk I/O error');
    // Node.js reports an unhandled rejection before the next turn of the event loop, and Jest then fails this test.
    await setImmediate();
  });
});
