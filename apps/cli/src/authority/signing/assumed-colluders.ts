/** Makes the number of assumed colluders rise with the roster, unless the operator has chosen it. */
import { fitChosenMinimum, followColluders } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { readChoices } from '../../fleet-directory/cluster-choices';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { countMembers } from './period-minimum';

/**
 * A directory from before 0.20.0 has no record of the choice, but shows the options that created it. If its first nodes
 * already called for more colluders than the policy assumes, the operator has lowered the number since.
 */
export function hasDefaultColluders(directory: FleetDirectory, cluster: ClusterPolicy): boolean {
  const { init_options: created = {} } = directory.record();
  if ('--assumed-colluders' in created || readChoices(directory, cluster.cluster).has_chosen_colluders) return false;
  const firstNodes = JSON.parse(created['--nodes'] ?? '[]') as string[];
  return followColluders({ policy: directory.policy(), cluster }, firstNodes.length) === cluster.min_assumed_colluders;
}

/**
 * Returns the policy's clusters with the colluders that these routers call for. If that number rises, this also raises
 * the recorded minimum of a round, so that enough honest routers remain if the roster shrinks again.
 */
export function raiseColluders(directory: FleetDirectory, routers: readonly string[]): ClusterPolicy[] {
  const policy = directory.policy();
  return policy.clusters.map((cluster) => {
    const colluders = followColluders({ policy, cluster }, countMembers(cluster, routers));
    if (colluders === cluster.min_assumed_colluders || !hasDefaultColluders(directory, cluster)) return cluster;
    const record = directory.record();
    const chosen = record.chosen_minimums?.[cluster.cluster] ?? cluster.min_participants_per_group;
    const minimums = { ...record.chosen_minimums, [cluster.cluster]: fitChosenMinimum(chosen, colluders) };
    directory.writeRecord({ ...record, chosen_minimums: minimums });
    return { ...cluster, min_assumed_colluders: colluders };
  });
}
