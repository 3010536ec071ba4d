/**
 * The minimum of routers per pair (docs/reference/fleet.md, "A minimum per pair").
 *
 * With a minimum of k routers, each router reports its number of requests for a model–task pair up to a cap T, which
 * the policy signs as `minimum.requests`. The committee decrypts ("opens") the pair only if the noisy sum of these
 * numbers exceeds (k - 1) * T plus a margin for the noise. Fewer than k routers cannot reach that threshold. Exactly k
 * routers reach it only if T is large compared with the noise, so T must be derived again whenever the noise changes.
 */
import { type ClusterPolicy } from '@secagg/schema';
import { describePairMinimum } from '@secagg/schema/internal/layout/displayed-values';
import { MAX_REQUESTS_PER_PAIR, MAX_ROUTERS_PER_PAIR } from '@secagg/schema/internal/layout/signed-pairs';
import * as z from 'zod';
import { type ExpectedRound, type PlannedMinimum, planPairMinimum } from '../../core/round/pair-minimum';
import { type Draft, type SignedCluster } from '../draft';
import { type Consent, type OptionParsers, relyOn, type Term, TermError } from '../term';
import { countNoun, POOLING_ENDS } from '../wording';
import { HIDDEN_COUNTS_RELIANCE } from './hidden-counts';
import { MEASURE_RELIANCE } from './measure-minimum';

/** Returns 1 if the cluster has no minimum. */
const getRouters = ({ layout }: ClusterPolicy): number => layout?.pairs?.minimum?.routers ?? 1;

/**
 * Returns the minimum that tolerates the corrupt committee members, which are routers too. With two routers per pair,
 * each could subtract its own values to learn the other's.
 */
export const recommendRoutersPerPair = (threshold: number): number => Math.max(3, threshold + 1);

/** Computes the recommended and the lowest workable cap. Returns undefined if the cluster has no minimum. */
export function planMinimum(cluster: ClusterPolicy, expected: ExpectedRound): PlannedMinimum | undefined {
  const { layout } = cluster;
  if (!layout?.pairs?.minimum) return undefined;
  return planPairMinimum({ ...cluster, layout: { ...layout, pairs: layout.pairs } }, getRouters(cluster), expected);
}

/** Names the remedies if exactly as many routers as the minimum names cannot open a pair. */
function adviseOnClosedPairs({ lowestCap, minimum }: PlannedMinimum): string {
  if (minimum.requests >= lowestCap) return 'add routers, or lower --min-routers-per-pair';
  // The cap cannot exceed the limit per pair, so the remedies are a higher limit or less noise.
  const higherLimit = lowestCap <= MAX_REQUESTS_PER_PAIR ? `pass --requests-per-pair ${lowestCap} or more, ` : '';
  return `${higherLimit}raise epsilon, or disable the minimum with --min-routers-per-pair 1`;
}

export function warnAboutClosedPairs(cluster: ClusterPolicy, expected: ExpectedRound): string[] {
  const planned = planMinimum(cluster, expected);
  return planned?.problem
    ? [`${planned.problem}; ${adviseOnClosedPairs(planned)} (see secagg fleet policy --help)`]
    : [];
}

/** Warns if the committee tolerates more corrupt members than the minimum tolerates malicious routers. */
export function warnAboutLiars({ policy, cluster }: SignedCluster): string[] {
  const routers = getRouters(cluster);
  const recommended = recommendRoutersPerPair(policy.committee.threshold);
  if (routers === 1 || routers >= recommended) return [];
  return [
    `${countNoun(routers - 1, 'dishonest router')} can open the pair of a single router; this committee ` +
      `needs --min-routers-per-pair ${recommended}`,
  ];
}

export const parseRoutersPerPair =
  ({ rejectValue }: Pick<OptionParsers, 'rejectValue'>) =>
  (text: string): number => {
    const routers = /^\s*\d+\s*$/.test(text) ? Number(text) : 0;
    if (routers >= 1 && routers <= MAX_ROUTERS_PER_PAIR) return routers;
    return rejectValue(`a whole number from 2 to ${MAX_ROUTERS_PER_PAIR}, or 1 for no minimum`);
  };

