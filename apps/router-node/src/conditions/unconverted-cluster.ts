/** Detects a cluster of reward signals whose policy signs no pairs. The node joins none of its rounds. */
import { type Condition, defineCondition } from '@secagg/conditions/condition';
import { type FleetView } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { type Config } from '../config';

export const clusterUnconverted = defineCondition<{ readonly cluster: string }>({
  reason: 'cluster_unconverted',
  title: 'The cluster must be converted',
  summary: "The cluster's policy signs no pairs, so it has no rounds until the operator runs `secagg fleet upgrade`.",
  severity: 'broken',
  detail: () =>
    "the cluster's policy signs no pairs, so this node joins no round; it still accepts reports, and retains them " +
    'for observationRetentionHours',
  remedies: ({ cluster }) => [
    { actor: 'authority', text: 'convert the cluster', command: ['fleet', 'upgrade', '--cluster', cluster] },
  ],
});

/**
 * @param isVectorCluster whether the coordinator's plan has a vector, or undefined while the plan is unknown. Only the
 * plan distinguishes a vector cluster from a cluster of reward signals with the privacy unit `router`.
 */
export function checkConversion(
  config: Pick<Config, 'cluster'>,
  view: FleetView | undefined,
  isVectorCluster: boolean | undefined,
): Condition[] {
  const policy = view?.policy.clusters.find(({ cluster }) => cluster === config.cluster);
  if (!policy || policy.layout?.pairs) return [];
  const allowsVectors = !policy.layout && policy.privacy_units.some((unit) => unit !== 'request');
  return allowsVectors && isVectorCluster !== false ? [] : [clusterUnconverted(config)];
}
