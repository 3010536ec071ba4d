/** Checks what the aggregator classes protect by default, and what an explicit minimum changes. */
import { epsilonToRho } from '@secagg/dp-noise';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { openRoundMessage } from '@secagg/schema/internal/messages/work';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import {
  createSecureAggregationKeys,
  type LocalSignal,
  type SecureAggregationOptions,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '../src';
import { createSignal, stoppedClock } from './support/owners-fleet';

const [SHARED, LONE] = ['shared:general', 'lone:general'];
const usual = createSignal({ [SHARED]: 2000 });
const withLonePair = createSignal({ [SHARED]: 2000, [LONE]: 2000 });

function start(routers: number, options: Partial<SecureAggregationOptions> = {}) {
  const random = unsafeSeededRandom('classes defaults');
  const keys = createSecureAggregationKeys(routers, {
    catalogue: [SHARED, LONE],
    clock: stoppedClock,
    random,
    ...options,
  });
  const coordinator = new SecureRewardAggregatorCoordinator(keys);
  function aggregate(...signals: LocalSignal[]) {
    for (const [i, signal] of signals.entries()) {
      const node = new SecureRewardAggregatorNode(keys.routers[i], coordinator);
      expect(coordinator.collectContribution(node.encryptRewardSignal(signal)).accepted).toBe(true);
    }
    return coordinator.performSecureAggregation({ minParticipants: 1 });
  }
  return { policy: keys.fleet.view.policy.clusters[0], coordinator, aggregate };
}

describe.each([{}, { unit: 'request' }] as const)('with the options %j', (options) => {
  it('signs the terms of several owners', () =>
    expect(start(6, options).policy).toEqual(start(6, { owners: 'several' }).policy));

  it('publishes a shared pair, but not the pair of one router', () => {
    const { signal } = start(6, options).aggregate(withLonePair, ...Array(5).fill(usual));
    expect(Object.keys(signal?.reward_signals ?? {})).toEqual([SHARED]);
    expect(signal?.reward_signals[SHARED].success_rate).toBeCloseTo(0.9, 1);
  });

  it('does not open the sum of 2 of 30 routers', () =>
    expect(start(30, options).aggregate(usual, usual)).toMatchObject({ reason: 'insufficient_participants' }));
});

it.each<Partial<SecureAggregationOptions>>([
  { minParticipants: 3 },
  { committee: { size: 3, threshold: 2 } },
  { privacy: { epsilon: 1, rounds: 100 } },
  { unsafeNoNoise: true },
  { latencyBoundSeconds: 10 },
  { unit: undefined },
])('retains proofs, quotas and the minimum per pair with %j', (options) =>
  expect(start(6, options).policy.layout?.pairs).toMatchObject({
    proofs: expect.anything(),
    quota: expect.any(Number),
    minimum: { routers: 3 },
  }),
);

it.each([
  [{ unit: 'router' }, /unit.*removed.*previousKeys/],
  [{ maxRequestsPerRouter: 1000 }, /maxRequestsPerRouter.*removed.*owners/],
  [{ unit: 'request', fields: { cost: false } }, /fields.*removed.*measures/],
])('names the replacement of %j', (options, message) => expect(() => start(6, options as object)).toThrow(message));

it('names the option that allows a fleet of two routers', () => {
  expect(() => start(2)).toThrow('committee: { size: 1, threshold: 1 }');
  const { aggregate } = start(2, { committee: { size: 1, threshold: 1 }, minParticipants: 2 });
  expect(aggregate(usual, usual).signal?.reward_signals).toHaveProperty([SHARED]);
});

describe('with an explicit minimum of participants', () => {
  it('publishes only the pair that both of two routers used', () => {
    const { policy, aggregate } = start(3, { minParticipants: 2 });
    expect(policy.layout?.pairs?.proofs).toBeDefined();
    expect(Object.keys(aggregate(withLonePair, usual).signal?.reward_signals ?? {})).toEqual([SHARED]);
  });

  it('does not open a smaller sum', () =>
    expect(start(3, { minParticipants: 2 }).aggregate(usual)).toMatchObject({ reason: 'insufficient_participants' }));

  it.each([
    [3, 2, 1],
    [8, 3, 2],
    [30, 4, 3],
  ])('has enough honest noise (%i routers, minimum %i, %i colluders)', (routers, minParticipants, colluders) => {
    const { announcement } = openRoundMessage.decode(start(routers, { minParticipants }).coordinator.openRound());
    const { privacy, min_participants_per_group: announced } = roundConfigMessage.decode(announcement.body);
    expect([announced, privacy.assumed_colluders]).toEqual([minParticipants, colluders]);
    // The Gaussian mechanism costs sensitivity^2 / (2 variance) (Bun and Steinke 2016, Proposition 1.6).
    const variance = ((announced - colluders) * privacy.noise_variance_numerator) / privacy.noise_variance_denominator;
    expect(privacy.clip_norm ** 2 / (2 * variance)).toBeLessThanOrEqual(epsilonToRho(0.5, 1e-6));
  });
});
