/** States the privacy guarantee of a member. `secagg join` saves it, and the node updates it when the policy changes. */
import { type ClusterPolicy } from '@secagg/schema';
import { type OwnLimits } from '@secagg/schema/internal/layout/quotas';
import { findScoreTarget } from '@secagg/schema/internal/layout/select-scores';
import { buildSignedFields } from '@secagg/schema/internal/layout/signed-layout';
import { findPairQuota } from '@secagg/schema/internal/layout/signed-pairs';
import { type PrivacyUnit } from '@secagg/schema/internal/messages/fields';
import { type FleetView } from '../core/fleet/fleet-view';
import { clusterBudget, protectionStatement } from '../core/round/budget';
import { describeConsent, describePairs } from './describe-terms';
import { type Member } from './term';
import { describePeriods } from './terms/periods';
import { describeReaders } from './terms/readers';
import { describeBudgetSpan, toStatedEpsilon } from './wording';

/** The settings of a node that its guarantee depends on. */
export interface GuaranteeSettings extends OwnLimits {
  readonly budgetDelta: number;
  readonly privacyUnit: PrivacyUnit;
  readonly scoresPerPair?: number | undefined;
}

/** Sums of requests have these limits under any terms. */
const EXPOSURE = {
  full: [
    'If only one or two routers report a measure for a model, their averages can be read: by every member if there is ' +
      'one, and by each other if there are two. This is usual for quality if few members report scores. A node usually ' +
      'shows the note dominates_measure afterwards, but a missing note guarantees nothing. ' +
      'If your node misses one round, readers can learn which of the published models it uses, unless the fleet ' +
      'has --min-participants all. ' +
      "A coordinator that keeps excluding a router can learn that router's long-run averages. " +
      "Even with periods, it can isolate a router's shared comparisons, or its totals if the other routers send only one " +
      'signal per period or have full stores.',
  ],
  summary: [
    'Members can read your averages if one or two routers supply a measure, as is usual if few members report ' +
      'scores. A missing note in your status guarantees nothing.',
    'One missed round reveals which published models you use, unless the fleet has --min-participants all.',
    'Precomputed signals are covered only if they omit the requests that your router routes by its own results.',
  ],
};

function describeMember({ layout }: ClusterPolicy, settings: GuaranteeSettings): Member {
  const target = findScoreTarget(settings.scoresPerPair, {
    ...layout,
    fields: layout ? buildSignedFields(layout) : [],
  });
  return { delta: settings.budgetDelta, unit: settings.privacyUnit, scoresPerPair: target || undefined };
}

/** States what a node with these settings counts and stores in a fleet with signed pairs. */
export function describeOwnLimits({ layout }: ClusterPolicy, own: OwnLimits): string[] {
  const limits = findPairQuota(layout?.pairs, own);
  if (limits)
    return [
      `For each pair, this node stores a random sample of up to ${limits.places} reported requests, and counts at ` +
        `most ${limits.requests} of them in a round. Further requests await deletion, and never count.`,
    ];
  return own.maxRequestsPerRound === undefined
    ? []
    : [
        `This node also counts at most ${own.maxRequestsPerRound} observations in a round, across all pairs (maxRequestsPerRound).`,
      ];
}

export function describeGuarantee(view: FleetView, policy: ClusterPolicy, settings: GuaranteeSettings): string[] {
  const member = describeMember(policy, settings);
  const { delta, unit } = member;
  const pairs = policy.layout?.pairs;
  const budget = clusterBudget(policy);
  return [
    protectionStatement(budget, unit),
    `The policy allows epsilon ${toStatedEpsilon(policy.max_round_rho_units, delta)} per round and a budget of epsilon ` +
      `${toStatedEpsilon(budget.units, delta)}, at delta ${delta}. A later policy cannot exceed your settings maxRoundRho, ` +
      'budgetRho and budgetWindowDays, in which a new node records these limits unless its defaults are stricter.',
    ...(pairs ? [`The policy signs the ${describePairs(pairs)}.`, ...describeOwnLimits(policy, settings)] : []),
    ...describeConsent({ policy: view.policy, cluster: policy }, member).full,
    ...(unit === 'request' ? EXPOSURE.full : []),
  ];
}

/** Shortens {@link describeGuarantee} for a terminal. */
export function summariseGuarantee(view: FleetView, policy: ClusterPolicy, settings: GuaranteeSettings): string[] {
  const member = describeMember(policy, settings);
  const { delta, unit } = member;
  return [
    `Noise protects each ${unit}${unit === 'example' ? ' that your trainer clips' : ''} with an epsilon of at most ` +
      `${toStatedEpsilon(policy.max_round_rho_units, delta)} per round and ` +
      `${toStatedEpsilon(clusterBudget(policy).units, delta)} ${describeBudgetSpan(policy)}, at delta ${delta}.`,
    ...describeConsent({ policy: view.policy, cluster: policy }, member).summary,
    ...(unit === 'request' ? EXPOSURE.summary : []),
  ];
}

/** @param signals the clauses about precomputed signals, which depend only on the node's settings */
export function formatGuarantee(
  view: FleetView,
  policy: ClusterPolicy,
  settings: GuaranteeSettings,
  signals: readonly string[] = [],
): string {
  // `readAcceptedTerms` reads the version from this title.
  const title = `The privacy guarantee under version ${view.policy.version} of the fleet's policy.`;
  const conditions = { periods: describePeriods(policy), readers: describeReaders(view.policy), signals };
  const notes = Object.entries(conditions).flatMap(([subject, clauses = []]) =>
    [clauses].flat().map((clause) => `About ${subject}: ${clause}.`),
  );
  return `${[title, ...describeGuarantee(view, policy, settings), ...notes].join('\n\n')}\n`;
}

/** Returns the clauses about signals in a text from {@link formatGuarantee}. */
export const readSignalClauses = (guarantee: string): string[] =>
  [...guarantee.matchAll(/^About signals: (.*)\.$/gm)].map(([, clause]) => clause);
