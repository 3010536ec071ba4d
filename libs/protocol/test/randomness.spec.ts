/** Checks that the roles and the in-process classes draw their keys, seeds and noise from the platform's generator. */
import { createClusterHash, type RandomBytes } from '@secagg/schema';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { findRandomSource, RANDOM_LENGTHS, withSeededPlatform } from '@secagg/test-support/platform-random';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import {
  createSecureAggregationKeys,
  LocalVectorFleet,
  parseRouterKeys,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '../src';
import { withSave } from './support/owners-fleet';
import { encodeLocalSignal } from '../src/local/signal-encoding';
import { systemRandom } from '../src/local/system';
import { MinimumRound } from './support/minimum-round';
import { openedBy } from './support/open-round';
import { now, plan, quietFleet, Scenario } from './support/scenario';

// The classes warn that the signal declares no bounds.
jest.spyOn(process, 'emitWarning').mockImplementation();

const clock = () => now;
const clusterHash = createClusterHash('cluster', 'a salt of the cluster');
const signal = {
  schema_version: 1 as const,
  aggregation_round: 1,
  cluster_hash: clusterHash,
  participant_count: 1,
  timestamp: new Date(now).toISOString(),
  reward_signals: { 'all:general': { success_rate: 3 / 7, avg_latency: 1, total_samples: 700_000 } },
};

it("returns the platform's bytes at every length", async () => {
  const lengths = [...RANDOM_LENGTHS, 2 ** 22];
  const { result, drawn } = await withSeededPlatform('seed', () => lengths.map(systemRandom));
  expect(result.map(({ length }) => length)).toEqual(lengths);
  expect(Buffer.concat(result).equals(drawn)).toBe(true);
});

it('uses separate random bytes for every key and seed', async () => {
  const { result: secrets, drawn } = await withSeededPlatform('seed', () => {
    const fleet = quietFleet(1, 1, 3, { random: systemRandom });
    const [member] = fleet.members;
    const seeds = [now, now + 5000].flatMap((atMs) => {
      const scenario = new Scenario(fleet, {}, atMs).contribute();
      fleet.coordinator.tick(scenario.closeMs);
      const opened = openedBy(scenario, member);
      scenario.finish();
      return opened.seeds.flatMap((held) => [...held!.values()]);
    });
    const identities = [
      fleet.authority,
      fleet.coordinator.context.identity,
      ...fleet.routers.map(({ identity }) => identity),
    ];
    const epochKeys = [...member.state.seats.values()].flatMap((seat) => Object.values(seat.secrets!) as Uint8Array[]);
    return [...identities.map(({ secretKey }) => secretKey), ...epochKeys, ...seeds];
  });
  const positions = secrets.map((secret) => drawn.indexOf(secret));
  expect(positions).not.toContain(-1);
  expect(new Set(positions).size).toBe(5 + 2 + 6);
});

it('draws new keys for each epoch of one member', () => {
  const fleet = quietFleet(1, 1, 1);
  fleet.startEpoch(now);
  fleet.startEpoch(now);
  const keys = [...fleet.members[0].state.seats.values()].flatMap(({ secrets }) => Object.values(secrets!));
  expect(new Set(keys.map(String)).size).toBe(4);
});

it.each([
  ['without', () => new Scenario(quietFleet(1, 1, 2), { privacy: { ...plan.privacy, rho: 0.5 } })],
  ['with', () => new MinimumRound()],
])('draws new noise for the same data %s proofs', (_, announce) => {
  const openSums = () => announce().contribute().finish().audit().sums;
  expect(openSums()).not.toEqual(openSums());
});

describe.each([{}, { owners: 'one' } as const])('with the options %j', (options) => {
  /** Returns the keys and a contribution, which together depend on every random byte. */
  function contribute(isRestored: boolean, source: { random?: RandomBytes } = {}): string {
    const keys = createSecureAggregationKeys(4, {
      catalogue: ['all:general'],
      clusterHash,
      clock,
      ...options,
      ...source,
    });
    const stored = JSON.stringify(keys.routers[0]);
    const router = isRestored ? parseRouterKeys(stored, { clock, ...source }) : keys.routers[0];
    const node = new SecureRewardAggregatorNode(router, withSave(new SecureRewardAggregatorCoordinator(keys)));
    return (
      stored +
      JSON.stringify(
        node.encryptRewardSignal({
          ...signal,
          request_bounds: { latency_s: 60 },
          reward_signals: { 'all:general': { success_rate: 1, avg_latency: 1, total_samples: 1 } },
        }),
      )
    );
  }

  it.each([false, true])("the classes use exactly the platform's bytes (restored keys: %p)", async (isRestored) => {
    const { result } = await withSeededPlatform('seed', () => contribute(isRestored));
    expect(result).toBe(contribute(isRestored, { random: unsafeSeededRandom('seed') }));
  });
});

it("rounds scaled signals with the platform's generator", async () => {
  const { config } = new MinimumRound();
  const encode = () =>
    encodeLocalSignal(signal, {}, config, { layout: createSignedLayout({ input: 'signals', measures: ['success'] }) })
      .vector;
  expect(await findRandomSource(() => Array.from({ length: 50 }, encode))).toBe('platform');
});

it("draws a vector fleet's noise from the platform's generator", async () => {
  const vectors = Array.from({ length: 3 }, () => new Float32Array(16));
  const aggregate = () =>
    new LocalVectorFleet({ routers: 3, length: 16, l2Bound: 1, epsilon: 1 }).aggregate(vectors).mean;
  expect(await findRandomSource(aggregate)).toBe('platform');
});
