/** Sizes the part of a node's store that each model–task pair has to itself (docs/design/protocol.md, "Quotas"). */

/** The number of pairs times the quota may not exceed this, because every node must be able to store as many. */
export const MAX_STORED_REQUESTS = 1_280_000;
/** With fewer requests, withdrawn rows could use up the spare places with more than negligible probability. */
export const MIN_QUOTA = 800;

/** The requests beyond a pair's limit supply scores, and refill the period after a missed round. */
const PREFERRED_LIMITS = 5;
const PREFERRED_STORED_REQUESTS = 500_000;

/** Returns the quota that a policy signs for this number of pairs and this limit per pair. */
export const chooseQuota = (pairs: number, requestsPerPair: number): number =>
  Math.max(
    requestsPerPair,
    MIN_QUOTA,
    Math.min(PREFERRED_LIMITS * requestsPerPair, Math.floor(PREFERRED_STORED_REQUESTS / pairs)),
  );

/** Returns true if a policy with this number of pairs and this limit per pair can have quotas. */
export const fitsQuotas = (pairs: number, requestsPerPair: number): boolean =>
  pairs * chooseQuota(pairs, requestsPerPair) <= MAX_STORED_REQUESTS;

/** Returns the highest limit per pair at which this number of pairs fits, unless it is below `MIN_QUOTA`. */
export const findHighestLimit = (pairs: number): number => Math.floor(MAX_STORED_REQUESTS / pairs);

/** Returns a pair's places. A fifth of them is spare, because a withdrawn row leaves its place vacant. */
export const countPlaces = (quota: number): number => Math.ceil(1.25 * quota);

/** The limits that apply to each signed pair at one node. */
export interface PairQuota {
  /** The number K of reports with the lowest draws that the node stores. */
  readonly places: number;
  /** The number Q of their rows that a round reads. */
  readonly quota: number;
  /** The number R of those rows that a round counts. */
  readonly requests: number;
}

/** The node's own limits for all pairs together, if its owner has set any. */
export interface OwnLimits {
  readonly maxObservations?: number | undefined;
  readonly maxRequestsPerRound?: number | undefined;
}

/**
 * Divides a node's own limits equally among the pairs, so that no pair's share depends on another pair's traffic. The
 * unlisted names have the places of one more pair, and a third of `maxObservations` remains for rows that await deletion.
 */
export function limitQuota(
  signed: { readonly pairs: number; readonly quota: number; readonly requests: number },
  { maxObservations = Infinity, maxRequestsPerRound = Infinity }: OwnLimits = {},
): PairQuota {
  const cap = (value: number, limit: number): number => Math.min(value, Math.max(1, Math.floor(limit)));
  const places = cap(countPlaces(signed.quota), (2 * maxObservations) / (3 * (signed.pairs + 1)));
  const quota = cap(signed.quota, (4 * places) / 5);
  return { places, quota, requests: cap(Math.min(signed.requests, quota), maxRequestsPerRound / signed.pairs) };
}
