/** Quotas give each model–task pair its own part of a node's store (docs/reference/fleet.md, "Quotas"). */
import { rhoToEpsilon } from '@secagg/dp-noise';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { roundUpCost } from '@secagg/dp-noise/internal/round-up';
import { type ClusterPolicy } from '@secagg/schema';
import { getLimitFactor, MAX_CHANGED_FACTOR } from '@secagg/schema/internal/layout/limit-factor';
import { findHighestLimit, fitsQuotas, MAX_STORED_REQUESTS, MIN_QUOTA } from '@secagg/schema/internal/layout/quotas';
import { countListedPairs, ROWS_PER_NODE } from '@secagg/schema/internal/layout/signed-pairs';
import * as z from 'zod';
import { clusterBudget } from '../../core/round/budget';
import { type Consent, type Member, relyOn, type Term } from '../term';
import { describeBudgetSpan, toStatedEpsilon } from '../wording';

export const hasQuotas = ({ layout }: ClusterPolicy): boolean => layout?.pairs?.quota !== undefined;

/**
 * Explains why quotas would exceed a node's store, and how to make them fit. Returns undefined if they fit.
 * @param option how the operator passes a lower limit, if the running command lacks that option
 */
export function explainOversizedQuotas(
  pairs: number,
  requestsPerPair: number,
  option = 'pass --requests-per-pair',
): string | undefined {
  if (fitsQuotas(pairs, requestsPerPair)) return undefined;
  const highestLimit = findHighestLimit(pairs);
  const problem =
    `quotas for ${pairs} pairs with ${requestsPerPair} requests each would exceed ` +
    `the ${MAX_STORED_REQUESTS} requests that a node stores`;
  if (highestLimit >= MIN_QUOTA) return `${problem}; list fewer models or tasks, or ${option} ${highestLimit} or less`;
  return `${problem}; no --requests-per-pair is low enough, so list at most ${MAX_STORED_REQUESTS / MIN_QUOTA} pairs`;
}

export const quotas: Term<'on' | 'off'> = {
  scope: 'layout',
  option: {
    flags: '--quotas <state>',
    group: 'Privacy',
    help:
      'on or off: whether nodes store each model–task pair separately, so that epsilon holds for busy routers; a ' +
      'change discards the current period',
    parse: ({ oneOf }) => oneOf('on', 'off'),
  },
  default: { text: 'on', choose: () => 'on' },
  retain: ({ cluster }) => (hasQuotas(cluster) ? 'on' : 'off'),
  write: ({ layout }, value) => (layout.pairs.quotas = value === 'on'),
  requires({ layout: { pairs } }) {
    const problem =
      pairs.quotas && explainOversizedQuotas(countListedPairs(pairs.models, pairs.tasks), pairs.maxRequests);
    return problem && `${problem}. Otherwise, the cluster needs --quotas off`;
  },
  since: null,
  protection: { name: 'quotas', declinedBy: '--quotas off', isMissing: ({ cluster }) => !hasQuotas(cluster) },
  describe: ({ quota }) => quota !== undefined && `each node retains a quota of up to ${quota} requests per pair`,
  wording: {
    show: ({ cluster: { layout } }) => ({
      quota: layout?.pairs?.quota ? `${layout.pairs.quota} requests per pair` : 'none',
    }),
    warn: null,
    warnAboutChange: warnAboutSwitch,
    consent: ({ cluster }, member) =>
      (hasQuotas(cluster) ? describeWithQuotas : describeWithoutQuotas)(cluster, member),
  },
  weaker: [
    relyOn({
      key: 'has_quotas',
      schema: z.boolean(),
      read: ({ cluster }) => hasQuotas(cluster),
      describeWeaker: (earlier, active) =>
        earlier &&
        !active &&
        "the fleet's policy no longer has quotas, so a request at one of this node's limits has a higher epsilon than " +
          'the ledger charges',
    }),
  ],
};

