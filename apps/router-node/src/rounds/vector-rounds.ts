/** The steps in which a vector round differs from other rounds: which vector it may use, and what the node stores. */
import { pause } from '@secagg/coordinator-api/http/backoff';
import { type OpenedResult } from '@secagg/protocol';
import { type OpenedSums } from '@secagg/protocol/internal/core/result/audited-round';
import { decodeVectorSum } from '@secagg/protocol/internal/core/result/vector-result';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { type Node } from '../node';
import { type RouterStore } from '../store/router/router-store';
import { type StoredVectorResult } from '../store/router/vector-results';
import { getRouterState } from './router-state';
import { type VectorService } from './vector-service';

/** How long after its deadline an unsettled round is still expected to produce a result. */
const SETTLED_WITHIN_MS = 5 * MINUTE_MS;
const RECHECK_MS = 20;

interface UnsettledRoundParts extends Pick<Node, 'config' | 'now'> {
  readonly store: RouterStore;
}

/** Returns the latest round that this node joined and still expects to settle, or 0 if there is none. */
function findUnsettledRound(router: UnsettledRoundParts): number {
  let latest = 0;
  for (const { cluster, round, outcome, announcement } of getRouterState(router.store).participations.values()) {
    if (outcome || cluster !== router.config.cluster) continue;
    const { deadline_ms } = roundConfigMessage.decode(announcement.body);
    if (router.now() < deadline_ms + SETTLED_WITHIN_MS) latest = Math.max(latest, round);
  }
  return latest;
}

/**
 * Waits until the earlier rounds have settled their claims, because a node may see a new round before it has verified
 * the abort of the previous round. The wait does not depend on whether the node has a vector. It uses at most a third
 * of the time until `sendAtMs`, so that the contribution is still ready for its slot.
 */
export async function waitForEarlierRounds(
  router: UnsettledRoundParts,
  sendAtMs: number,
  signal: AbortSignal,
): Promise<void> {
  const isPending = () => findUnsettledRound(router) > 0 || router.store.claimOutcomes.all().length > 0;
  const untilMs = performance.now() + (sendAtMs - router.now()) / 3;
  while (performance.now() + RECHECK_MS < untilMs && isPending()) await pause(RECHECK_MS, signal);
}

export interface VectorRoundParts extends UnsettledRoundParts {
  readonly vectors: VectorService;
}

/**
 * Returns the lowest `after` of a vector that a new round may use. A vector with a lower value is out of date, because
 * a later round already has a result, is about to have one, or may have one that the node has not fetched yet.
 */
export function findMinVectorAfter(router: VectorRoundParts, newRound: number): number {
  const { store, config, vectors } = router;
  const latestResult = store.vectorResults.latestRound(config.cluster);
  return Math.max(latestResult, vectors.findMissedRound(newRound), findUnsettledRound(router));
}

/**
 * Builds the stored result of a verified round, or returns undefined if it is not a vector round.
 * @param isOurs whether the sum includes this node's contribution
 */
export function buildVectorResult(
  store: RouterStore,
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
    included: isOurs && getRouterState(store).participations.get(opened.round.key)?.observations === 1,
    length,
    l2_bound,
    resolution,
    standard_error: { sum: error, mean: error / participants },
    privacy: { rho: privacy.rho, epsilon: privacy.epsilon, delta: privacy.delta },
  };
  return { round, usable: { description, sum } };
}
