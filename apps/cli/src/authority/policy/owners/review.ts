/** Checks the next policy of an existing cluster with signed pairs against the coordinator's plan. */
import { isDeepStrictEqual } from 'node:util';
import { type PolicyTerms } from '@secagg/protocol';
import { type ClusterPolicy } from '@secagg/schema';
import { MAX_PARTICIPANTS } from '../first-plan';
import { type FleetDirectory } from '../../directory/fleet-directory';
import { findLocalPlan } from '../signed-terms/configured-terms';
import { countClusterRouters } from '../../signing/period-minimum';
import { listWatchKeys } from '../fleet-watch';
import { checkWords, describeDisk, estimateCapacity, hasPairs } from './capacity';
import { listChanges } from './describe';

/** @throws UsageError if the suites, which apply to every cluster, cannot add up a cluster's signed pairs */
export function checkSuites(directory: FleetDirectory, terms: PolicyTerms): void {
  for (const entry of terms.clusters)
    if (hasPairs(entry))
      checkWords(terms, entry, findLocalPlan(directory, entry.cluster)?.maxParticipants ?? MAX_PARTICIPANTS);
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
): object | undefined {
  const after = terms.clusters.find(({ cluster }) => cluster === before.cluster);
  if (!hasPairs(after)) return undefined;
  const changes = listChanges(before, after);
  const [earlierReaders, readers] = [directory.policy().readers ?? 'anyone', terms.readers ?? 'anyone'];
  if (readers !== earlierReaders) changes.push(`readers: ${readers} (was: ${earlierReaders})`);
  if (isDeepStrictEqual(before.layout?.pairs, after.layout.pairs)) return { changes };
  const plan = findLocalPlan(directory, after.cluster);
  checkWords(terms, after, plan?.maxParticipants ?? MAX_PARTICIPANTS);
  const capacity = estimateCapacity(terms, after, {
    routers: countClusterRouters(directory, after),
    plannedKeys: servedKeys ?? listWatchKeys(plan?.watch),
    intervalMs: plan?.trigger?.everyMs,
  });
  return { changes, disk: describeDisk(capacity) };
}
