/** Derives and describes a cluster's minimum of routers per pair (docs/reference/fleet.md, "A minimum per pair"). */
import { isClusterMember, type PolicyTerms } from '@secagg/protocol';
import { planPairMinimum, recommendRoutersPerPair } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { pluralise } from '../../../output';
import { type FleetDirectory } from '../../directory/fleet-directory';
import { getPlannedUnits, type PlannedPrivacy, readLocalPlan } from '../../directory/local-plan';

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
    return planMinimum(cluster, expected) && expected;
  } catch {
    return undefined;
  }
}

/** Returns undefined if the cluster has no minimum. */
export function planMinimum(
  cluster: ClusterPolicy,
  { routers, privacy }: ExpectedRounds,
): ReturnType<typeof planPairMinimum> | undefined {
  const { layout } = cluster;
  if (!layout?.pairs?.minimum) return undefined;
  return planPairMinimum({ ...cluster, layout: { ...layout, pairs: layout.pairs } }, layout.pairs.minimum.routers, {
    routers: routers.filter((id) => isClusterMember(cluster, id)).length,
    costUnits: getPlannedUnits(privacy),
  });
}

/** Adapts the requests with which a router counts in full to the noise that the cluster's other terms imply. */
export function derivePairMinimum(cluster: ClusterPolicy, expected: ExpectedRounds): ClusterPolicy {
  const [{ layout }, planned] = [cluster, planMinimum(cluster, expected)];
  if (!layout?.pairs || !planned) return cluster;
  return { ...cluster, layout: { ...layout, pairs: { ...layout.pairs, minimum: planned.minimum } } };
}

/** Returns true if the roster has outgrown the signed cap, and the limit per pair allows a higher one. */
export function needsHigherCap(cluster: ClusterPolicy, expected: ExpectedRounds): boolean {
  const planned = planMinimum(cluster, expected);
  const signed = cluster.layout?.pairs?.minimum?.requests ?? 0;
  return planned !== undefined && signed < Math.min(planned.lowestCap, planned.minimum.requests);
}

/** Warns if exactly as many routers as the minimum names can no longer open a pair. */
export function warnAboutClosedPairs(cluster: ClusterPolicy, expected: ExpectedRounds): string[] {
  const problem = planMinimum(cluster, expected)?.problem;
  return problem ? [`${problem}; change those terms, or lower --min-routers-per-pair with secagg fleet policy`] : [];
}

/** Warns if the committee tolerates more corrupt members than the minimum tolerates lying routers. */
export function warnAboutLiars({ threshold }: PolicyTerms['committee'], { layout }: ClusterPolicy): string[] {
  const routers = layout?.pairs?.minimum?.routers;
  const recommended = recommendRoutersPerPair({ owners: 'several', nodes: Infinity, threshold }) ?? 0;
  if (routers === undefined || routers >= recommended) return [];
  return [
    `${pluralise(routers - 1, 'dishonest router')} can open the pair of a single router; this committee ` +
      `needs --min-routers-per-pair ${recommended}`,
  ];
}

/** States the traffic that a pair needs, and the reasons why the minimum may not work as intended. */
export function reviewPairMinimum(
  committee: PolicyTerms['committee'],
  cluster: ClusterPolicy,
  expected: ExpectedRounds,
): { readonly traffic?: string; readonly warnings: string[] } {
  const planned = planMinimum(cluster, expected);
  if (!planned) return { warnings: [] };
  const { minimum, neededRequests } = planned;
  const warnings = [...warnAboutClosedPairs(cluster, expected), ...warnAboutLiars(committee, cluster)];
  if (expected.privacy?.allocation)
    warnings.push('rounds that cost less than the limit have more noise, so their pairs need more routers');
  const traffic =
    `a pair is decrypted if it has more than about ${neededRequests} requests in a round, of which each router ` +
    `supplies at most ${minimum.requests}; the requests of a closed pair are lost`;
  return { traffic, warnings };
}
