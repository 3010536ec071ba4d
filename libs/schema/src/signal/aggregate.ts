import { checkArray, checkIterable, checkObject } from '../bytes';
import { SecaggError } from '../problems';
import { signalKey } from './key';
import { StatisticsByKey } from './key-statistics';
import { requireLatency, type RewardObservation } from './observation';
import { type FederatedRewardSignal } from './signal';

/**
 * The fields of a signal that cannot be derived from observations. `participant_count` defaults to 1; set it if the
 * observations come from several routers.
 */
export type SignalHeader = Pick<FederatedRewardSignal, 'aggregation_round' | 'cluster_hash' | 'timestamp'> & {
  participant_count?: number;
};

/**
 * Computes the exact signal of valid observations, using compensated float64 sums. A router uses it for its own data,
 * and tests use it as ground truth. `cost_efficiency` is the mean of each request's USD per token, so every request has
 * the same weight regardless of its length. Without observations, the signal has no entries.
 *
 * The signal includes routed requests, so use `SignalAccumulator` instead for the privacy unit `request`.
 * @throws `invalid` if an observation has no latency.
 * @example
 * ```ts
 * import { aggregateRewardSignals, createClusterHash, parseObservation, signalFromObservations } from '@secagg/schema';
 *
 * const cluster_hash = createClusterHash('eu-west', 'the secret salt of the cluster');
 * const header = { aggregation_round: 1, cluster_hash, timestamp: new Date().toISOString() };
 * const observation = parseObservation({ model: 'gpt-4', task: 'code', success: true, latency_s: 2 });
 * const signal = signalFromObservations([observation], header);
 * console.log(aggregateRewardSignals([signal, signal]).participant_count); // 2
 * ```
 */
export function signalFromObservations(
  observations: Iterable<RewardObservation>,
  header: SignalHeader,
): FederatedRewardSignal {
  checkIterable('observations', observations);
  checkObject('header', header);
  const statistics = new StatisticsByKey();
  for (const observation of observations) {
    checkObject('observation', observation);
    requireLatency(observation);
    statistics.of(signalKey(observation.model, observation.task)).add(({ read }) => read(observation), 1);
  }
  return {
    schema_version: 1,
    aggregation_round: header.aggregation_round,
    cluster_hash: header.cluster_hash,
    reward_signals: statistics.signals(),
    participant_count: header.participant_count ?? 1,
    timestamp: header.timestamp,
  };
}

/**
 * Combines valid plaintext signals (see `parseSignal`), such as a router's own data or the ground truth in a test.
 *
 * For each key, samples are added, and success rate and latency are weighted by samples. Quality and cost are weighted
 * by the samples of the signals that have them, and are absent if none does. `participant_count` is the sum, so the
 * signals must come from disjoint sets of routers. `aggregation_round` and `timestamp` are the latest of the inputs.
 * As in GAP-371, `privacy_budget_used` is the sum and `noise_scale` is the mean over the signals that state them. They
 * are no guarantee for the other signals, and `noise_scale` describes the inputs and not the result.
 * @throws `invalid` if the list is empty, the signals are from different clusters, or a count exceeds 2^53 - 1.
 */
export function aggregateRewardSignals(signals: readonly FederatedRewardSignal[]): FederatedRewardSignal {
  checkArray('signals', signals);
  for (const [index, signal] of signals.entries()) {
    checkObject(`signals[${index}]`, signal);
    checkObject(`signals[${index}].reward_signals`, signal.reward_signals);
  }
  const [first] = signals;
  if (first === undefined) throw new SecaggError('invalid', 'at least one signal is required', { path: 'signals' });
  const statistics = new StatisticsByKey();
  let participants = 0;
  let round = first.aggregation_round;
  let timestamp = first.timestamp;
  signals.forEach((signal, index) => {
    if (signal.cluster_hash !== first.cluster_hash)
      throw new SecaggError('invalid', 'cannot aggregate signals from different clusters', {
        path: `signals[${index}].cluster_hash`,
      });
    participants += signal.participant_count;
    round = Math.max(round, signal.aggregation_round);
    if (Date.parse(signal.timestamp) > Date.parse(timestamp)) timestamp = signal.timestamp;
    for (const [key, entry] of Object.entries(signal.reward_signals)) {
      checkObject(`entry of signals[${index}].reward_signals`, entry);
      statistics.of(key).add(({ mean }) => entry[mean], entry.total_samples);
    }
  });
  if (!Number.isSafeInteger(participants))
    throw new SecaggError('invalid', 'the participant count exceeds 2^53 - 1', { path: 'participant_count' });
  const budgets = signals.flatMap((signal) => signal.privacy_budget_used ?? []);
  const noises = signals.flatMap((signal) => signal.noise_scale ?? []);
  return {
    schema_version: 1,
    aggregation_round: round,
    cluster_hash: first.cluster_hash,
    reward_signals: statistics.signals(),
    participant_count: participants,
    timestamp,
    ...(budgets.length > 0 && { privacy_budget_used: sum(budgets) }),
    ...(noises.length > 0 && { noise_scale: sum(noises) / noises.length }),
  };
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
