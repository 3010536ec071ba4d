/**
 * Creates the round plan that `secagg fleet init` writes into the coordinator's configuration. The policy only sets
 * limits, whereas the plan selects the actual cost and schedule of the rounds, which must be within those
 * limits.
 */
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { DEFAULT_DELTA } from '@secagg/dp-noise/internal/accountant/default-delta';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { createDecayAllocation } from '@secagg/protocol/internal/core/coordinator/ledger';
import { DEFAULT_NODE_LIMITS } from '@secagg/protocol/internal/core/round/budget';
import { type ClusterPolicy } from '@secagg/schema';
import { DEFAULT_ROUND_PLAN } from '@secagg/schema/internal/layout/round-defaults';
import { predictDecayedRho } from './decay-option';
import { pluralise } from '../../base/output';
import { type ClusterConfiguration } from '../../base/configuration-types';

/** The largest fleet for which `fleet init` estimates the detectable loss. */
export const MAX_PARTICIPANTS = 1000;
/** Long enough to recompute regressions from daily rounds, even if a quarter of the rounds fail. */
export const TRANSCRIPT_RETENTION_DAYS = 120;
/** The number of rounds in a budget window with the default settings. */
const ROUNDS_PER_WINDOW = 31;

export interface RoundCost {
  /** The value of `--epsilon`, which may refer to another delta. */
  readonly epsilon: number;
  /** The fraction of the remaining budget that a round may spend. By default, every round has the same cost. */
  readonly decay?: number;
}

/** The part of a plan's `privacy` setting that selects the cost of a round. */
type CostSetting = Pick<ClusterConfiguration['privacy'], 'epsilon' | 'rho' | 'allocation'>;

type FirstPlan = Omit<ClusterConfiguration, 'cluster'>;

/** Returns the fields of a cluster's configuration that must fit its policy. */
export function createFirstPlan(policy: ClusterPolicy, roundCost: RoundCost): FirstPlan {
  // With periods, the coordinator raises this value to the signed minimum, which follows the roster.
  const minParticipantsPerGroup = policy.periods ? policy.min_assumed_colluders + 1 : policy.min_participants_per_group;
  return {
    minParticipantsPerGroup,
    adaptiveMinimum: true,
    privacy: planCost(policy, roundCost).setting,
    durationMs: 30_000,
    trigger: {
      kind: 'interval',
      everyMs: DEFAULT_ROUND_PLAN.intervalMs,
    },
  };
}

/**
 * Returns the same fields for a vector cluster. Its rounds cost the policy's maximum and start only on request, because
 * a round spends budget even if no node has a vector.
 */
export function createFirstVectorPlan(policy: ClusterPolicy, roundCost: RoundCost): FirstPlan {
  return {
    minParticipantsPerGroup: policy.min_participants_per_group,
    privacy: planCost(policy, roundCost).setting,
    durationMs: 30_000,
    trigger: { kind: 'manual' },
  };
}

/** Warns if the budget cannot pay for a round of signals in every interval. */
export function warnAboutInterval(policy: ClusterPolicy, maxEpsilon: number, everySeconds: number): string[] {
  const { budget_window_days: days, budget_rho_units: budget } = policy;
  if (policy.unsafe_no_noise || policy.budget_protects === 'event' || days === 0) return [];
  const rounds = Math.floor(unitsToRho(budget) / planCost(policy, { epsilon: maxEpsilon }).rho);
  if (rounds * everySeconds >= days * 86_400) return [];
  return [
    `the budget pays for only ${pluralise(rounds, 'round')} in ${pluralise(days, 'day')}, so the coordinator will space them further apart ` +
      `than ${everySeconds} s; pass a longer --every-s or a lower --epsilon`,
  ];
}

/** Warns if nodes with the default limits would decline rounds at this epsilon. */
export function warnAboutEpsilon(policy: ClusterPolicy, epsilon: number): string[] {
  if (policy.unsafe_no_noise || epsilon <= DEFAULT_ROUND_PLAN.epsilon) return [];
  const { rho } = planCost(policy, { epsilon });
  if (rho <= DEFAULT_NODE_LIMITS.maxRoundRho) return [];
  return [
    `nodes decline rounds at this epsilon unless their owners set maxRoundRho to ${Math.ceil(1000 * rho) / 1000}`,
  ];
}

interface PlannedCost {
  /** The cost of a round. With a decay, this is the cost of a window's last round, which has the most noise. */
  readonly rho: number;
  readonly setting: CostSetting;
}

/** Limits the cost of a round to what the policy allows. */
export function planCost(policy: ClusterPolicy, { epsilon, decay }: RoundCost): PlannedCost {
  if (decay !== undefined)
    return {
      rho: predictDecayedRho(policy, decay, ROUNDS_PER_WINDOW),
      setting: { allocation: createDecayAllocation(decay) },
    };
  const requestedUnits = rhoToBudgetUnits(epsilonToRho(epsilon, DEFAULT_DELTA));
  const units = Math.min(requestedUnits, policy.max_round_rho_units, policy.budget_rho_units);
  const rho = unitsToRho(units);
  if (policy.unsafe_no_noise) return { rho, setting: { rho: 'unsafe-none' } };
  // Write the operator's own epsilon if the policy allows it. Otherwise only rho states the policy's limit exactly.
  return { rho, setting: units === requestedUnits ? { epsilon } : { rho } };
}
