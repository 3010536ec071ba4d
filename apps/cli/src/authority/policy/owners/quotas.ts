/** Checks and describes a cluster's quotas (docs/reference/fleet.md, "Quotas"). */
import { type Owners } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import {
  chooseRequestsPerPair,
  countPairs,
  findHighestLimit,
  type SignedPairs,
  fitsQuotas,
  MAX_STORED_REQUESTS,
  MIN_QUOTA,
  ROWS_PER_NODE,
} from '@secagg/schema/internal';

export const hasQuotas = (cluster: ClusterPolicy | undefined): boolean => cluster?.layout?.pairs?.quota !== undefined;

/** Returns true if the limit per pair is the default for one owner, which depends on the number of pairs. */
export const hasOneOwnerLimit = (pairs: SignedPairs): boolean =>
  pairs.max_requests === chooseRequestsPerPair('one', countPairs(pairs), pairs.quota !== undefined);

/**
 * Returns the limit per pair for a command that does not set it, or undefined if the cluster has no signed pairs.
 * `--owners` resets the limit to its default. The default for one owner also falls if further pairs need the space.
 * @param next.count the number of pairs in the next policy
 */
export function chooseRequestLimit(
  before: SignedPairs | undefined,
  { owners, count, quotas }: { readonly owners?: Owners; readonly count: number; readonly quotas: boolean },
): number | undefined {
  if (owners) return chooseRequestsPerPair(owners, count, quotas);
  if (!before || !hasOneOwnerLimit(before)) return before?.max_requests;
  return Math.min(before.max_requests, chooseRequestsPerPair('one', count, quotas));
}

/**
 * Explains why quotas would exceed a node's store, and how to make them fit. Returns undefined if they fit.
 * @param option how the operator passes a lower limit, if the running command lacks that option
 */
export function explainOversizedQuotas(
  pairs: number,
  requestsPerPair: number,
  option = 'pass --requests-per-pair',
): string | undefined {
  if (fitsQuotas(pairs, requestsPerPair)) return undefined;
  const highestLimit = findHighestLimit(pairs);
  const problem =
    `quotas for ${pairs} pairs with ${requestsPerPair} requests each would exceed ` +
    `the ${MAX_STORED_REQUESTS} requests that a node stores`;
  if (highestLimit >= MIN_QUOTA) return `${problem}; list fewer models or tasks, or ${option} ${highestLimit} or less`;
  return `${problem}; no --requests-per-pair is low enough, so list at most ${MAX_STORED_REQUESTS / MIN_QUOTA} pairs`;
}

/** States what the members lose and must do if an existing cluster gains or loses its quotas. */
export function warnAboutQuotaSwitch(before: ClusterPolicy, after: ClusterPolicy): string[] {
  if (hasQuotas(before) === hasQuotas(after)) return [];
  const discardsPeriod =
    'switching quotas discards the current period, because each node deletes its waiting requests when it receives ' +
    "this policy; results, ledgers and regression baselines remain. A parent adds this cluster's rounds only to " +
    `those of cohorts ${hasQuotas(after) ? 'with' : 'without'} quotas`;
  if (hasQuotas(after))
    return [
      discardsPeriod,
      'a node now divides its own maxRequestsPerRound and maxObservations equally among the pairs; owners should ' +
        `remove both settings, including the limit of ${ROWS_PER_NODE} that an earlier secagg join wrote`,
    ];
  return [
    discardsPeriod,
    'members have relied on quotas, without which a busy router has a higher epsilon than its ledger shows; each ' +
      'node notifies its owner',
    `a node without maxRequestsPerRound now has that setting's default for all pairs; the owner of a busy node should set it to ${ROWS_PER_NODE}`,
  ];
}
