/** Describes a cluster's signed pairs, and how a new policy changes its terms. */
import { rhoToEpsilon } from '@secagg/dp-noise';
import { DEFAULT_DELTA, unitsToRho } from '@secagg/dp-noise/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { describePairMinimum, formatDuration, type SignedPairs } from '@secagg/schema/internal';
import { describeLayout } from '../signed-terms/describe';

export const describePairs = ({
  models,
  tasks,
  max_requests: limit,
  proofs,
  minimum,
  quota,
  max_scores: scores,
}: SignedPairs): string =>
  `models ${models.join(', ')}; tasks ${tasks.join(', ')}; a router may count up to ${limit} requests per pair in a round, ` +
  (scores ? `including up to ${scores} scores, ` : '') +
  (proofs ? 'and proves that its contribution is valid' : 'but no proof enforces this limit') +
  (minimum ? `; ${describePairMinimum(minimum)}` : '') +
  (quota ? `; each node retains a quota of up to ${quota} requests per pair` : '');

export const formatRoundEpsilon = (units: number): string =>
  String(Number(rhoToEpsilon(unitsToRho(units), DEFAULT_DELTA).toPrecision(3)));

function listTerms(cluster: ClusterPolicy): Record<string, string> {
  const { layout, periods, verified_inputs: limits, max_round_rho_units: units } = cluster;
  const pairs = layout?.pairs;
  const otherProofs = limits ? 'of the limits per router' : 'off';
  return {
    measures: describeLayout(cluster) ?? 'unsigned',
    models: pairs?.models.join(', ') ?? 'unsigned',
    tasks: pairs?.tasks.join(', ') ?? 'unsigned',
    'limit on requests': pairs ? `${pairs.max_requests} per pair` : 'per router',
    'limit on scores': pairs?.max_scores ? `${pairs.max_scores} per pair` : 'none',
    'routers per pair': pairs?.minimum
      ? `${pairs.minimum.routers} with ${pairs.minimum.requests} requests each`
      : 'no minimum',
    quota: pairs?.quota ? `${pairs.quota} requests per pair` : 'none',
    proofs: pairs?.proofs ? 'on' : otherProofs,
    latency: pairs && layout.input === 'requests' ? 'successful requests' : 'all requests',
    'maximum epsilon': formatRoundEpsilon(units),
    periods: periods ? formatDuration(periods.min_ms) : 'none',
  };
}

export function listChanges(before: ClusterPolicy, after: ClusterPolicy): string[] {
  const earlier = listTerms(before);
  return Object.entries(listTerms(after))
    .filter(([name, value]) => earlier[name] !== value)
    .map(([name, value]) => `${name}: ${value} (was: ${earlier[name]})`);
}
