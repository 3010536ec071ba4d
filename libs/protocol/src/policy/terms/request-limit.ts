/** The limit on the requests that a router counts for one pair (docs/reference/fleet.md, "The recommended fleet"). */
import {
  chooseRequestsPerPair,
  countListedPairs,
  countPairs,
  MAX_REQUESTS_PER_PAIR,
  REQUESTS_PER_PAIR,
  type SignedPairs,
} from '@secagg/schema/internal/layout/signed-pairs';
import { type Draft } from '../draft';
import { type Term } from '../term';
import { relyOnLimit } from '../wording';

/** Returns true if the limit is the default for one owner, which depends on the number of pairs. */
export const hasOneOwnerLimit = (pairs: SignedPairs): boolean =>
  pairs.max_requests === chooseRequestsPerPair('one', countPairs(pairs), pairs.quota !== undefined);

/** Returns the signed limit, which falls if it is the default for one owner and further pairs need the space. */
export const retainRequestLimit = (before: SignedPairs, pairs: number, quotas: boolean): number =>
  Math.min(before.max_requests, hasOneOwnerLimit(before) ? chooseRequestsPerPair('one', pairs, quotas) : Infinity);

const chooseDefault = ({ owners, layout: { pairs } }: Draft): number =>
  chooseRequestsPerPair(owners, countListedPairs(pairs.models, pairs.tasks), pairs.quotas === true);

export const requestsPerPair: Term<number> = {
  scope: 'layout',
  option: {
    flags: '--requests-per-pair <n>',
    group: 'Inputs',
    help: 'the most requests that a router counts for one model–task pair in a round',
    parse:
      ({ groupedCount, rejectValue }) =>
      (text) =>
        groupedCount(text) <= MAX_REQUESTS_PER_PAIR
          ? groupedCount(text)
          : rejectValue(`at most ${MAX_REQUESTS_PER_PAIR}`),
  },
  default: {
    text: `${REQUESTS_PER_PAIR.several}; with --owners one, the most that quotas allow, up to ${REQUESTS_PER_PAIR.one}`,
    choose: chooseDefault,
  },
  // `--owners` resets the limit. If the operator only repeats the owners, the limit may be a deliberate choice, so it
  // stays. The default for one owner is always reset: the directory records the owners before it saves the policy, so
  // after an interrupted upgrade, it can state `several` while the cluster still has the limit for one owner.
  retain({ cluster }, draft) {
    const { options, facts, layout } = draft;
    const before = cluster.layout?.pairs;
    if (!before || (options.owners && (options.owners !== facts.owners || hasOneOwnerLimit(before))))
      return chooseDefault(draft);
    const { models, tasks, quotas = false } = layout.pairs;
    return retainRequestLimit(before, countListedPairs(models, tasks), quotas);
  },
  write: ({ layout }, value) => (layout.pairs.maxRequests = value),
  requires: null,
  since: null,
  protection: null,
  describe: (pairs) => `a router may count up to ${pairs.max_requests} requests per pair in a round`,
  wording: {
    show: ({ cluster: { layout } }) => ({
      'limit on requests': layout?.pairs ? `${layout.pairs.max_requests} per pair` : 'per router',
    }),
  },
  weaker: [
    relyOnLimit(
      'requests_per_pair',
      ['one router can supply', 'requests per pair'],
      ({ cluster }) => cluster.layout?.pairs?.max_requests ?? null,
    ),
  ],
};
