/** The conditions that a node finds by comparing its contribution with a published sum. */
import { defineCondition, type Remedy } from '@secagg/conditions/condition';
import { describePastMinimum } from '@secagg/schema/internal/layout/displayed-values';
import { type PairMinimum } from '@secagg/schema/internal/layout/signed-pairs';
import { formatList } from '../../conditions/format-list';

interface Differences {
  readonly round: number;
  /** For each measure, how it differs and what the gateway should report. */
  readonly findings: readonly { readonly text: string; readonly fix: string }[];
}

export const differsFromFleet = defineCondition<Differences>({
  reason: 'differs_from_fleet',
  title: "Your values are far from the fleet's",
  summary:
    "In this node's latest published round, a pair's mean latency or cost exceeded 30 times that of the other " +
    'routers (4 times if it reached the bound), or its success rate was below 10% and theirs above 60%. The check ' +
    'needs signed pairs and 100 requests on each side. It misses values that are too small, and routers with the ' +
    'same mistake can hide each other.',
  severity: 'due',
  detail: ({ round, findings }) => `in round ${round}, ${findings.map(({ text }) => text).join('; ')}`,
  remedies: ({ findings }) => [
    {
      actor: 'gateway_owner',
      text:
        `check that the gateway reports ${findings.map(({ fix }) => fix).join(', and ')}; ` +
        'this warning clears after a round without the difference',
    },
  ],
});

interface Encrypted {
  readonly round: number;
  /** The closed models, and the closed pairs of other models, with the busiest first. */
  readonly names: readonly string[];
  readonly lost: number;
  readonly total: number;
  /** The part of `lost` that the node carries to a later round. */
  readonly carried: number;
  readonly isFleetCarrying: boolean;
  readonly minimum: PairMinimum | undefined;
  /** Whether the page lists own values, which it does unless the gateway sends precomputed signals. */
  readonly hasOwnTable: boolean;
}

const FIND_OWN_VALUES: Remedy = {
  actor: 'node_owner',
  text: `find your values for these requests in the dashboard's table "Your own values"`,
};

const WAIT_FOR_ATTEMPT: Remedy = {
  actor: 'node_owner',
  text: 'wait for the round that adds up the carried totals, which is at most four weeks away',
};

/** A longer period adds nothing to a span. */
const adviseOnPolicy = (isFleetCarrying: boolean): Remedy => ({
  actor: 'authority',
  text: `sign ${isFleetCarrying ? '' : 'a longer period or '}fewer tasks, if enough other routers use these models`,
});

export const requestsEncrypted = defineCondition<Encrypted>({
  reason: 'requests_encrypted',
  title: 'Some requests stayed encrypted',
  summary: "In this node's latest published round, some of its pairs [stayed encrypted](fleet.md#a-minimum-per-pair).",
  severity: 'note',
  detail: ({ round, names, lost, total, carried, minimum }) =>
    `round ${round} did not decrypt ${formatList(names)}, so its result omits ${lost.toLocaleString('en-US')} ` +
    `of this node's ${total.toLocaleString('en-US')} requests of that period` +
    (carried > 0
      ? `, and the node carries ${carried === lost ? 'them' : carried.toLocaleString('en-US')} to a later round`
      : '') +
    (minimum ? `; in that round, ${describePastMinimum(minimum)}` : ''),
  remedies: ({ hasOwnTable, lost, carried, isFleetCarrying }) => [
    ...(carried > 0 ? [WAIT_FOR_ATTEMPT] : []),
    ...(hasOwnTable ? [FIND_OWN_VALUES] : []),
    ...(carried < lost ? [adviseOnPolicy(isFleetCarrying)] : []),
  ],
});

/** The node's limits for each model–task pair. */
export interface ScoreLimits {
  /** The most requests that a round counts. */
  readonly requests: number;
  /** The most requests whose scores a round can read, if the policy has quotas. */
  readonly quota: number | undefined;
  readonly scoresPerPair: number | undefined;
}

interface SparseScores extends ScoreLimits {
  /** Whether quality stays encrypted unless more than one router supplies it. */
  readonly hasMinimum?: boolean;
  readonly round: number;
  /** The pairs without a published quality, and the scores that this node contributed to each. */
  readonly pairs: readonly { readonly key: string; readonly scores: number }[];
  /** The scores per pair that a round needs from all routers together. */
  readonly needed: number;
  /** The signed limit on one router's scores per pair. */
  readonly maxScores?: number | undefined;
  /** `waiting` if the node carries the scores to a later round, and `tried` if this round has carried earlier ones. */
  readonly carrying?: 'waiting' | 'tried' | undefined;
}

const READ_WEEK: Remedy = {
  actor: 'node_owner',
  text: `read the dashboard's view "Last week", which combines rounds and needs fewer scores in each`,
};
const ASK_MEMBERS: Remedy = { actor: 'operator', text: 'ask more members to score these models' };
const SCORE_MORE: Remedy = { actor: 'gateway_owner', text: "score more of these pairs' requests" };

