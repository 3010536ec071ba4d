/**
 * Derives and describes a cluster's minimum of routers per pair (docs/reference/fleet.md, "A minimum per pair").
 *
 * With a minimum of k routers, each router reports its number of requests for a model–task pair up to a cap T, which
 * the policy signs as `minimum.requests`. The committee decrypts ("opens") the pair only if the noisy sum of these
 * numbers exceeds (k - 1) * T plus a margin for the noise. Fewer than k routers cannot reach that threshold. Exactly k
 * routers reach it only if T is large compared with the noise, so T must be derived again whenever the noise changes.
 */
import { shellQuote } from '@secagg/host';
import { isClusterMember, planPairMinimum, type PolicyTerms, recommendRoutersPerPair } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { MAX_REQUESTS_PER_PAIR } from '@secagg/schema/internal';
import { pluralise } from '../../base/output';
import { type FleetDirectory } from '../../fleet-directory/fleet-directory';
import { clusterName } from '../../fleet-directory/fleet-lookup';
import { getPlannedUnits, type PlannedPrivacy, readLocalPlan } from '../../fleet-directory/local-plan';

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
    const planned = planMinimum(cluster, expected);
    return planned ? expected : undefined;
  } catch {
    return undefined;
  }
}

/** Computes the recommended and the lowest workable cap. Returns undefined if the cluster has no minimum. */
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

/** Returns the cluster with the cap that suits its expected noise. A cluster without a minimum is unchanged. */
export function derivePairMinimum(cluster: ClusterPolicy, expected: ExpectedRounds): ClusterPolicy {
  const { layout } = cluster;
  const planned = planMinimum(cluster, expected);
  if (!layout?.pairs || !planned) return cluster;
  const pairs = { ...layout.pairs, minimum: planned.minimum };
  return { ...cluster, layout: { ...layout, pairs } };
}

/** Returns true if the roster or the noise has outgrown the signed cap, and the limit per pair allows a higher one. */
export function needsHigherCap(cluster: ClusterPolicy, expected: ExpectedRounds): boolean {
  const planned = planMinimum(cluster, expected);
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

/** Explains why exactly as many routers as the minimum names cannot open a pair, and names the remedies. */
export function explainClosedPairs(cluster: ClusterPolicy, expected: ExpectedRounds): string | undefined {
  const planned = planMinimum(cluster, expected);
  if (!planned?.problem) return undefined;
  const { problem, lowestCap, minimum } = planned;
  if (minimum.requests >= lowestCap) return `${problem}; add routers, or lower --min-routers-per-pair`;
  // The cap cannot exceed the limit per pair, so the remedies are a higher limit or less noise.
  const higherLimit = lowestCap <= MAX_REQUESTS_PER_PAIR ? `pass --requests-per-pair ${lowestCap} or more, ` : '';
  return `${problem}; ${higherLimit}raise epsilon, or disable the minimum with --min-routers-per-pair 1`;
}

export function warnAboutClosedPairs(cluster: ClusterPolicy, expected: ExpectedRounds): string[] {
  const explanation = explainClosedPairs(cluster, expected);
  return explanation ? [`${explanation} (see secagg fleet policy --help)`] : [];
}

const recommendRouters = ({ threshold }: PolicyTerms['committee']): number =>
  recommendRoutersPerPair({ owners: 'several', nodes: Infinity, threshold }) ?? 0;

/** Raises a minimum that tolerated the earlier committee's corrupt members, so that it tolerates those of the next one. */
export function followThreshold(
  cluster: ClusterPolicy,
  before: PolicyTerms['committee'],
  after: PolicyTerms['committee'],
): ClusterPolicy {
  const { layout } = cluster;
  const minimum = layout?.pairs?.minimum;
  if (!layout?.pairs || !minimum || minimum.routers < recommendRouters(before)) return cluster;
  const routers = Math.max(minimum.routers, recommendRouters(after));
  return { ...cluster, layout: { ...layout, pairs: { ...layout.pairs, minimum: { ...minimum, routers } } } };
}

/** Warns if the committee tolerates more corrupt members than the minimum tolerates lying routers. */
export function warnAboutLiars(committee: PolicyTerms['committee'], { layout }: ClusterPolicy): string[] {
  const routers = layout?.pairs?.minimum?.routers;
  const recommended = recommendRouters(committee);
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
    `supplies at most ${minimum.requests}; a pair with fewer stays encrypted, and its requests are lost`;
  return { traffic, warnings };
}
