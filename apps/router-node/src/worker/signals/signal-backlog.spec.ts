/** Checks that the jobs behind the node's status do not invalidate each other's summary of the waiting signals. */
import { randomBytes } from 'node:crypto';
import { NO_ALIASES } from '@secagg/gateway-formats/aliases';
import { unsealed } from '@secagg/node-feature/sealed-rows';
import { LocalFleet } from '@secagg/protocol/internal/local/local-fleet';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { useTestFolder } from '../../../test/support/test-directory';
import { configSchema } from '../../config';
import { observationSettings } from '../messages';
import { type ObservationStore, openObservationStore } from '../observation-store';

const CLUSTER = 'ab'.repeat(16);
const START_MS = Date.UTC(2026, 0, 1);
const directory = useTestFolder();
let nowMs = START_MS;
let store: ObservationStore;

beforeEach(async () => {
  const random = (length: number) => new Uint8Array(randomBytes(length));
  const [{ identity }] = new LocalFleet({ routers: 3, committee: { size: 1, threshold: 1 }, random, nowMs }).routers;
  const paths = { dataDir: directory(), identityKeyFile: 'unused', authorityKeyFile: 'unused' };
  const settings = { id: 'r', cluster: CLUSTER, coordinatorUrl: 'https://coordinator.example', severalSenders: true };
  const config = observationSettings(configSchema.parse({ ...settings, ...paths }));
  store = await openObservationStore(
    { config, identity, storeKey: undefined, aliases: NO_ALIASES },
    undefined,
    () => nowMs,
  );
  await store.setPeriodTerms({
    minMs: HOUR_MS,
    layout: createSignedLayout({ input: 'signals', measures: ['success'] }),
  });
});
afterEach(() => store.close());

/** Each signal arrives late enough to start a new row. */
async function sendSignal(): Promise<void> {
  nowMs += 120_000;
  const signal = {
    schema_version: 1,
    aggregation_round: 1,
    participant_count: 1,
    cluster_hash: CLUSTER,
    timestamp: new Date(nowMs).toISOString(),
    reward_signals: { 'm:t': { success_rate: 1, avg_latency: 1, total_samples: 10 } },
  };
  await store.putSignal({ body: Buffer.from(JSON.stringify(signal)) });
}

it('reads as many rows for the thirtieth signal as for the fifth', async () => {
  const open = jest.spyOn(unsealed, 'open');
  const reads: number[] = [];
  for (let i = 0; i < 30; i++) {
    open.mockClear();
    await sendSignal();
    await store.status();
    await store.describeSignals();
    await store.forecast({ markMs: START_MS });
    await store.describeAccount();
    reads.push(open.mock.calls.filter(([, table]) => table === 'local_signal').length);
  }
  expect((await store.describeSignals())?.requests).toBe(300);
  expect(reads[29]).toBeGreaterThan(0);
  expect(reads[29]).toBe(reads[4]);
});
