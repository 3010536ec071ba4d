/** Declares the limits that affect a node's contributions. */
import { defineCondition, type Remedy } from '@secagg/conditions/condition';

/** Without quotas, the node's limit applies to all pairs together. With quotas, each pair has an equal part of it. */
type NodeLimit = { readonly limit: number; readonly recommended: number } | { readonly perPair: number };

function adviseOnNodeLimit(facts: NodeLimit): Remedy[] {
  if ('perPair' in facts)
    return [
      {
        actor: 'node_owner',
        text: 'to count more, remove maxRequestsPerRound and maxObservations, and restart the node',
      },
    ];
  const { limit, recommended } = facts;
  return limit < recommended
    ? [{ actor: 'node_owner', text: `to count more, set maxRequestsPerRound to ${recommended} and restart the node` }]
    : [
        { actor: 'operator', text: 'set a longer durationMs if you want to count more' },
        { actor: 'node_owner', text: 'then raise maxRequestsPerRound' },
      ];
}

/** A busy node that samples its requests is healthy. */
export const nodeLimitReached = defineCondition<NodeLimit & { omitted: number }>({
  reason: 'node_limit_reached',
  title: "This node's limits excluded requests",
  summary: "The node's own limits [excluded requests](rounds.md#busy-gateways) that the fleet would have counted.",
  severity: 'note',
  detail: (facts) =>
    `the latest round left out ${facts.omitted} requests of this node's busiest pairs that the fleet would have ` +
    'counted, because ' +
    ('perPair' in facts
      ? `its settings allow only ${facts.perPair} for each pair`
      : `maxRequestsPerRound is ${facts.limit}`),
  remedies: adviseOnNodeLimit,
});

export const storeFull = defineCondition<{ cluster: string }>({
  reason: 'store_full',
  title: 'The store is full',
  summary: 'The pairs share a full store, because the fleet has no [quotas](rounds.md#quotas). This raises epsilon.',
  severity: 'note',
  detail: () =>
    "this node's store is full (maxObservations), so one request can displace a request of another pair; this raises " +
    "epsilon, and leaves fewer of a busy pair's scores",
  remedies: ({ cluster }) => [
    {
      actor: 'authority',
      text: 'give each pair a quota',
      command: ['fleet', 'policy', '--cluster', cluster, '--quotas', 'on'],
    },
    { actor: 'authority', text: 'publish that policy', command: ['fleet', 'publish'] },
  ],
});

interface LimitedQuota extends Record<'places' | 'minPlaces' | 'requests' | 'presenceCap', number> {
  /** The settings that cause the problem. */
  readonly names: readonly string[];
}

export const quotaLimited = defineCondition<LimitedQuota>({
  reason: 'quota_limited',
  title: "This node's limits reduce its quotas",
  summary: "The node's own limits leave each pair too small a part of its [quota](rounds.md#quotas).",
  severity: 'note',
  detail: ({ names, places, minPlaces, requests, presenceCap }) => {
    const effects = [
      ...(places < minPlaces
        ? [`stores only ${places} requests of each pair, and with fewer than ${minPlaces}, retries can raise epsilon`]
        : []),
      ...(requests < presenceCap
        ? [`counts only ${requests} requests of each pair, but needs ${presenceCap} to count fully towards the minimum`]
        : []),
    ];
    return `because of ${names.join(' and ')}, this node ${effects.join('; it also ')}`;
  },
  remedies: ({ names }) => [{ actor: 'node_owner', text: `remove ${names.join(' and ')}, and restart the node` }],
});

export const carriesNothing = defineCondition({
  reason: 'carries_nothing',
  title: 'This node cannot carry totals',
  summary:
    'The fleet [carries totals](rounds.md#carried-totals), but `requestsPerRequester` prevents that on this node.',
  severity: 'note',
  detail: () =>
    'because of requestsPerRequester, this node does not carry what a round leaves encrypted, so those requests and ' +
    'scores reach no result; if over a quarter of the nodes do the same, the whole fleet carries nothing',
  remedies: () => [
    { actor: 'node_owner', text: 'if you do not need that limit, remove requestsPerRequester, and restart the node' },
  ],
});

export const quotaDepleted = defineCondition<{ pairs: number }>({
  reason: 'quota_depleted',
  title: "A pair's quota is used up",
  summary: "Withdrawn or expired requests have used up a busy pair's spare [places](rounds.md#quotas).",
  severity: 'note',
  detail: ({ pairs }) =>
    `in the latest round, over a fifth of the stored requests of ${pairs} busy ${pairs === 1 ? 'pair' : 'pairs'} had ` +
    'been withdrawn, renamed or had expired, so a call with several reports may have had a higher epsilon',
  remedies: () => [
    {
      actor: 'gateway_owner',
      text: "if this recurs, report each call from one source, and include its ranking id in the call's first report",
    },
  ],
});

export const scoresLimited = defineCondition<{ omitted: number; limit: number }>({
  reason: 'scores_limited',
  title: 'Some scores were excluded',
  summary: "The policy's [limit on scores per pair](fleet.md#the-limit-on-scores) excluded some of yours.",
  severity: 'note',
  detail: ({ omitted, limit }) =>
    `the latest round counted a random ${limit} scores of each pair, so that no member decides the fleet's quality, ` +
    `and ${omitted.toLocaleString('en-US')} of this node's counted requests were sent without their score`,
  remedies: () => [
    { actor: 'gateway_owner', text: 'score fewer requests, if you score them only for the fleet' },
    { actor: 'authority', text: 'raise --max-scores-per-pair, if every member scores most of its requests' },
  ],
});