function adviseOnScores(scores: SparseScores): Remedy[] {
  if (scores.carrying === 'waiting')
    return [WAIT_FOR_ATTEMPT, { ...ASK_MEMBERS, text: `for a quality in every round, ${ASK_MEMBERS.text}` }];
  const { needed, requests, quota = requests, scoresPerPair = 0, maxScores = requests } = scores;
  // No number of this node's own scores would decrypt the quality, and pooling cannot do so either.
  if (scores.hasMinimum)
    return scores.pairs.every((pair) => pair.scores >= maxScores) ? [ASK_MEMBERS] : [ASK_MEMBERS, SCORE_MORE];
  // A node contributes at most one score for each counted request.
  if (needed > requests) return [READ_WEEK, ASK_MEMBERS];
  if (needed > maxScores) {
    const text = `if the members already score them, raise --max-scores-per-pair from ${maxScores} with secagg fleet policy`;
    return [READ_WEEK, ASK_MEMBERS, { actor: 'operator', text }];
  }
  const formatShare = (sample: number): string => `${Math.ceil((1000 * needed) / sample) / 10}%`;
  const sample = scoresPerPair >= needed ? quota : requests;
  const scoreMore: Remedy = {
    actor: 'gateway_owner',
    text:
      `to supply enough scores alone, score ${formatShare(sample)} of each pair's requests, and at least ${needed} ` +
      'per round; other members may then be able to compute your average quality',
  };
  if (sample === quota) return [READ_WEEK, scoreMore];
  const text = `to lower that share to ${formatShare(quota)}, set scoresPerPair to ${needed}, which can reveal your volume`;
  return [READ_WEEK, scoreMore, { actor: 'node_owner', text }];
}

export const scoresTooFew = defineCondition<SparseScores>({
  reason: 'scores_too_few',
  title: 'There are too few scores',
  summary:
    "This node's latest published round withheld the quality of a pair at its limit, whose sample had " +
    '[too few scores](../guide/will-this-work.md#how-many-scores-a-value-needs).',
  severity: 'note',
  detail: ({ round, pairs, needed, maxScores, hasMinimum, carrying }) => {
    const most = Math.max(...pairs.map(({ scores }) => scores));
    const cause =
      most === maxScores ? 'the policy limits this node to' : "this node's random sample of requests supplied at most";
    const outlook = {
      waiting: '; the node carries its scores to a later round',
      tried: ', including the carried scores',
    };
    return (
      `round ${round} withheld the quality of ${formatList(pairs.map(({ key }) => key))}, because it needs about ` +
      `${needed} scores per pair from ${hasMinimum ? 'at least two routers' : 'the whole fleet'}, and ${cause} ${most}` +
      (carrying ? outlook[carrying] : '')
    );
  },
  remedies: adviseOnScores,
});

/** A model or a model–task pair, and the values of which the node supplied a large share. */
export interface DominatedMeasures {
  readonly name: string;
  readonly nouns: readonly string[];
}

const joinNouns = (nouns: readonly string[]): string =>
  nouns.length > 1 ? `${nouns.slice(0, -1).join(', ')} and ${nouns.at(-1)}` : nouns[0];

/** Every report must contain these values, so a gateway can withhold them only with the whole request. */
const REQUIRED_NOUNS = ['latencies', 'outcomes'];

function adviseOnDominance(found: readonly DominatedMeasures[]): Remedy[] {
  const required = found.filter(({ nouns }) => nouns.some((noun) => REQUIRED_NOUNS.includes(noun)));
  const optional = new Set(found.flatMap(({ nouns }) => nouns).filter((noun) => !REQUIRED_NOUNS.includes(noun)));
  const remedies: Remedy[] = [];
  if (optional.size > 0) {
    const text = `if the ${joinNouns([...optional])} are confidential, omit them from your reports, or ask more members to report them`;
    remedies.push({ actor: 'gateway_owner', text });
  }
  if (required.length > 0) {
    const names = formatList(required.map(({ name }) => name));
    const text = `if your success rate or latency is confidential, report no requests of ${names} until other members send more`;
    remedies.push({ actor: 'gateway_owner', text });
  }
  return remedies;
}

export const dominatesMeasure = defineCondition<readonly DominatedMeasures[]>({
  reason: 'dominates_measure',
  title: 'Others may read your averages',
  summary:
    'The node supplied about 40% or more of a published measure, so [other members may read its averages]' +
    '(../guide/privacy.md#what-a-sum-reveals-about-your-router). A minimum of routers per pair does not prevent this.',
  severity: 'note',
  detail: (found) => {
    const subjects = found.map(({ name, nouns }) => `${joinNouns(nouns)} of ${name}`);
    return (
      "other members may be able to compute this router's own averages, because it supplied about 40% or more of " +
      `the published ${formatList(subjects, '; ')}`
    );
  },
  remedies: adviseOnDominance,
});
