/** Sends the signals of several workers to a node whose coordinator is unreachable. */
import { freePort } from '@secagg/test-support/ports';
import { type RequestSignal } from '@secagg/schema';
import { scrapeMetrics } from '@secagg/test-support/monitor-token';
import { startRouterNode } from '../../src/service';
import { NodeFleet } from '../support/fleet';
import { findWorkerScript, TestNode } from '../support/test-node';

let fleet: NodeFleet;
let environment: Record<string, string>;
let node: TestNode | undefined;

beforeEach(async () => {
  fleet = new NodeFleet({ routers: 1, committee: { size: 1, threshold: 1 } });
  environment = fleet.environment('router-0', await freePort(), { SECAGG_SEVERAL_SENDERS: 'true' });
});
afterEach(async () => {
  await node?.stop();
  node = undefined;
  fleet.remove();
});

const createSignal = (second: number, avg_latency = 1): RequestSignal => ({
  schema_version: 1,
  aggregation_round: 1,
  cluster_hash: fleet.cluster,
  participant_count: 1,
  timestamp: `2025-01-01T00:00:0${second}Z`,
  request_bounds: { latency_s: 60 },
  reward_signals: { 'm:t': { success_rate: 0.5, avg_latency, total_samples: 100 } },
});
const scrape = () => scrapeMetrics(`http://127.0.0.1:${node?.port}`);
const listSamples = (text: string, name: string) => text.split('\n').filter((line) => line.startsWith(`${name}{`));

it('recognises rebuilt retries and retains its warnings after a kill', async () => {
  const sendAll = ({ client }: TestNode, second: number) =>
    Promise.all(
      ['a', 'b', 'c', 'd', 'a'].map((idempotencyKey) =>
        client.submitSignal(createSignal(second, 60.02), { idempotencyKey }),
      ),
    );
  node = await TestNode.spawn(environment);
  const padded = { ...createSignal(0), details: new Array(500_000).fill({}) };
  await expect(node.client.submitSignal(padded)).rejects.toThrow('too many values');
  await expect(node.client.submitSignal(createSignal(0), { idempotencyKey: 'k'.repeat(256) })).rejects.toThrow('255');
  await sendAll(node, 1);
  expect(listSamples(await scrape(), 'router_signals_total').sort()).toEqual(
    [/"accepted".* 4$/, /"invalid".* 1$/, /"too_large".* 1$/, /"retry".* 1$/].map((pattern) =>
      expect.stringMatching(pattern),
    ),
  );

  await node.stop('SIGKILL');
  node = await TestNode.spawn(environment);
  expect(listSamples(await scrape(), 'router_signal_warnings').join()).toMatch(
    /signal_rejected.*signal_bound_exceeded/,
  );
  for (const receipt of await sendAll(node, 2)) expect(receipt).toMatchObject({ accepted: 0, requests: 400 });
  expect((await node.client.status()).due).toContainEqual(
    expect.objectContaining({
      reason: 'signal_rejected',
      severity: 'due',
      detail: expect.stringContaining('2 signals'),
    }),
  );
});

it('reports an earlier rejection in the status, but not in a successful response', async () => {
  node = await TestNode.start(environment);
  const put = (signal: object, prefer: string) =>
    fetch(`http://127.0.0.1:${node?.port}/v1/signal`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json', prefer },
      body: JSON.stringify(signal),
    });
  expect((await put({}, 'return=minimal')).status).toBe(422);
  for (const prefer of ['return=minimal', 'return=representation']) {
    const response = await put(createSignal(0), prefer);
    expect(response.ok).toBe(true);
    expect(`${response.headers.get('secagg-warnings')} ${await response.text()}`).not.toContain('signal_rejected');
  }
  expect((await node.client.status()).due).toContainEqual(expect.objectContaining({ reason: 'signal_rejected' }));
});

it('accepts an idempotency key in an embedded node', async () => {
  const embedded = await startRouterNode({ logLevel: 'silent' }, { environment, workerScript: findWorkerScript() });
  try {
    for (const second of [1, 2]) await embedded.submitSignal(createSignal(second), { idempotencyKey: 'a' });
    expect(await embedded.submitSignal(createSignal(0))).toMatchObject({ accepted: 100, requests: 200 });
  } finally {
    await embedded.close();
  }
});
