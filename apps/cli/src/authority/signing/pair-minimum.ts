/** Makes the cap of a minimum per pair follow the noise, which changes with the roster and the coordinator's plan. */
import { shellQuote } from '@secagg/host/shell-quote';
import { type ExpectedRound } from '@secagg/protocol/internal/core/round/pair-minimum';
import { planMinimum } from '@secagg/protocol/internal/policy/terms/pair-minimum';
import { type ClusterPolicy } from '@secagg/schema';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { clusterName } from '../../fleet-directory/fleet-lookup';
import { getPlannedUnits, type PlannedPrivacy, readLocalPlan } from '../../fleet-directory/local-plan';
import { countMembers } from './period-minimum';

export interface ExpectedRounds {
  /** The routers of the fleet. */
  readonly routers: readonly string[];
  /** The cost in the coordinator's plan. By default, a round costs the most that the policy allows. */
  readonly privacy?: PlannedPrivacy | undefined;
}

/**
 * Returns the rounds that the directory's copy of the plan implies, or undefined if that copy is unusable or the
 * cluster has no minimum. The copy must not block a change of the roster. An outdated cap is safe, because the
 * threshold follows each round's noise.
 */
export function readExpectedRounds(
  directory: FleetDirectory,
  cluster: ClusterPolicy,
  routers: readonly string[],
): ExpectedRounds | undefined {
  try {
    const expected = { routers, privacy: readLocalPlan(directory, cluster.cluster)?.privacy };
    // This also throws if the sampler does not support the noise that the copy implies.
    const planned = planMinimum(cluster, predictRound(cluster, expected));
    return planned ? expected : undefined;
  } catch {
    return undefined;
  }
}

export const predictRound = (cluster: ClusterPolicy, { routers, privacy }: ExpectedRounds): ExpectedRound => ({
  routers: countMembers(cluster, routers),
  costUnits: getPlannedUnits(privacy),
  hasVaryingCost: Boolean(privacy?.allocation),
});

/** Returns the cluster with the cap that suits its expected noise. A cluster without a minimum is unchanged. */
export function derivePairMinimum(cluster: ClusterPolicy, expected: ExpectedRounds): ClusterPolicy {
  const { layout } = cluster;
  const planned = planMinimum(cluster, predictRound(cluster, expected));
  if (!layout?.pairs || !planned) return cluster;
  const pairs = { ...layout.pairs, minimum: planned.minimum };
  return { ...cluster, layout: { ...layout, pairs } };
}

/** Returns true if the roster or the noise has outgrown the signed cap, and the limit per pair allows a higher one. */
export function needsHigherCap(cluster: ClusterPolicy, expected: ExpectedRounds): boolean {
  const planned = planMinimum(cluster, predictRound(cluster, expected));
  if (!planned) return false;
  const signedCap = cluster.layout?.pairs?.minimum?.requests ?? 0;
  const isTooLow = signedCap < planned.lowestCap;
  const canRise = signedCap < planned.minimum.requests;
  return isTooLow && canRise;
}

/** Warns if the coordinator's plan has more noise than the signed cap was derived for. */
export function warnAboutLowCap(directory: FleetDirectory, cluster: ClusterPolicy, expected: ExpectedRounds): string[] {
  if (!needsHigherCap(cluster, expected)) return [];
  const name = clusterName(cluster.cluster, directory);
  return [
    `the minimum per pair of cluster ${name} was signed for less noise than the coordinator's plan has, so pairs of ` +
      `few routers rarely or never open; make sure that ${directory.at('parties', 'coordinator', 'coordinator.json')} ` +
      `has that plan, run secagg fleet policy --cluster ${shellQuote(name)} and then secagg fleet publish`,
  ];
}
