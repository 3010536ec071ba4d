/** Checks that cluster hashes, outsiders and round numbers behave as a program written for GAP-372 expects. */
import {
  createSecureAggregationKeys,
  parseCoordinatorKeys,
  type SecureAggregationKeys,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '../src';
import { createOwnersFleet, createSignal, TRANSPORTS } from './support/owners-fleet';

const signal = createSignal({ 'm:t': 1000 });
const createKeys = (options: object = {}, routers = 3): SecureAggregationKeys =>
  createSecureAggregationKeys(routers, { catalogue: ['m:t'], periodMs: 0, ...options });

function start(keys: SecureAggregationKeys, options: object = {}) {
  const coordinator = new SecureRewardAggregatorCoordinator(keys, options);
  const nodes = keys.routers.map(
    (router) => new SecureRewardAggregatorNode(router, coordinator, { signalPeriodsDisjoint: true }),
  );
  function runRound(): number | undefined {
    for (const node of nodes) coordinator.collectContribution(node.encryptRewardSignal(signal));
    return coordinator.performSecureAggregation({ minParticipants: 3 }).signal?.aggregation_round;
  }
  return { coordinator, nodes, runRound };
}

describe('the option clusterHash', () => {
  const clusterHash = 'production_cluster_EU';

  it.each(TRANSPORTS)('is in every result of restored keys (%s)', async (transport) => {
    const { runRound } = createOwnersFleet(transport, { catalogue: ['m:t'], clusterHash });
    const { outcome, results } = await runRound(() => ({ ...signal, cluster_hash: clusterHash }));
    expect([outcome, ...results].map((result) => result?.signal?.cluster_hash)).toEqual(Array(7).fill(clusterHash));
  });

  it.each([clusterHash, 'AB'.repeat(32)])('retains %s, and gives messages a hexadecimal name', (hash) => {
    const keys = createKeys({ clusterHash: hash, quotas: false });
    expect([keys.clusterHash, parseCoordinatorKeys(JSON.stringify(keys.coordinator)).clusterHash]).toEqual([
      hash,
      hash,
    ]);
    expect(keys.fleet.cluster).toMatch(/^[0-9a-f]{64}$/);
  });

  it('remains the name in messages if it is hexadecimal', () => {
    const keys = createKeys({ clusterHash: 'ab'.repeat(8), quotas: false });
    expect(keys.fleet.cluster).toBe('ab'.repeat(8));
  });

  it('makes a node reject the signal of another cluster', () => {
    const [node] = start(createKeys({ clusterHash })).nodes;
    const encrypt = () => node.encryptRewardSignal({ ...signal, cluster_hash: 'production_cluster_US' });
    expect(encrypt).toThrow(`expected the cluster_hash ${clusterHash}`);
  });

  it.each(['short', 'x'.repeat(65), 42])('cannot be %p', (hash) => {
    expect(() => createKeys({ clusterHash: hash })).toThrow('expected a string of 16 to 64 characters');
  });
});

describe.each([
  ['another cluster', {}],
  ['the same cluster hash', { clusterHash: 'ab'.repeat(32) }],
])('a contribution from a fleet with %s', (_, options) => {
  it.each([
    [0, 'bad_signature'],
    [3, 'unknown_party'],
  ])('is unauthorized before, during and after a round (router %d)', (index, reason) => {
    const foreign = start(createKeys(options, 4)).nodes[index].encryptRewardSignal(signal);
    const { coordinator, runRound } = start(createKeys(options));
    for (const step of [() => undefined, () => coordinator.openRound(), runRound, runRound]) {
      step();
      expect(coordinator.collectContribution(foreign)).toMatchObject({ accepted: false, reason });
    }
  });
});

it("does not report a member's late contribution as unauthorized", () => {
  const { coordinator, nodes, runRound } = start(createKeys());
  const late = nodes[0].encryptRewardSignal(signal);
  coordinator.abortRound();
  expect(coordinator.collectContribution(late)).toMatchObject({ reason: 'stale_round' });
  runRound();
  expect(coordinator.collectContribution(late)).toMatchObject({ reason: 'no_round' });
});

describe("the coordinator's previousKeys", () => {
  const restore = (keys: SecureAggregationKeys) => parseCoordinatorKeys(JSON.stringify(keys.coordinator));

  it.each([{}, { clusterHash: 'production_cluster_EU' }])(
    'continue the round numbers across rotations with %j',
    (options) => {
      const [first, second, third] = [3, 4, 3].map((routers) => createKeys(options, routers));
      const { runRound } = start(first);
      expect([runRound(), runRound()]).toEqual([1, 2]);
      start(second, { previousKeys: restore(first) });
      expect(start(third, { previousKeys: restore(second) }).runRound()).toBe(3);
    },
  );

  it('never lower the round number after a restart', () => {
    const [first, second] = [createKeys(), createKeys()];
    start(first).runRound();
    const options = { previousKeys: restore(first) };
    expect([start(second, options).runRound(), start(second, options).runRound()]).toEqual([2, 3]);
  });

  it("cannot be a router's keys", () => {
    expect(() => start(createKeys(), { previousKeys: createKeys().routers[0] })).toThrow('invalid previousKeys');
  });
});
