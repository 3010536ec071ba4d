/** Reads and chooses the settings that a node's privacy guarantee depends on. */
import { DEFAULT_DELTA } from '@secagg/dp-noise/internal/accountant/default-delta';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { DEFAULT_NODE_LIMITS } from '@secagg/protocol/internal/core/round/budget';
import { type GuaranteeSettings } from '@secagg/protocol/internal/policy/describe-guarantee';
import { type ClusterPolicy } from '@secagg/schema';
import { SCORES_PER_PAIR } from '@secagg/schema/internal/layout/select-scores';
import { type PrivacyUnit } from '@secagg/schema/internal/messages/fields';
import { readEffectiveSettings } from '../node/effective-settings';
import { type NodeSettings } from '../node/node-directory';
import { readOwnLimits } from './own-limits';
import { type NodeChanges, type NodeSettingName } from '../base/configuration-types';

export const readGuaranteeSettings = (settings: NodeSettings): GuaranteeSettings => ({
  ...readOwnLimits(settings),
  budgetDelta: Number(settings.budgetDelta ?? DEFAULT_DELTA),
  privacyUnit: (settings.privacyUnit ?? 'request') as PrivacyUnit,
  scoresPerPair: readEffectiveSettings(settings).scoresPerPair,
});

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
