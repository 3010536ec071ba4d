/** Checks and describes a cluster's limit on scores (docs/reference/fleet.md, "The limit on scores"). */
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

export interface ScoreOptions {
  readonly maxScoresPerPair?: number | 'off';
  /** The recommended limit for the fleet's owners, if they need one. */
  readonly defaultMaxScores?: number | undefined;
  /** Applies that limit even if the cluster has so far allowed more scores. */
  readonly addsScoreLimit?: true;
}

const getSignedScoreLimit = (cluster: ClusterPolicy | undefined): number | undefined =>
  cluster?.layout?.pairs?.max_scores;

/** Names what a layout lacks for this limit on scores, or returns undefined if it can have the limit. */
function findMissingTerm(layout: SignedLayout, limit: number): string | undefined {
  if (!countsScoredRequests(layout)) return '--input requests and the measure quality';
  if (!exceedsLimit(layout, limit)) return `a --requests-per-pair above ${limit}`;
  return layout.pairs?.quota === undefined ? '--quotas on' : undefined;
}

/** Returns true if the layout would let a router count more scores per pair than this. */
const exceedsLimit = (layout: SignedLayout | undefined, limit: number): boolean =>
  layout?.pairs !== undefined && countsScoredRequests(layout) && layout.pairs.max_requests > limit;

/**
 * Returns the limit on scores that a cluster must sign. The default applies as soon as a router could count more scores
 * than it allows. A cluster that already allowed that retains its choice.
 * @param after the new layout, apart from its limit on scores
 * @throws UsageError if the layout cannot have that limit
 */
export function chooseScoreLimit(
  before: SignedLayout | undefined,
  after: SignedLayout,
  { maxScoresPerPair, defaultMaxScores: recommended, addsScoreLimit }: ScoreOptions,
): number | undefined {
  const needsDefault =
    recommended && exceedsLimit(after, recommended) && (addsScoreLimit ?? !exceedsLimit(before, recommended));
  const limit = maxScoresPerPair ?? before?.pairs?.max_scores ?? (needsDefault ? recommended : 'off');
  if (limit === 'off') return undefined;
  const missing = findMissingTerm(after, limit);
  if (!missing) return limit;
  throw new UsageError(
    `the limit of ${limit} scores per pair requires ${missing}; to give up that limit, also pass --max-scores-per-pair off`,
  );
}

/** Returns true if the recommended limit would restrict the scores that a router can count under this layout. */
export const needsScoreLimit = (layout: SignedLayout | undefined): boolean => exceedsLimit(layout, SCORES_PER_PAIR);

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
