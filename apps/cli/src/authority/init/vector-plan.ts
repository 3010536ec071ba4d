/** Describes the plan of a new vector fleet: what its noise assumes, what it spends, and how accurate it is. */
import { rhoToEpsilon } from '@secagg/dp-noise';
import { DEFAULT_DELTA } from '@secagg/dp-noise/internal/accountant/default-delta';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { type PolicyTerms } from '@secagg/protocol/internal/core/fleet/authority';
import { type ClusterPolicy } from '@secagg/schema';
import { getAdaptiveMinimum } from '@secagg/schema/internal/layout/round-defaults';
import { predictDecayedRho } from '../policy/decay-option';
import {
  countRounds,
  describeSchedule,
  warnAboutDuration,
  warnAboutSchedule,
  warnAboutSuites,
} from '../policy/vector-advice';
import { type VectorSettings } from '../policy/vector-options';
import { pluralise, type WithWarnings } from '../../base/output';

/** The default of a node's `maxRoundRho`. */
const NODE_MAX_ROUND_RHO = 0.1;

interface PlanOptions {
  readonly everyS?: number;
  readonly minParticipants?: number | 'all';
  readonly nodes?: readonly string[];
  readonly decay?: number;
  readonly delta?: number;
}

/** The plan in the output of `fleet init`. */
export interface VectorPlanSummary {
  /** Absent with `--decay`, because the budget then pays for any number of rounds. */
  readonly rounds?: number;
  readonly round_epsilon: number;
  readonly participants: number;
  readonly standard_error: { readonly sum: number; readonly mean: number };
  /** This field and the next two are absent if rounds have no noise. */
  readonly calibrated_for?: { readonly participants: number; readonly colluders: number };
  readonly budget?: string;
  readonly expected_spending?: { readonly epsilon: number; readonly share_of_budget: number };
  readonly schedule: string;
}

const shorten = (value: number): number => Number(value.toPrecision(3));

interface RoundPrediction {
  readonly participants: number;
  /** The cost for which the round's noise is calibrated. */
  readonly rho: number;
  /** The final cost if all participants contribute. */
  readonly spentRho: number;
  /** The standard error of each element of the sum. */
  readonly sumError: number;
}

/** Predicts a round whose noise is calibrated for `minimum` nodes. With `--decay`, this is the first round. */
function predictRound(
  policy: ClusterPolicy,
  settings: VectorSettings,
  { decay = 1 }: PlanOptions,
  minimum: number,
): RoundPrediction {
  const participants = settings.maxParticipants ?? minimum;
  const colluders = policy.min_assumed_colluders;
  const honest = minimum - colluders;
  const rho = predictDecayedRho(policy, decay, 1);
  // The Gaussian mechanism needs a variance of l2Bound^2 / (2 rho) (Bun and Steinke, 2016, Proposition 1.6). Each
  // participant adds 1 / honest of that variance.
  const sumError = policy.unsafe_no_noise ? 0 : settings.vector.l2Bound * Math.sqrt(participants / (2 * rho * honest));
  // Every node above the minimum adds surplus noise, which lowers the final cost.
  const spentRho = (rho * honest) / (participants - colluders);
  return { participants, rho, spentRho, sumError };
}

function warnAboutNoise(policy: ClusterPolicy, settings: VectorSettings, options: PlanOptions): string[] {
  if (policy.unsafe_no_noise) return [];
  const minimum = policy.min_participants_per_group;
  const { participants, rho, sumError } = predictRound(policy, settings, options, minimum);
  const warnings: string[] = [];

  const suggested = getAdaptiveMinimum(participants);
  if ((options.minParticipants ?? options.nodes) === undefined && suggested > minimum) {
    const lowerError = predictRound(policy, settings, options, suggested).sumError;
    warnings.push(
      `the noise is calibrated for ${minimum} nodes, not ${participants}; --min-participants ${suggested} lowers the ` +
        `standard error of the sum from ${shorten(sumError)} to ${shorten(lowerError)} within the same budget, and ` +
        `tolerates ${pluralise(participants - suggested, 'absent node')}`,
    );
  }

  const { length, l2Bound, maxExamples } = settings.vector;
  const meanNoiseNorm = (sumError * Math.sqrt(length)) / (participants * (maxExamples ?? 1));
  if (meanNoiseNorm > l2Bound)
    warnings.push(
      `the noise in the mean has an L2 norm of ${shorten(meanNoiseNorm)}, which exceeds any possible mean ` +
        `(${l2Bound}); use ${maxExamples ? 'more examples' : '--unit example'}, more nodes or a larger epsilon`,
    );

  if (rho > NODE_MAX_ROUND_RHO)
    warnings.push(`a round costs rho ${shorten(rho)}, so each node must raise maxRoundRho from ${NODE_MAX_ROUND_RHO}`);
  return warnings;
}

function describePlan(policy: ClusterPolicy, settings: VectorSettings, options: PlanOptions): VectorPlanSummary {
  const { min_participants_per_group: minimum, budget_window_days: days } = policy;
  const { participants, rho, spentRho, sumError } = predictRound(policy, settings, options, minimum);
  const toEpsilon = (cost: number): number => shorten(rhoToEpsilon(cost, options.delta ?? DEFAULT_DELTA));
  const hasFixedCost = options.decay === undefined;
  const rounds = settings.maxRounds ?? countRounds(policy);
  const totalRho = rounds * spentRho;
  const budgetRho = unitsToRho(policy.budget_rho_units);
  const spending = { epsilon: toEpsilon(totalRho), share_of_budget: shorten(totalRho / budgetRho) };
  const budgetWindow = days === 0 ? 'in total; it never refills' : `in any ${pluralise(days, 'day')}`;
  return {
    ...(hasFixedCost && { rounds }),
    round_epsilon: toEpsilon(rho),
    participants,
    standard_error: { sum: shorten(sumError), mean: shorten(sumError / participants) },
    ...(!policy.unsafe_no_noise && {
      calibrated_for: { participants: minimum, colluders: policy.min_assumed_colluders },
      budget: `epsilon ${toEpsilon(budgetRho)} ${budgetWindow}`,
      ...(hasFixedCost && { expected_spending: spending }),
    }),
    schedule: describeSchedule(settings),
  };
}

/** Adds the plan and its warnings to the description of the fleet's policy. */
export function addVectorPlan<Description extends WithWarnings>(
  description: Description,
  terms: PolicyTerms,
  settings: VectorSettings,
  options: PlanOptions,
): Description & { readonly plan: VectorPlanSummary } {
  const [policy] = terms.clusters;
  const plan = describePlan(policy, settings, options);
  const warnings = [
    ...(description.warnings ?? []),
    ...warnAboutDuration(settings),
    ...warnAboutSuites(terms, settings.vector.length),
    ...(options.decay === undefined ? warnAboutSchedule(policy, options.everyS, settings.maxRounds) : []),
    ...warnAboutNoise(policy, settings, options),
  ];
  return { ...description, plan, warnings: warnings.length > 0 ? warnings : undefined };
}
