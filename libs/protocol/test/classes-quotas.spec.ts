/** Tests the option `quotas` of the aggregator classes. */
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { openRoundMessage } from '@secagg/schema/internal/messages/work';
import {
  createSecureAggregationKeys,
  parseRouterKeys,
  type SecureAggregationOptions,
  SecureRewardAggregatorCoordinator,
} from '../src';
import { requireSignedPairs } from '../src/local/party-keys';
import { encodeLocalSignal } from '../src/local/signal-encoding';

const listPairs = (count: number): string[] => Array.from({ length: count }, (_, i) => `m${i}:general`);
const createKeys = (options: Partial<SecureAggregationOptions>) =>
  createSecureAggregationKeys(6, { catalogue: listPairs(1), ...options });

it.each([
  [{ owners: 'several' }, 12_500],
  [{ owners: 'several', catalogue: listPairs(512) }, 2500],
  [{ owners: 'several', quotas: false }, undefined],
  [{ owners: 'one', quotas: false }, undefined],
  [{ owners: 'one', catalogue: listPairs(12) }, 100_000],
  [{ owners: 'one', catalogue: listPairs(13) }, 98_461],
  [{ owners: 'one', catalogue: listPairs(512) }, 2500],
] as const)('signs and stores the quota that the options select (%#)', (options, quota) => {
  const stored = JSON.stringify(createKeys(options).routers[0]);
  expect(parseRouterKeys(stored).party.state.view.policy.clusters[0].layout?.pairs?.quota).toBe(quota);
});

it('rejects quotas that are not a boolean', () => {
  expect(() => createKeys({ quotas: 'off' as never })).toThrow('quotas must be true or false');
});

it.each([
  ['one', 513],
  ['one', 2000],
  ['several', 513],
] as const)('states the largest catalogue (%s, %i pairs)', (owners, count) => {
  expect(() => createKeys({ owners, catalogue: listPairs(count) })).toThrow(/^invalid catalogue: .*\b512\b/);
});

describe('when a router of one owner is at its limit', () => {
  /** Returns how far one more request moves the vector, relative to the sensitivity for which the round adds noise. */
  function measureEffect(options: Partial<SecureAggregationOptions>): number {
    const keys = createKeys({ owners: 'one', ...options });
    const layout = requireSignedPairs(keys.coordinator);
    const coordinator = new SecureRewardAggregatorCoordinator(keys);
    const config = roundConfigMessage.decode(openRoundMessage.decode(coordinator.openRound()).announcement.body);
    const limit = config.layout.max_requests_per_pair as number;
    // The further request has the opposite extreme of every value.
    const [before, after] = [limit, limit + 1].map((count) => {
      const share = limit / count;
      const means = {
        success_rate: share,
        avg_latency: 60 * share,
        quality_score: share,
        cost_efficiency: 1e-4 * share,
      };
      const signal = {
        request_bounds: { latency_s: 60, cost_usd_per_token: 1e-4 },
        reward_signals: {
          'm0:general': { ...means, total_samples: count, quality_samples: count, cost_samples: count },
        },
      };
      return encodeLocalSignal(signal as never, {}, config, { layout }).vector;
    });
    return Math.hypot(...before.map((value, i) => value - after[i])) / config.privacy.clip_norm;
  }

  it.each([1, 40])('hides one more request by default (%i pairs)', (count) =>
    expect(measureEffect({ catalogue: listPairs(count) })).toBeLessThanOrEqual(1),
  );

  it('exceeds the sensitivity without quotas', () => expect(measureEffect({ quotas: false })).toBeGreaterThan(1.1));
});
