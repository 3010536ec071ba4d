/** Declares the limits that affected a node's latest contribution. */
import { defineCondition } from '@secagg/conditions';

/** A busy node that samples its requests is healthy. */
export const nodeLimitReached = defineCondition<{ omitted: number; limit: number; recommended: number }>({
  reason: 'node_limit_reached',
  summary:
    "The node's own `maxRequestsPerRound` [excluded requests](rounds.md#busy-gateways) that the fleet would " +
    'have counted.',
  severity: 'note',
  detail: ({ omitted, limit }) =>
    `the latest round left out ${omitted} requests of this node's busiest pairs that the fleet would have counted, ` +
    `because maxRequestsPerRound is ${limit}`,
  remedies: ({ limit, recommended }) =>
    limit < recommended
      ? [{ actor: 'node_owner', text: `to count more, set maxRequestsPerRound to ${recommended} and restart the node` }]
      : [
          { actor: 'operator', text: 'set a longer durationMs if you want to count more' },
          { actor: 'node_owner', text: 'then raise maxRequestsPerRound' },
        ],
});

export const scoresDiscarded = defineCondition<{ discarded: number; limit: number }>({
  reason: 'scores_discarded',
  summary: "The round's [limit on scores](without-owners.md#choose-the-limits) excluded some of yours.",
  severity: 'due',
  detail: ({ discarded, limit }) =>
    `the latest round accepted ${limit} scores from each node, so it left out ${discarded} of this node's scores`,
  remedies: () => [
    { actor: 'operator', text: 'raise the limit on scores' },
    { actor: 'gateway_owner', text: 'or score fewer requests' },
  ],
});

export const requesterLimitInSampledRounds = defineCondition({
  reason: 'requester_limit_in_sampled_rounds',
  summary:
    '`requestsPerRequester` [weakens the guarantee of sampled ' +
    'rounds](../design/privacy-analysis.md#effects-that-the-analysis-does-not-cover) for requesters above the ' +
    'limit.',
  severity: 'due',
  detail: () =>
    'requestsPerRequester is set, so the amplified epsilon of sampled rounds does not cover a requester who ' +
    'sends more requests than that; the epsilon for requests that are known to be drawn still applies',
  remedies: () => [
    { actor: 'node_owner', text: 'remove requestsPerRequester, or state the larger epsilon to your users' },
  ],
});