function warnAboutSwitch(before: ClusterPolicy, after: ClusterPolicy): string[] {
  const raiseLimit = `the owner of a busy node should set it to ${ROWS_PER_NODE}`;
  if (after.layout?.pairs && !before.layout?.pairs && !hasQuotas(after))
    return [`existing nodes retain their own maxRequestsPerRound; ${raiseLimit}`];
  if (hasQuotas(before) === hasQuotas(after)) return [];
  const discardsPeriod =
    'switching quotas discards the current period, because each node deletes its waiting requests when it receives ' +
    'this policy; results, ledgers and regression baselines remain';
  if (hasQuotas(after))
    return [
      discardsPeriod,
      'a node now divides its own maxRequestsPerRound and maxObservations equally among the pairs; owners should ' +
        'remove both settings' +
        (before.layout?.pairs ? `, including the limit of ${ROWS_PER_NODE} that an earlier secagg join wrote` : ''),
    ];
  return [
    discardsPeriod,
    'members have relied on quotas, without which a busy router has a higher epsilon than its ledger shows',
    `a node without maxRequestsPerRound now has that setting's default for all pairs; ${raiseLimit}`,
  ];
}

const OTHER_UNIT_SUMMARY =
  'Epsilon compares data with its absence. It is higher if the data changes, or displaces other data at a limit.';

function describeWithQuotas({ max_round_rho_units: round }: ClusterPolicy, { delta, unit }: Member): Consent {
  const summary =
    'The fleet has quotas, so these epsilons hold at any traffic. Other cases, such as retries or filling a batch, are higher.';
  return {
    full: [
      // `readAcceptedTerms` recognises the first clause.
      'The policy has quotas, so these epsilons hold at any traffic. They compare a request with its absence, or with ' +
        `another outcome, latency, cost or score. Its model or task has an epsilon of up to ${toStatedEpsilon(2 * round, delta)} per round.`,
      'They assume that a request changes neither when other reports arrive, for example by filling a batch, nor when ' +
        "the node claims them for a round. Other cases are higher, such as a client's retries, a shared comparison or " +
        'a limit per requester; see docs/guide/privacy.md.',
    ],
    summary: [unit === 'request' ? summary : OTHER_UNIT_SUMMARY],
  };
}

function describeWithoutQuotas(cluster: ClusterPolicy, { delta, unit }: Member): Consent {
  const { layout, max_round_rho_units: round } = cluster;
  const factor = getLimitFactor(layout);
  const displacedUnits = Math.ceil(factor * round);
  const total = roundUpCost(rhoToEpsilon(factor * unitsToRho(clusterBudget(cluster).units), delta), 3);
  const limitCost = `up to ${toStatedEpsilon(displacedUnits, delta)} per round and ${total} ${describeBudgetSpan(cluster)}`;
  const changed =
    `Epsilon compares one ${unit}'s data with its absence. Between two different values of that data, a ` +
    `round has an epsilon of at most ${toStatedEpsilon(MAX_CHANGED_FACTOR * round, delta)}.`;
  const pairLimit =
    `These values of epsilon apply below the limits. A request that is added at a pair's limit displaces another, and ` +
    `has an epsilon of up to ${toStatedEpsilon(displacedUnits, delta)}. A request that changes its model or task can displace ` +
    `another in both pairs, and has an epsilon of up to ${toStatedEpsilon(2 * displacedUnits, delta)}. Both values can be higher ` +
    'with a limit per requester or a full store; see docs/design/privacy-analysis.md.';
  const full = [changed, ...(layout?.pairs ? [pairLimit] : [])];
  if (unit !== 'request') return { full, summary: [OTHER_UNIT_SUMMARY] };
  const busyRouter =
    'The fleet has no quotas. A busy router usually reaches a limit on its requests, and the ledger does not charge ' +
    `the higher cost. Its requests then have an epsilon of ${limitCost}. ` +
    'Rarer cases, such as a full store or a request that counts twice, are higher still.';
  const summary = `For a known request's outcome, or at a limit that busy routers usually reach, rounds have ${limitCost}. Rarer cases are higher still.`;
  return { full: [...full, busyRouter], summary: [summary] };
}
