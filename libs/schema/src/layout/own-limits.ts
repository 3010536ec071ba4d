/** Sizes the settings of a small node with quotas, whose limits `limitQuota` divides among the pairs. */
import { countPlaces, MIN_QUOTA } from './quotas';
import { countPairs, type SignedPairs } from './signed-pairs';

/** The highest value that a node accepts for `maxRequestsPerRound`. */
const MAX_REQUESTS_PER_ROUND = 1_000_000;

/**
 * Returns the lowest settings with which a node counts `requests` for every pair, as far as the policy allows. They also
 * leave each pair the cap on presence and enough spare places, so the node's status does not advise removing them.
 */
export function chooseOwnLimits(
  signed: SignedPairs,
  requests: number,
): { readonly maxRequestsPerRound: number; readonly maxObservations: number } {
  const pairs = countPairs(signed);
  const perPair = Math.min(signed.max_requests, Math.max(requests, signed.minimum?.requests ?? 0));
  return {
    maxRequestsPerRound: Math.min(MAX_REQUESTS_PER_ROUND, pairs * perPair),
    maxObservations: Math.ceil(1.5 * (pairs + 1) * countPlaces(Math.max(MIN_QUOTA, perPair))),
  };
}
