/** The limit on the scores that a router counts for one pair (docs/reference/fleet.md, "The limit on scores"). */
import { type ClusterPolicy } from '@secagg/schema';
import { MAX_SCORES_PER_PAIR } from '@secagg/schema/internal/layout/fields';
import { SCORES_PER_PAIR } from '@secagg/schema/internal/layout/select-scores';
import { buildSignedFields, countsScoredRequests } from '@secagg/schema/internal/layout/signed-layout';
import { countNeededScores, type ExpectedRound, planPairVariance } from '../../core/round/pair-minimum';
import { type Draft, type SignedCluster } from '../draft';
import { type Consent, type Member, type Term } from '../term';
import { relyOnLimit } from '../wording';
import { listMeasures } from './measures';
import { hasQuotas } from './quotas';

const getLimit = ({ layout }: ClusterPolicy): number | undefined => layout?.pairs?.max_scores;

/** Returns true if the recommended limit would restrict the scores that a router can count in this cluster. */
const needsLimit = ({ layout }: ClusterPolicy): boolean =>
  layout?.pairs !== undefined && countsScoredRequests(layout) && layout.pairs.max_requests > SCORES_PER_PAIR;

const chooseDefault = ({ owners, layout }: Draft): number | 'off' =>
  owners === 'several' && countsScoredRequests(layout) && layout.pairs.maxRequests > SCORES_PER_PAIR
    ? SCORES_PER_PAIR
    : 'off';

export const maxScoresPerPair: Term<number | 'off'> = {
  scope: 'layout',
  option: {
    flags: '--max-scores-per-pair <n|off>',
    group: 'Inputs',
    help:
      'with quotas, the most scores that a router counts for one model–task pair in a round, so that no member ' +
      'decides its quality',
    parse:
      ({ groupedCount, rejectValue }) =>
      (text) => {
        if (text.trim().toLowerCase() === 'off') return 'off';
        const limit = /^\s*[1-9]/.test(text) ? groupedCount(text) : Infinity;
        if (limit <= MAX_SCORES_PER_PAIR) return limit;
        return rejectValue(`a whole number from 1 to ${MAX_SCORES_PER_PAIR}, or off`);
      },
  },
  default: { text: `${SCORES_PER_PAIR}, and off with --owners one or --input signals`, choose: chooseDefault },
  // The default applies as soon as a router could count more scores. A cluster that already allowed that retains its choice.
  retain: ({ cluster }, draft) =>
    getLimit(cluster) ?? (cluster.layout?.pairs && !needsLimit(cluster) ? chooseDefault(draft) : 'off'),
  write: ({ layout }, value) => (layout.pairs.maxScores = value === 'off' ? undefined : value),
  requires({ layout }) {
    const { maxScores: limit, maxRequests, quotas } = layout.pairs;
    if (limit === undefined) return undefined;
    const missing =
      (!countsScoredRequests(layout) && '--input requests and the measure quality') ||
      (maxRequests <= limit && `a --requests-per-pair above ${limit}`) ||
      (!quotas && '--quotas on');
    return (
      missing &&
      `the limit of ${limit} scores per pair requires ${missing}; to give up that limit, also pass --max-scores-per-pair off`
    );
  },
  since: null,
  protection: {
    name: 'a limit on scores',
    declinedBy: '--max-scores-per-pair off',
    isMissing: ({ cluster }, owners) =>
      owners === 'several' && !getLimit(cluster) && (!cluster.layout?.pairs || needsLimit(cluster)),
  },
  describe: ({ max_scores: limit }) => limit !== undefined && `a router may count up to ${limit} scores per pair`,
  wording: {
    show: ({ cluster }) => ({ 'limit on scores': getLimit(cluster) ? `${getLimit(cluster)} per pair` : 'none' }),
    warn: warnAboutLowLimit,
    warnAboutChange: (before, after) => [
      getLimit(before) !== getLimit(after) &&
        [before, after].every((cluster) => listMeasures(cluster).includes('quality')) &&
        "the limit on scores changes each member's weight in quality, so that value can move although no model has changed",
    ],
    consent: describeExtraScores,
  },
  weaker: [
    relyOnLimit('scores_per_pair', ['one router can supply', 'scores per pair'], ({ cluster }) =>
      listMeasures(cluster).includes('quality')
        ? (getLimit(cluster) ?? cluster.layout?.pairs?.max_requests ?? null)
        : 0,
    ),
  ],
};

/** Warns if a round withholds quality although every router reaches the limit. */
function warnAboutLowLimit({ cluster }: SignedCluster, { routers }: ExpectedRound): string[] {
  const { layout } = cluster;
  const limit = getLimit(cluster);
  if (!limit || !layout?.pairs) return [];
  const fields = buildSignedFields(layout);
  const variance = planPairVariance({ ...cluster, layout: { ...layout, pairs: layout.pairs } }, fields);
  const size = Math.max(routers, cluster.min_participants_per_group);
  const needed = countNeededScores({ fields, pair_minimum: layout.pairs.minimum }, variance, size) ?? 0;
  if (size * limit >= needed) return [];
  return [
    `a round needs about ${needed} scores to publish a pair's quality, but ${size} routers can count only ` +
      `${size * limit}; raise --max-scores-per-pair, or read quality only from pooled rounds`,
  ];
}

/** States the effects of the node's setting `scoresPerPair`. */
function describeExtraScores({ cluster }: SignedCluster, { scoresPerPair: target }: Member): Consent | false {
  if (!target || !cluster.layout?.pairs || !cluster.layout.measures.includes('quality')) return false;
  const limit = getLimit(cluster);
  const counted = `Your node also counts scores from requests beyond the limits, until a pair has ${Math.min(target, limit ?? Infinity)} (scoresPerPair).`;
  if (limit !== undefined)
    return {
      full: [`${counted} Its number of scores can therefore reveal its volume above the limit.`],
      summary: ["A router's number of scores can reveal its volume above the limit."],
    };
  const higherEpsilon = hasQuotas(cluster) ? '' : ' A request at a limit also has a slightly higher epsilon.';
  return {
    full: [
      `${counted} A large router can therefore dominate quality, and its number of scores reveals its volume above the limit.${higherEpsilon}`,
    ],
    summary: ['Scores beyond the limit let a large router dominate quality, and reveal its volume.'],
  };
}
