/** Makes the number of assumed colluders rise with the roster, unless the operator has chosen it. */
import { type ChosenMinimums } from '@secagg/protocol/internal/policy/draft';
import { fitChosenMinimum, followColluders } from '@secagg/protocol/internal/policy/terms/participants';
import { type ClusterPolicy } from '@secagg/schema';
import { readChoices } from '../../fleet-directory/cluster-choices';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { countMembers } from './period-minimum';

/**
 * A directory from before 0.20.0 has no record of the choice, but shows the options that created it. Only the first
 * cluster of a few named nodes begins with fewer colluders by default. In any other cluster, the operator has chosen a
 * low number.
 */
export function hasDefaultColluders(directory: FleetDirectory, cluster: ClusterPolicy): boolean {
  const nodes = countFirstNodes(directory, cluster);
  if (nodes === undefined || readChoices(directory, cluster.cluster).has_chosen_colluders) return false;
  return followColluders({ policy: directory.policy(), cluster }, nodes) === cluster.min_assumed_colluders;
}

/** Returns the number of names in `--nodes`, or undefined if that number did not select the cluster's colluders. */
function countFirstNodes(directory: FleetDirectory, { cluster: hash }: ClusterPolicy): number | undefined {
  const { clusters, init_options: created = {} } = directory.record();
  const isFirst = Object.entries(clusters).some(([id, known]) => id === created['--cluster'] && known.hash === hash);
  if (!isFirst || !('--nodes' in created) || '--assumed-colluders' in created) return undefined;
  return (JSON.parse(created['--nodes']) as string[]).length;
}

/** Returns the policy's clusters with the colluders that these routers call for. */
export function raiseColluders(directory: FleetDirectory, routers: readonly string[]): ClusterPolicy[] {
  const policy = directory.policy();
  return policy.clusters.map((cluster) => {
    const colluders = followColluders({ policy, cluster }, countMembers(cluster, routers));
    if (colluders === cluster.min_assumed_colluders || !hasDefaultColluders(directory, cluster)) return cluster;
    return { ...cluster, min_assumed_colluders: colluders };
  });
}

/**
 * Returns the chosen minimums of a round. If a cluster's colluders have risen, its minimum leaves enough honest routers
 * after the roster shrinks again. The record cannot show that rise, because another copy may have signed it.
 */
export function readChosenMinimums(directory: FleetDirectory, clusters: readonly ClusterPolicy[]): ChosenMinimums {
  const minimums = { ...directory.record().chosen_minimums };
  for (const cluster of clusters.filter((entry) => hasRisenColluders(directory, entry))) {
    const chosen = minimums[cluster.cluster] ?? cluster.min_participants_per_group;
    minimums[cluster.cluster] = fitChosenMinimum(chosen, cluster.min_assumed_colluders);
  }
  return minimums;
}

function hasRisenColluders(directory: FleetDirectory, cluster: ClusterPolicy): boolean {
  const nodes = countFirstNodes(directory, cluster);
  if (nodes === undefined || !cluster.periods) return false;
  const initial = { policy: directory.policy(), cluster: { ...cluster, min_assumed_colluders: 0 } };
  return followColluders(initial, nodes) < cluster.min_assumed_colluders && hasDefaultColluders(directory, cluster);
}
