/** Runs a round of the uneven traffic with the aggregator classes, for comparison with the services. */
import {
  createSecureAggregationKeys,
  type PublishedResult,
  SecureRewardAggregatorCoordinator,
  SecureRewardAggregatorNode,
} from '@secagg/protocol';
import { createRequests, MODEL_NAMES, summarise } from './uneven-traffic';

export function runClassesRound(routers: number): PublishedResult {
  const catalogue = MODEL_NAMES.map((model) => `${model}:general`);
  const keys = createSecureAggregationKeys(routers, { catalogue });
  const coordinator = new SecureRewardAggregatorCoordinator(keys);
  for (const [i, router] of keys.routers.entries()) {
    const entries = MODEL_NAMES.map((model, m) => [catalogue[m], summarise(createRequests(i, model))] as const);
    const contribution = new SecureRewardAggregatorNode(router, coordinator).encryptRewardSignal({
      reward_signals: Object.fromEntries(entries.filter(([, entry]) => entry.total_samples > 0)),
      request_bounds: { latency_s: 60 },
    });
    coordinator.collectContribution(contribution);
  }
  const outcome = coordinator.performSecureAggregation({ minParticipants: routers });
  if (!outcome.signal) throw new Error(`the classes have no result: ${outcome.reason}`);
  return outcome;
}
