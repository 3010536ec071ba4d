/** Chooses and explains the node's own limits on the requests that it stores and counts. */
import { type ClusterPolicy } from '@secagg/schema';
import { findPairQuota, type OwnLimits, ROWS_PER_NODE } from '@secagg/schema/internal';
import { readEffectiveSettings } from '../node/effective-settings';
import { type NodeSettings } from '../node/node-directory';
import { type NodeChanges } from '../base/configuration-types';

function readOwnLimits(settings: NodeSettings): OwnLimits {
  const { maxRequestsPerRound, maxObservations } = readEffectiveSettings(settings);
  return { maxRequestsPerRound, maxObservations };
}

/** Without quotas, signed pairs have no limit per router, so the node's own limit decides how many requests count. */
export function chooseRowLimit(policy: ClusterPolicy | undefined, settings: NodeSettings | undefined): NodeChanges {
  const pairs = policy?.layout?.pairs;
  const needsLimit = pairs !== undefined && pairs.quota === undefined && settings?.maxRequestsPerRound === undefined;
  return needsLimit ? { maxRequestsPerRound: ROWS_PER_NODE } : {};
}

/** States what a node with these settings counts and stores in a fleet with signed pairs. */
export function describeOwnLimits({ layout }: ClusterPolicy, settings: NodeSettings): string[] {
  const own = readOwnLimits(settings);
  const limits = findPairQuota(layout?.pairs, own);
  if (limits)
    return [
      `For each pair, this node stores a random sample of up to ${limits.places} reported requests, and counts at ` +
        `most ${limits.requests} of them in a round. Further requests await deletion, and never count.`,
    ];
  return own.maxRequestsPerRound === undefined
    ? []
    : [
        `This node also counts at most ${own.maxRequestsPerRound} observations in a round, across all pairs (maxRequestsPerRound).`,
      ];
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
