/** The steps in which a vector round differs from other rounds: which vector it may use, and what the node stores. */
import { decodeVectorSum, type OpenedResult, type OpenedSums } from '@secagg/protocol';
import { roundConfigMessage } from '@secagg/schema';
import { type StoredVectorResult } from '../store/vector-results';
import { getRouterState, type Router } from './router';

/** How long after its deadline an unsettled round is still expected to produce a result. */
const SETTLED_WITHIN_MS = 300_000;

/**
 * Returns the lowest `after` of a vector that a new round may use. A vector with a lower value is out of date, because
 * a later round already has a result, is about to have one, or may have one that the node has not fetched yet.
 */
export function findMinVectorAfter(router: Router, newRound: number): number {
  const { store, config, now, vectors } = router;
  let minAfter = Math.max(store.vectorResults.latestRound(config.cluster), vectors.findMissedRound(newRound));
  for (const { cluster, round, outcome, announcement } of getRouterState(router).participations.values()) {
    if (outcome || cluster !== config.cluster) continue;
    const { deadline_ms } = roundConfigMessage.decode(announcement.body);
    if (now() < deadline_ms + SETTLED_WITHIN_MS) minAfter = Math.max(minAfter, round);
  }
  return minAfter;
}

/**
 * Builds the stored result of a verified round, or returns undefined if it is not a vector round.
 * @param isOurs whether the sum includes this node's contribution
 */
export function buildVectorResult(
  router: Router,
  opened: OpenedSums,
  { vector, privacy, signal }: Pick<OpenedResult, 'vector' | 'privacy' | 'signal'>,
  isOurs: boolean,
): StoredVectorResult | undefined {
  const sum = decodeVectorSum(opened);
  if (!sum) return undefined;
  const { round } = opened.round.config;
  if (!vector) return { round };
  const { participant_count: participants } = signal;
  const { length, l2_bound, resolution, standard_error: error } = vector;
  const description = {
    round,
    participants,
    included: isOurs && getRouterState(router).participations.get(opened.round.key)?.observations === 1,
    length,
    l2_bound,
    resolution,
    standard_error: { sum: error, mean: error / participants },
    privacy: { rho: privacy.rho, epsilon: privacy.epsilon, delta: privacy.delta },
  };
  return { round, usable: { description, sum } };
}
