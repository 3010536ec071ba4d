/** The time that a router allows for preparing a contribution (docs/design/protocol.md, "The slot"). */
import { type OwnLimits, type PairQuota } from '@secagg/schema/internal/layout/quotas';
import {
  countPairs,
  findPairQuota,
  type SignedPairs,
  WATCHED_PAIR_QUOTA,
} from '@secagg/schema/internal/layout/signed-pairs';

/** These allowances are ten times the usual cost on an idle machine, so that a busy machine is still on time. */
export const PREPARATION_MS = {
  perRequest: 0.2,
  /** With signed pairs, selection reads the whole store, so each row of its capacity counts. */
  perStoredRow: 0.05,
  /** With `scoresPerPair`, selection also decrypts the stored rows that do not count. */
  perRowForScores: 0.04,
  /** Without quotas, a store of any size must meet the default deadline, which has 26 s to spare. */
  maxForStore: 20_000,
  perCoordinate: 0.01,
  perProvenCoordinate: 0.25,
  /** Applies to each round that a round carries. */
  perCarriedCoordinate: 0.002,
  /**
   * A vector round has no allowance for requests to absorb a cold start. After a start, 100,000 elements take about
   * 450 ms instead of 60 ms, because the noise sampler has not been compiled yet.
   */
  perVectorElement: 0.03,
} as const;

/**
 * Returns the time that a node allows for selecting and adding up its rows, or undefined if the policy has no quota.
 * @param keys the number of the round's keys, which include those of watched pairs
 * @param node the node's settings. Without limits of its own and with `scoresPerPair`, it needs the most time.
 */
export function findQuotaRowsMs(
  signed: SignedPairs | undefined,
  keys: number,
  node: OwnLimits & { readonly scoresPerPair?: number | undefined },
): number | undefined {
  const limits = findPairQuota(signed, node);
  if (!signed || !limits) return undefined;
  const { perStoredRow, perRowForScores, perRequest } = PREPARATION_MS;
  const getPairMs = ({ places, quota, requests }: PairQuota): number =>
    perStoredRow * places + (node.scoresPerPair ? perRowForScores * quota : 0) + perRequest * requests;
  const pairs = countPairs(signed);
  // A retry first returns the rows of the aborted round, including those of the unlisted names.
  const unlistedMs = perStoredRow * limits.places;
  return pairs * getPairMs(limits) + (keys - pairs) * getPairMs(WATCHED_PAIR_QUOTA) + unlistedMs;
}
