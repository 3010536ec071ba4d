/** Runs complete rounds with four real nodes. All are on the committee, and any one of them may be absent. */
import { computePairSignal } from '@secagg/fixtures/recommended';
import { auditTranscript } from '@secagg/protocol';
import { type OpenedRound } from '@secagg/protocol/internal/core/result/audited-round';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { type RewardObservation, splitSignalKey } from '@secagg/schema';
import { eventually } from '@secagg/test-support/wait';
import { catalogue, CoordinatorDouble } from '../support/coordinator-double';
import { NodeFleet, type NodeFleetOptions } from '../support/fleet';
import { type Launch, TestNode } from '../support/test-node';

let fleet: NodeFleet;
let coordinator: CoordinatorDouble;
let nodes: TestNode[] = [];

const pairs = { models: ['m1', 'm2'], tasks: ['t1', 't2'] };

const buildRows = (router: number, count = 12): RewardObservation[] =>
  Array.from({ length: count }, (_, i) => {
    const { model, task } = splitSignalKey(catalogue[(i + router) % catalogue.length]);
    return {
      model,
      task,
      success: i % 4 !== 0,
      latency_s: 0.25 * ((i % 7) + 1),
      cost_usd: 0.002 * (i + 1),
      tokens: 500,
    };
  });

const start = async (
  index: number,
  overrides: Record<string, string> = {},
  launch: Launch = 'start',
): Promise<TestNode> => {
  const node = await TestNode[launch](fleet.environment(`router-${index}`, coordinator.port, overrides));
  nodes.push(node);
  return node;
};

async function setUpFleet(options: Pick<NodeFleetOptions, 'preset' | 'suite'> = {}): Promise<void> {
  fleet = new NodeFleet({
    preset: 'recommended-exact',
    pairs,
    routers: 4,
    committee: { size: 4, threshold: 2 },
    ...options,
  });
  coordinator = new CoordinatorDouble(fleet);
  await coordinator.listen();
  nodes = [];
}

afterEach(async () => {
  await Promise.all(nodes.map((node) => node.stop('SIGKILL')));
  await coordinator.close();
  fleet.remove();
});

const settledEverywhere = (states: readonly string[]) => async (): Promise<boolean> => {
  const all = await Promise.all(nodes.filter((node) => !node.exit).map((node) => node.client.status()));
  return all.every((status) => states.every((state, i) => status.participations[i]?.state === state));
};

it.each([
  ['recommended-exact', 'all', {}],
  ['basic', 'no', { suite: 'rlwe-4096' }],
] as const)('serves the sum of all observations with %s and %s features', async (preset, features, options) => {
  await setUpFleet({ preset, ...options });
  const { port } = coordinator;
  await coordinator.hangUp();
  for (const { id } of fleet.routers) {
    const environment = fleet.environment(id, coordinator.port);
    nodes.push(await TestNode.start(environment, { withoutFeatures: features === 'no' }));
  }
  coordinator.beginPeriod();
  const ranking = nodes[0].client.rank({ task: 't', candidates: ['m'], taken: 'm' }).catch((error: unknown) => error);
  expect(await ranking).toMatchObject(features === 'no' ? { code: 'not_found' } : { best: 'm' });
  const rows = nodes.map((_, i) => buildRows(i));
  for (const [i, node] of nodes.entries())
    expect(await node.client.postObservations(rows[i])).toMatchObject({ accepted: 12 });
  expect((await nodes[0].client.status()).coordinator.reachable).toBe(false);

  await coordinator.listen(port);
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  await coordinator.publishRound(nodes);
  await eventually('all nodes to settle', settledEverywhere(['included']));

  const truth = computePairSignal(rows.flat(), {
    aggregation_round: 1,
    cluster_hash: fleet.cluster,
    timestamp: new Date().toISOString(),
    participant_count: 4,
  });
  for (const node of nodes) {
    const published = await node.client.signal();
    expect(published?.signal.participant_count).toBe(4);
    for (const name of catalogue) {
      const [got, expected] = [published?.signal.reward_signals[name], truth.reward_signals[name]];
      expect(got?.total_samples).toBe(expected.total_samples);
      expect(Math.abs((got?.success_rate ?? NaN) - expected.success_rate)).toBeLessThan(1e-5);
      expect(Math.abs((got?.avg_latency ?? NaN) - expected.avg_latency)).toBeLessThan(5e-4);
      expect(Math.abs((got?.cost_efficiency ?? NaN) - (expected.cost_efficiency ?? NaN))).toBeLessThan(1e-9);
    }
    expect((await node.client.status()).observations).toEqual({ waiting: 0, taken: 0 });
  }
});

