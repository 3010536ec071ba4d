/** Passes the real metrics to the original design's classes. Neither library may import the other. */
import { createMetrics } from '@secagg/metrics';
import {
  createSecureAggregationKeys,
  type SecureAggregationOptions,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '@secagg/protocol';
import { Registry } from 'prom-client';

const signal = { reward_signals: { 'gpt-4:code': { success_rate: 0.9, avg_latency: 1.5, total_samples: 500 } } };
const DAY_MS = 86_400_000;
const save = (): void => undefined;

function createFleet(options: Partial<SecureAggregationOptions> = {}) {
  const keys = createSecureAggregationKeys(2, {
    catalogue: ['gpt-4:code'],
    committee: { size: 1, threshold: 1 },
    owners: 'one',
    minParticipants: 2,
    ...options,
  });
  const metrics = createMetrics({ app: 'coordinator', processMetrics: false });
  const nodeMetrics = createMetrics({ app: 'router-node', processMetrics: false });
  const coordinator = new SecureRewardAggregatorCoordinator(keys, { metrics });
  const nodes = keys.routers.map(
    (router) =>
      new SecureRewardAggregatorNode(router, coordinator, {
        metrics: nodeMetrics,
        signalMeasures: ['latency'],
        signalPeriodsDisjoint: true,
      }),
  );
  return { keys, metrics, nodeMetrics, coordinator, nodes };
}

async function readFailures(metrics: { exposition(): Promise<string> }): Promise<Record<string, number>> {
  const series = (await metrics.exposition()).matchAll(/^secure_agg_failures_total\{reason="(\w+)"\} ([1-9]\d*)$/gm);
  return Object.fromEntries([...series].map(([, reason, count]) => [reason, Number(count)]));
}

describe('with all parties in one process', () => {
  it("counts the original design's three reasons", async () => {
    const { metrics, coordinator, nodes } = createFleet();
    const contribution = nodes[0].encryptRewardSignal(signal);
    const bytes = Buffer.from(contribution.encrypted_signal, 'base64');
    const signature = Buffer.alloc(64, 1);
    bytes.set(signature, bytes.indexOf(contribution.signature, 0, 'base64'));
    const corrupted = { encrypted_signal: bytes.toString('base64'), signature: signature.toString('base64') };
    coordinator.collectContribution({ ...contribution, ...corrupted });
    coordinator.collectContribution({ ...contribution, encrypted_signal: '?' });
    coordinator.performSecureAggregation({ minParticipants: 2 });
    expect(await readFailures(metrics)).toEqual({ unauthorized: 1, validation_error: 1, insufficient_participants: 1 });
  });

  it('counts an aggregation without any contribution', async () => {
    const { metrics, coordinator } = createFleet();
    coordinator.performSecureAggregation({ minParticipants: 2 });
    expect(await readFailures(metrics)).toEqual({ insufficient_participants: 1 });
  });

  it('counts each early aggregation, and then the completed round', async () => {
    const { metrics, coordinator, nodes } = createFleet();
    for (const node of nodes) {
      coordinator.collectContribution(node.encryptRewardSignal(signal));
      coordinator.performSecureAggregation({ minParticipants: 3 });
    }
    coordinator.performSecureAggregation({ minParticipants: 2 });
    expect(await readFailures(metrics)).toEqual({ insufficient_participants: 2 });
    expect(await metrics.exposition()).toMatch(/^federated_rounds_completed_total\S+ 1$/m);
  });

  it('records a completed round, and each contribution once', async () => {
    const { metrics, coordinator, nodes } = createFleet();
    const contributions = nodes.map((node) => node.encryptRewardSignal(signal));
    for (const contribution of [...contributions, ...contributions]) coordinator.collectContribution(contribution);
    coordinator.performSecureAggregation({ minParticipants: 2 });
    const text = await metrics.exposition();
    expect(text).toMatch(/^federated_rounds_completed_total\S+ 1$/m);
    expect(text).toMatch(/^federated_reward_batches_total\S+ 2$/m);
    expect(text).toMatch(/^secure_agg_participants\S+ 2$/m);
    expect(await readFailures(metrics)).toEqual({});
  });

  it("counts a node's errors and aborted rounds", async () => {
    const { nodeMetrics, coordinator, nodes } = createFleet({ privacy: { rounds: 1 }, periodMs: 0 });
    const [node] = nodes;
    node.encryptRewardSignal(signal);
    const { published = '' } = coordinator.abortRound();
    expect(() => node.encryptRewardSignal(signal)).toThrow('budget');
    expect(() => node.keepReceipt('?')).toThrow('base64');
    expect(() => node.receiveResult('?')).toThrow('base64');
    node.receiveResult(published);
    expect(await readFailures(nodeMetrics)).toEqual({
      budget_exhausted: 1,
      validation_error: 2,
      insufficient_participants: 1,
    });
  });

  it("sets a node's budget gauges", async () => {
    const { nodeMetrics, nodes } = createFleet({ privacy: { epsilon: 2, rounds: 4 } });
    nodes[0].encryptRewardSignal(signal);
    const text = await nodeMetrics.exposition();
    const readGauge = (name: string) =>
      Number(new RegExp(`^secure_agg_privacy_budget_${name}\\S* (.+)$`, 'm').exec(text)?.[1]);
    expect(readGauge('spent_epsilon')).toBeCloseTo(2);
    expect(readGauge('used_ratio')).toBeCloseTo(0.25);
  });

  it("rejects a node's metrics for a coordinator", () => {
    const { keys, nodeMetrics } = createFleet();
    expect(() => new SecureRewardAggregatorCoordinator(keys, { metrics: nodeMetrics as never })).toThrow(
      "app: 'coordinator'",
    );
  });
});

describe('with separate parties', () => {
  it('counts an invalid message and a committee that does not form', async () => {
    const { keys, metrics } = createFleet();
    const coordinator = new SecureRewardAggregatorCoordinator(keys.coordinator, { save, metrics });
    await coordinator.handle('{');
    await coordinator.runRound({ committeeMs: 1 });
    expect(await readFailures(metrics)).toEqual({ validation_error: 1, committee_unavailable: 1 });
  });

  it('counts an unreachable coordinator, but not a cancelled call', async () => {
    const { keys, nodeMetrics: metrics } = createFleet();
    const connection = { send: () => Promise.reject(new Error('offline')), save, retryMs: 1 };
    const node = new SecureRewardAggregatorNode(keys.routers[0], connection, { metrics });
    await expect(node.participate(signal, { abortSignal: AbortSignal.abort('cancelled') })).rejects.toBe('cancelled');
    await expect(node.participate(signal)).rejects.toThrow('offline');
    expect(await readFailures(metrics)).toEqual({ unavailable: 1 });
  });
});

describe('the gauges', () => {
  let nowMs: number;
  beforeEach(() => void (nowMs = Date.UTC(2026, 0, 1)));
  const clock = (): number => nowMs;

  function readGauges(text: string): Record<string, number> {
    const series = text.matchAll(/^federation_(nodes_\w+|committee_\w+|certificates_due) (\d+)$/gm);
    return Object.fromEntries([...series].map(([, name, value]) => [name, Number(value)]));
  }
  const SEATED = { committee_seats: 1, committee_quorum: 1, certificates_due: 0 };

  it('count the nodes that have polled in the last two minutes', async () => {
    const { keys, metrics } = createFleet({ clock });
    const coordinator = new SecureRewardAggregatorCoordinator(keys.coordinator, { save, metrics });
    await coordinator.handle({ type: 'poll', party: 'router-0' });
    expect(readGauges(await metrics.exposition())).toMatchObject({ nodes_active: 0, nodes_missing: 2 });

    const connection = { send: (message: string) => coordinator.handle(message), save };
    const nodes = keys.routers.map(
      (router) => new SecureRewardAggregatorNode(router, connection, { signalMeasures: ['latency'] }),
    );
    const running = coordinator.runRound({ collectMs: 200_000, committeeMs: 200_000 });
    await Promise.all([running, ...nodes.map((node) => node.participate(signal))]);
    const read = async () => readGauges(await metrics.exposition());
    expect(await read()).toEqual({ ...SEATED, nodes_active: 2, nodes_missing: 0, committee_answering: 1 });
    nowMs += 121_000;
    expect(await read()).toEqual({ ...SEATED, nodes_active: 0, nodes_missing: 2, committee_answering: 0 });
  });

  it("count contributors and a local committee in the application's registry", async () => {
    const { metrics, coordinator, nodes } = createFleet({ clock });
    const registry = new Registry();
    metrics.addTo(registry);
    coordinator.collectContribution(nodes[1].encryptRewardSignal(signal));
    const expected = { ...SEATED, nodes_active: 1, nodes_missing: 1, committee_answering: 1 };
    expect(readGauges(await registry.metrics())).toEqual(expected);
    coordinator.abortRound();
    expect(await registry.metrics()).toMatch(/^federation_rounds_failed_total\S+ 1$/m);
  });

  it('show that the keys expire soon', async () => {
    const { metrics } = createFleet({ clock });
    nowMs += 360 * DAY_MS;
    expect(readGauges(await metrics.exposition())).toMatchObject({ certificates_due: 3 });
  });

  it("show that a node's budget has refilled", async () => {
    const { nodeMetrics, coordinator, nodes } = createFleet({ clock });
    for (const node of nodes) coordinator.collectContribution(node.encryptRewardSignal(signal));
    const { published = '' } = coordinator.performSecureAggregation({ minParticipants: 2 });
    for (const node of nodes) node.receiveResult(published);
    nowMs += 40 * DAY_MS;
    expect(await nodeMetrics.exposition()).toMatch(/^secure_agg_privacy_budget_used_ratio\S+ 0$/m);
  });

  it('omit what the node class does not measure', async () => {
    const text = await createFleet().nodeMetrics.exposition();
    const names = [...text.matchAll(/^# TYPE (\w+) gauge\n\1 /gm)].map(([, name]) => name);
    expect(names).toEqual([]);
  });
});
