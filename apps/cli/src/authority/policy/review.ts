/** Checks the next policy of an existing cluster with signed pairs against the coordinator's plan. */
import { isDeepStrictEqual } from 'node:util';
import { type PolicyTerms } from '@secagg/protocol/internal/core/fleet/authority';
import { listChanges } from '@secagg/protocol/internal/policy/describe-terms';
import { type ClusterPolicy } from '@secagg/schema';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { findLocalPlan } from './configured-terms';
import { countClusterRouters } from '../signing/period-minimum';
import { listWatchKeys } from './fleet-watch';
import { type Capacity, checkWords, describeDisk, estimateCapacity } from './capacity';
import { hasPairs, type PairCluster } from './pair-cluster';

export interface PairReview {
  /** The terms that differ from those of the current policy. */
  readonly changes: readonly string[];
  /** The disk space that the coordinator needs. It is absent unless the layout or the members change. */
  readonly disk?: string;
}

/** The limit that earlier releases configured. It applies if the directory has no copy of the plan. */
const ASSUMED_PARTICIPANTS = 1000;

/** @throws UsageError if new suites or a new committee, which apply to every cluster, do not fit its signed pairs */
export function checkFleetTerms(directory: FleetDirectory, terms: PolicyTerms, before: PolicyTerms): void {
  const hasSameSizes =
    isDeepStrictEqual(before.suites, terms.suites) &&
    before.committee.size === terms.committee.size &&
    before.committee.threshold === terms.committee.threshold;
  if (hasSameSizes) return;
  for (const cluster of terms.clusters) if (hasPairs(cluster)) checkCapacity(directory, terms, cluster);
}

function checkCapacity(
  directory: FleetDirectory,
  terms: PolicyTerms,
  cluster: PairCluster,
  servedKeys?: readonly string[],
): Capacity {
  const plan = findLocalPlan(directory, cluster.cluster);
  // A round sizes its words for the plan's limit. A plan without a limit follows the number of routers.
  const configuredLimit = plan ? plan.maxParticipants : ASSUMED_PARTICIPANTS;
  if (configuredLimit !== undefined) checkWords(terms, cluster, configuredLimit);
  return estimateCapacity(terms, cluster, {
    routers: countClusterRouters(directory, cluster),
    plannedKeys: servedKeys ?? listWatchKeys(plan?.watch),
    intervalMs: plan?.trigger?.everyMs,
  });
}

/**
 * Returns the changes and the required disk, or undefined if the cluster does not sign pairs.
 * @param servedKeys the running coordinator's keys, if the command has requested them
 * @throws UsageError if the coordinator could not announce a round under the new terms
 */
export function reviewPairTerms(
  directory: FleetDirectory,
  terms: PolicyTerms,
  before: ClusterPolicy,
  servedKeys?: readonly string[],
): PairReview | undefined {
  const after = terms.clusters.find(({ cluster }) => cluster === before.cluster);
  if (!hasPairs(after)) return undefined;
  const changes = listChanges({ policy: directory.policy(), cluster: before }, { policy: terms, cluster: after });
  const hasSameSize =
    isDeepStrictEqual(before.layout, after.layout) && isDeepStrictEqual(before.members, after.members);
  if (hasSameSize) return { changes };
  const capacity = checkCapacity(directory, terms, after, servedKeys);
  return { changes, disk: describeDisk(capacity) };
}
