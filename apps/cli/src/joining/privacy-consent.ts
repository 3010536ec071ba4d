/** States the privacy guarantee of the fleet that a node joins, and records what the node's owner accepts. */
import { DEFAULT_DELTA, unitsToRho } from '@secagg/dp-noise/internal';
import {
  clusterBudget,
  DEFAULT_NODE_LIMITS,
  describeBudgetSpan,
  describeConsent,
  describePairs,
  type FleetView,
  type Member,
  protectionStatement,
  toStatedEpsilon,
} from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { buildSignedFields, findScoreTarget, type PrivacyUnit, SCORES_PER_PAIR } from '@secagg/schema/internal';
import { readEffectiveSettings } from '../node/effective-settings';
import { type NodeSettings } from '../node/node-directory';
import { describeOwnLimits } from './own-limits';
import { type NodeChanges, type NodeSettingName } from '../base/configuration-types';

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

function describeMember({ layout }: ClusterPolicy, settings: NodeSettings): Member {
  const { scoresPerPair: setting } = readEffectiveSettings(settings);
  const scoresPerPair = findScoreTarget(setting, { ...layout, fields: layout ? buildSignedFields(layout) : [] });
  return {
    delta: Number(settings.budgetDelta ?? DEFAULT_DELTA),
    unit: (settings.privacyUnit ?? 'request') as PrivacyUnit,
    scoresPerPair: scoresPerPair || undefined,
  };
}

/**
 * Adds the current policy's limits to a new member's settings, so that a later policy cannot exceed them unnoticed. It
 * never relaxes a default, and retains the owner's own settings.
 */
export function recordConsent(policy: ClusterPolicy, settings: NodeSettings): NodeSettings {
  const { max_round_rho_units: round, budget_rho_units: budget, budget_window_days: days } = policy;
  // The settings must be positive, but a policy for rounds without noise may have limits of zero.
  const toRho = (units: number, max: number): number => Math.min(unitsToRho(Math.max(1, units)), max);
  const limits: NodeChanges = {
    maxRoundRho: toRho(round, DEFAULT_NODE_LIMITS.maxRoundRho),
    budgetRho: toRho(budget, DEFAULT_NODE_LIMITS.budgetRho),
    budgetWindowDays: days === 0 ? 0 : Math.max(days, DEFAULT_NODE_LIMITS.budgetWindowDays),
  };
  const missing = Object.entries(limits).filter(([name]) => settings[name as NodeSettingName] === undefined);
  return { ...settings, ...Object.fromEntries(missing) };
}

/** Only a new member receives this setting, because an existing member accepted terms without these scores. */
export const chooseScoreTarget = (policy: ClusterPolicy | undefined, settings: NodeSettings | undefined): NodeChanges =>
  policy?.layout?.input === 'requests' && hasScoredPairs(policy) && settings?.scoresPerPair === undefined
    ? { scoresPerPair: SCORES_PER_PAIR }
    : {};

const hasScoredPairs = ({ layout }: ClusterPolicy): boolean =>
  layout?.pairs !== undefined && layout.measures.includes('quality');

export function describeGuarantee(view: FleetView, policy: ClusterPolicy, settings: NodeSettings): string[] {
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
export function summariseGuarantee(view: FleetView, policy: ClusterPolicy, settings: NodeSettings): string[] {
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