export const minRoutersPerPair: Term<number> = {
  scope: 'layout',
  option: {
    flags: '--min-routers-per-pair <n>',
    group: 'Privacy',
    help: 'decrypt a model–task pair only if this many routers used it; 1 decrypts every pair',
    parse: parseRoutersPerPair,
  },
  default: {
    text: '3, or 4 with a 3-of-7 committee, and 1 with --owners one',
    choose: ({ owners, policy }) => (owners === 'several' ? recommendRoutersPerPair(policy.committee.threshold) : 1),
  },
  // A minimum that tolerated the earlier committee's corrupt members must also tolerate those of the next one.
  retain(before, draft) {
    const routers = getRouters(before.cluster);
    const [earlier, next] = [before, draft].map(({ policy }) => recommendRoutersPerPair(policy.committee.threshold));
    return routers < earlier ? routers : Math.max(routers, next);
  },
  write({ layout: { pairs }, before }, routers) {
    // The cap only has to be valid here, because `finish` derives it once the noise is known.
    const requests = Math.min(before?.cluster.layout?.pairs?.minimum?.requests ?? Infinity, pairs.maxRequests);
    if (routers > 1) pairs.minimum = { routers, requests };
  },
  requires: ({ layout: { pairs } }) =>
    pairs.minimum &&
    !pairs.proofs &&
    'a minimum of routers per pair requires proofs; pass --verified-inputs on, or --min-routers-per-pair 1',
  finish: deriveCap,
  since: null,
  protection: {
    name: 'a minimum of routers per pair',
    declinedBy: '--min-routers-per-pair 1',
    isMissing: ({ cluster }, owners) => owners === 'several' && getRouters(cluster) === 1,
    describeAddition: (after) =>
      `a model–task pair now stays encrypted unless about ${getRouters(after)} routers use it often enough`,
  },
  describe: ({ minimum }) => minimum && describePairMinimum(minimum),
  wording: {
    show({ cluster }) {
      const minimum = cluster.layout?.pairs?.minimum;
      return {
        'routers per pair': minimum ? `${minimum.routers} with ${minimum.requests} requests each` : 'no minimum',
      };
    },
    warn: (signed, expected) => [
      ...warnAboutClosedPairs(signed.cluster, expected),
      ...warnAboutLiars(signed),
      getRouters(signed.cluster) > 1 &&
        expected.hasVaryingCost &&
        'rounds that cost less than the limit have more noise, so their pairs need more routers',
    ],
    warnAboutChange(before, after) {
      const [earlier, routers] = [before, after].map(getRouters);
      return [before.layout && earlier > 1 !== routers > 1 && POOLING_ENDS];
    },
    consent: ({ cluster }, { unit }) => unit === 'request' && describeExposure(getRouters(cluster)),
  },
  weaker: [
    relyOn({
      key: 'min_routers_per_pair',
      schema: z.int().positive(),
      read: ({ cluster }) => getRouters(cluster),
      describeWeaker: (earlier, routers) =>
        routers < earlier &&
        (routers === 1
          ? `the fleet's policy no longer requires ${earlier} routers per pair, so every member can read this node's ` +
            'totals for a model that no other router uses'
          : `the fleet's policy now requires ${routers} routers per pair instead of ${earlier}, so fewer colluding ` +
            "routers can read this node's totals for a model"),
    }),
    MEASURE_RELIANCE,
    HIDDEN_COUNTS_RELIANCE,
  ],
};

/** A minimum that cannot work is an error if this policy sets it, and otherwise only causes a warning. */
function deriveCap({ cluster, before, chosen, facts, isSelected }: Draft): void {
  // The committee and the roster can change the noise of any cluster, whose cap must then follow.
  const hasSameNoise =
    before?.cluster.min_assumed_colluders === cluster.min_assumed_colluders &&
    before.cluster.min_participants_per_group === cluster.min_participants_per_group &&
    getRouters(before.cluster) === getRouters(cluster);
  const expected = isSelected || !hasSameNoise ? facts.expectRound?.(cluster) : undefined;
  const planned = expected && planMinimum(cluster, expected);
  if (!planned || !cluster.layout?.pairs) return;
  if (planned.problem && chosen.minRoutersPerPair)
    throw new TermError('minRoutersPerPair', planned.problem, adviseOnClosedPairs(planned));
  cluster.layout.pairs.minimum = planned.minimum;
}

function describeExposure(routers: number): Consent {
  if (routers === 1)
    return {
      full: [
        'The policy has no minimum of routers per pair, so a sum reveals a router that alone uses a model or task. It can ' +
          'also reveal a router that alone omits quality or cost, or alone occupies a range of latency, price or speed.',
      ],
      summary: [
        "With no minimum of routers per pair, sums reveal your router's averages if it alone uses a model or is isolated.",
      ],
    };
  return {
    full: [
      'A pair below the minimum remains encrypted, apart from a noisy, capped count of its requests. ' +
        'An open pair can still reveal a router that sends most of its requests, alone omits quality or cost, or ' +
        'alone occupies a range of latency, price or speed. Watched pairs have no minimum, and a later policy can remove it.',
    ],
    summary: [`A model–task pair is decrypted only if about ${routers} routers used it often.`],
  };
}