it('relies on attestations for the rounds that it missed while offline', async () => {
  await setUpFleet();
  for (let i = 0; i < 4; i++) await start(i);
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  await nodes[3].stop();
  let key = '';
  for (let round = 1; round <= 3; round++) {
    await nodes[0].client.postObservations(Array.from({ length: round }, () => buildRows(0)[0]));
    key = await coordinator.publishRound(nodes.slice(0, 3));
  }
  await eventually('all nodes to settle', settledEverywhere(['included']));
  const ownHash = '0123456789abcdef';
  nodes[3] = await TestNode.start(
    fleet.environment('router-3', coordinator.port, { SECAGG_SERVED_CLUSTER_HASH: ownHash }),
  );
  const { model, task } = splitSignalKey(catalogue[0]);
  await eventually('all three rounds at the node that was offline', async () => {
    const { rounds } = await nodes[3].client.history({ model, task });
    return rounds.map(({ round }) => round).join() === '3,2,1';
  });
  const audited = auditTranscript(fleet.authority.publicKey, coordinator.local.transcript(key));
  const { signal } = publishedResult(audited as OpenedRound);
  for (const node of nodes) {
    const result = await node.client.signal();
    // Only the full transcript lists the participants.
    expect(result?.participants).toBeUndefined();
    expect(result?.signal).toEqual({ ...signal, cluster_hash: node === nodes[3] ? ownHash : fleet.cluster });
  }
  expect(await nodes[3].client.signal({ rounds: 2 })).toMatchObject({
    signal: { cluster_hash: ownHash, reward_signals: { [catalogue[0]]: { total_samples: 5 } } },
    pooled: { rounds: [3, 2], skipped: [] },
  });
  await expect(nodes[3].client.signal({ rounds: 101 })).rejects.toMatchObject({ code: 'invalid' });
});

it('requeues the observations of an aborted round for the next one', async () => {
  await setUpFleet();
  for (let i = 0; i < 4; i++) await start(i);
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  for (const [i, node] of nodes.entries()) await node.client.postObservations(buildRows(i, 5));
  // The nodes prepare the round, but send after its deadline.
  await coordinator.releaseSlots(coordinator.startRound(), nodes, 0);
  await eventually('all nodes to settle', settledEverywhere(['aborted']));
  for (const node of nodes) expect((await node.client.status()).observations).toEqual({ waiting: 5, taken: 0 });
  await coordinator.publishRound(nodes);
  await eventually('all nodes to settle', settledEverywhere(['included', 'aborted']));
  const published = await nodes[0].client.signal();
  expect(
    Object.values(published?.signal.reward_signals ?? {}).reduce((sum, entry) => sum + entry.total_samples, 0),
  ).toBe(20);
});

it('tolerates a member that crashes before answering and later returns', async () => {
  await setUpFleet();
  for (let i = 0; i < 3; i++) await start(i);
  const doomed = await start(3, { SECAGG_UNSAFE_CRASH_AT: 'before-send:answer' }, 'spawn');
  coordinator.startEpoch();
  await eventually('an epoch', () => coordinator.local.state.epoch !== undefined);
  for (const [i, node] of nodes.entries()) await node.client.postObservations(buildRows(i, 5));
  // Only the first three voters are asked for answers, so another member gets no work until this one has crashed.
  coordinator.intercept = ({ url = '' }, response) =>
    !doomed.exit && url.includes('/work?member=router-2') && Boolean(response.writeHead(503).end());
  await coordinator.publishRound(nodes);
  expect(doomed.exit?.signal).toBe('SIGKILL');
  await nodes.pop()?.stop();
  const back = await start(3);
  await eventually('all nodes to settle', settledEverywhere(['included']));
  expect((await back.client.status()).committee).toEqual({ epoch: 1, seats: [1] });
  const next = await coordinator.publishRound(nodes);
  expect(coordinator.round(next).votes.size).toBeGreaterThanOrEqual(3);
});
