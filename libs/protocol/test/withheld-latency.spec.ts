/** Checks the kinds of round in which `latency_samples` needs special treatment. */
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { encodeAndReport } from '@secagg/schema/internal/layout/signal-report';
import { sumRequestSignal } from '@secagg/schema/internal/signal/totals';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import {
  auditTranscript,
  createSecureAggregationKeys,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '../src';
import { type OpenedRound } from '../src/core/result/audited-round';
import { publishedResult } from '../src/core/result/published-result';
import { LocalFleet } from '../src/local/local-fleet';
import { runCommittee } from '../src/local/local-member';
import { announceGroups } from './stored-rounds/announce-groups';

const NOW = Date.UTC(2026, 0, 1);
const random = unsafeSeededRandom('withheld latency');
const privacy = { unit: 'request', rho: 0.005, deltaInverse: 1_000_000 } as const;

function announce(options: object, plan: object) {
  const fleet = new LocalFleet({ routers: 4, committee: { size: 1, threshold: 1 }, random, nowMs: NOW, ...options });
  fleet.startEpoch(NOW);
  const layout = { keys: ['m:t'], fields: defaultFields({ latencySamples: true }), maxRequestsPerRouter: 10_000 };
  const sizes = { minParticipantsPerGroup: 3, maxParticipants: 30 };
  return {
    fleet,
    ...announceGroups(fleet, { ...layout, ...sizes, privacy, sendDelayMs: 0, durationMs: 1000, ...plan }, NOW),
  };
}

it('publishes a robust success rate without a latency', () => {
  const { fleet, key, config } = announce(
    { routers: 24, cluster: { max_groups: 1024 } },
    { groups: 3, combination: 'median' },
  );
  const totals = sumRequestSignal({
    reward_signals: { 'm:t': { success_rate: 0.9, avg_latency: 4, total_samples: 9000 } },
  });
  for (const router of fleet.routers) {
    const { vector } = encodeAndReport(config, totals, random);
    router.send(fleet.coordinator, key, router.contribution(fleet.coordinator, key, vector, NOW));
  }
  runCommittee(fleet.coordinator, fleet.members, NOW + 1000);
  const audited = auditTranscript(fleet.authority.publicKey, fleet.coordinator.transcript(key));
  expect(publishedResult(audited as OpenedRound)).toMatchObject({
    signal: { reward_signals: { 'm:t': { success_rate: expect.closeTo(0.9) } } },
    withheld: [{ key: 'm:t', measure: 'avg_latency', reason: 'few_groups' }],
  });
});

it('serves the upper end of a latency near zero in the classes', () => {
  const keys = createSecureAggregationKeys(3, { catalogue: ['m:t'], random });
  const coordinator = new SecureRewardAggregatorCoordinator(keys);
  const signal = {
    reward_signals: { 'm:t': { success_rate: 0.9, avg_latency: 0.01, total_samples: 500 } },
    request_bounds: { latency_s: 60 },
  };
  for (const router of keys.routers)
    coordinator.collectContribution(new SecureRewardAggregatorNode(router, coordinator).encryptRewardSignal(signal));
  expect(coordinator.performSecureAggregation({ minParticipants: 2 })).toMatchObject({
    signal: { reward_signals: { 'm:t': { avg_latency: expect.closeTo(5, -1) } } },
    details: { 'm:t': { latency_withheld: true } },
    bounds: { latency_s: 60 },
    noisy: { 'm:t': {} },
  });
});
