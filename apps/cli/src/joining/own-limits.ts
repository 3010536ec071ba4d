/** Chooses and explains the node's own limits on the requests that it stores and counts. */
import { type ClusterPolicy } from '@secagg/schema';
import { type OwnLimits } from '@secagg/schema/internal/layout/quotas';
import { findPairQuota, ROWS_PER_NODE } from '@secagg/schema/internal/layout/signed-pairs';
import { readEffectiveSettings } from '../node/effective-settings';
import { type NodeSettings } from '../node/node-directory';
import { type NodeChanges } from '../base/configuration-types';

export function readOwnLimits(settings: NodeSettings): OwnLimits {
  const { maxRequestsPerRound, maxObservations } = readEffectiveSettings(settings);
  return { maxRequestsPerRound, maxObservations };
}

/** Without quotas, signed pairs have no limit per router, so the node's own limit decides how many requests count. */
export function chooseRowLimit(policy: ClusterPolicy | undefined, settings: NodeSettings | undefined): NodeChanges {
  const pairs = policy?.layout?.pairs;
  const needsLimit = pairs !== undefined && pairs.quota === undefined && settings?.maxRequestsPerRound === undefined;
  return needsLimit ? { maxRequestsPerRound: ROWS_PER_NODE } : {};
}

/** With quotas, names each setting that lowers the fleet's limits, such as the one that `join` writes without quotas. */
export function warnAboutOwnLimits({ layout }: ClusterPolicy, settings: NodeSettings): string[] {
  const signed = findPairQuota(layout?.pairs);
  if (!signed) return [];
  return Object.entries<number | undefined>({ ...readOwnLimits(settings) }).flatMap(([name, value]) => {
    const { places, requests } = findPairQuota(layout?.pairs, { [name]: value }) ?? signed;
    const effects = [
      ...(places < signed.places ? [`stores ${places} requests per pair instead of ${signed.places}`] : []),
      ...(requests < signed.requests ? [`counts ${requests} requests per pair instead of ${signed.requests}`] : []),
    ];
    if (effects.length === 0) return [];
    return (
      `with quotas, ${name} (${value}) is divided among the pairs, so this node ${effects.join(', and ')}; ` +
      "to use the fleet's limits, remove the setting and restart the node"
    );
  });
}
