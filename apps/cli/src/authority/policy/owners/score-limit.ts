/** Checks and describes a cluster's limit on scores (docs/reference/fleet.md, "The limit on scores"). */
import { shellQuote } from '@secagg/host';
import { planPairVariance } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import {
  buildSignedFields,
  countScoresToPublish,
  countsScoredRequests,
  SCORES_PER_PAIR,
  type SignedLayout,
} from '@secagg/schema/internal';
import { UsageError } from '../../../base/output';
import { hasPairs } from './pair-cluster';

type Option = number | 'off' | undefined;

export const getSignedScoreLimit = (cluster: ClusterPolicy | undefined): number | undefined =>
  cluster?.layout?.pairs?.max_scores;

/** Names what a layout lacks for any limit on scores, or returns undefined if it can have one. */
function findMissingTerm(layout: SignedLayout | undefined): string | undefined {
  if (!layout || !countsScoredRequests(layout)) return '--input requests and the measure quality';
  return layout.pairs?.quota === undefined ? '--quotas on' : undefined;
}

/** @throws UsageError if the operator has requested a limit that the new layout cannot have */
export function checkScoreLimit(layout: SignedLayout, option: Option): void {
  const missing = typeof option === 'number' && findMissingTerm(layout);
  if (missing) throw new UsageError(`--max-scores-per-pair requires ${missing}`);
}

/** Returns undefined if the layout has a limit, or cannot have the recommended one. */
export function recommendScoreLimit(clusterId: string, layout: SignedLayout): string | undefined {
  const { max_requests: requests = 0, max_scores: limit } = layout.pairs ?? {};
  if (limit || findMissingTerm(layout) || requests <= SCORES_PER_PAIR) return undefined;
  return (
    "this fleet has no limit on scores, so one member that scores every request can decide a model's quality; add one " +
    `with secagg fleet policy --cluster ${shellQuote(clusterId)} --max-scores-per-pair ${SCORES_PER_PAIR}`
  );
}

/** Explains why the policy has no limit, although the operator has requested one or has not removed the signed one. */
export function warnAboutOmittedScoreLimit(
  before: ClusterPolicy | undefined,
  after: ClusterPolicy,
  option: Option,
): string[] {
  const expected = option ?? getSignedScoreLimit(before) ?? 'off';
  if (expected === 'off' || getSignedScoreLimit(after)) return [];
  const missing = findMissingTerm(after.layout) ?? `a --requests-per-pair above ${expected}`;
  return [`this policy omits the limit of ${expected} scores per pair, because that limit requires ${missing}`];
}

/** Warns if a round withholds quality although every router reaches the limit. */
export function warnAboutLowScoreLimit(cluster: ClusterPolicy, routers: number): string[] {
  const limit = getSignedScoreLimit(cluster);
  if (!limit || !hasPairs(cluster)) return [];
  const fields = buildSignedFields(cluster.layout);
  const { numerator, denominator } = planPairVariance(cluster, fields);
  const size = Math.max(routers, cluster.min_participants_per_group);
  const needed = countScoresToPublish(fields, (size * numerator) / denominator) ?? 0;
  if (size * limit >= needed) return [];
  return [
    `a round needs about ${needed} scores to publish a pair's quality, but ${size} routers can count only ` +
      `${size * limit}; raise --max-scores-per-pair, or read quality only from pooled rounds`,
  ];
}

/** States the effects of a changed limit in an existing cluster. */
export function warnAboutScoreLimitSwitch(before: ClusterPolicy, after: ClusterPolicy): string[] {
  if (getSignedScoreLimit(before) === getSignedScoreLimit(after)) return [];
  return [
    "the limit on scores changes each member's weight in quality, so that value can move although no model has " +
      "changed. A parent adds this cluster's rounds only to those of cohorts with the same limit",
  ];
}
