/** Describes the plan of a new vector fleet: what its noise assumes, what it spends, and how accurate it is. */
import { rhoToEpsilon, unitsToRho } from '@secagg/dp-noise';
import { type PolicyTerms } from '@secagg/protocol';
import { type ClusterPolicy, getAdaptiveMinimum } from '@secagg/schema';
import { predictDecayedRho } from '../policy/decay-option';
import {
  countRounds,
  describeSchedule,
  warnAboutDuration,
  warnAboutSchedule,
  warnAboutSuites,
} from '../policy/vector-advice';
import { type VectorSettings } from '../policy/vector-options';
import { pluralise } from '../../output';

/** The default of a node's `maxRoundRho`. */
const NODE_MAX_ROUND_RHO = 0.1;

interface PlanOptions {
  readonly everyS?: number;
  readonly minParticipants?: number | 'all';
  readonly decay?: number;
  readonly delta?: number;
}

const shorten = (value: number): number => Number(value.toPrecision(3));

/** Predicts a round whose noise is calibrated for `minimum` nodes. With `--decay`, this is the first round. */
function predictRound(policy: ClusterPolicy, settings: VectorSettings, { decay = 1 }: PlanOptions, minimum: number) {
  const { maxParticipants: participants = minimum } = settings;
  const rho = predictDecayedRho(policy, decay, 1);
  const honest = minimum - policy.min_assumed_colluders;
  const error = policy.unsafe_no_noise ? 0 : settings.vector.l2Bound * Math.sqrt(participants / (2 * rho * honest));
  // Every node above the minimum adds surplus noise, which lowers the final cost.
  return { participants, rho, error, spentRho: (rho * honest) / (participants - policy.min_assumed_colluders) };
}

function warnAboutNoise(policy: ClusterPolicy, settings: VectorSettings, options: PlanOptions): string[] {
  if (policy.unsafe_no_noise) return [];
  const { length, l2Bound, maxExamples } = settings.vector;
  const { min_participants_per_group: minimum } = policy;
  const { participants, rho, error } = predictRound(policy, settings, options, minimum);
  const noiseNorm = (error * Math.sqrt(length)) / (participants * (maxExamples ?? 1));
  const suggested = getAdaptiveMinimum(participants);
  return [
    options.minParticipants === undefined &&
      suggested > minimum &&
      `the noise is calibrated for ${minimum} nodes, not ${participants}; --min-participants ${suggested} lowers the ` +
        `standard error of the sum from ${shorten(error)} to ` +
        `${shorten(predictRound(policy, settings, options, suggested).error)} within the same budget, and ` +
        `tolerates ${pluralise(participants - suggested, 'absent node')}`,
    noiseNorm > l2Bound &&
      `the noise in the mean has an L2 norm of ${shorten(noiseNorm)}, which exceeds any possible mean ` +
        `(${l2Bound}); use ${maxExamples ? 'more examples' : '--unit example'}, more nodes or a larger epsilon`,
    rho > NODE_MAX_ROUND_RHO &&
      `a round costs rho ${shorten(rho)}, so each node must raise maxRoundRho from ${NODE_MAX_ROUND_RHO}`,
  ].filter((warning) => typeof warning === 'string');
}

/** Adds the plan and its warnings to the description of the fleet's policy. */
export function addVectorPlan(
  description: { readonly warnings?: string[] },
  terms: PolicyTerms,
  settings: VectorSettings,
  options: PlanOptions,
): object {
  const [policy] = terms.clusters;
  const { min_participants_per_group: minimum, budget_window_days: days } = policy;
  const { participants, rho, error, spentRho } = predictRound(policy, settings, options, minimum);
  const { maxRounds: rounds = countRounds(policy) } = settings;
  const { decay, everyS, delta = 1e-6 } = options;
  const toEpsilon = (cost: number): number => shorten(rhoToEpsilon(cost, delta));
  const budgetRho = unitsToRho(policy.budget_rho_units);
  const spending = { epsilon: toEpsilon(rounds * spentRho), share_of_budget: shorten((rounds * spentRho) / budgetRho) };
  const warnings = [
    ...(description.warnings ?? []),
    ...warnAboutDuration(settings),
    ...warnAboutSuites(terms, settings.vector.length),
    ...(decay === undefined ? warnAboutSchedule(policy, everyS, settings.maxRounds) : []),
    ...warnAboutNoise(policy, settings, options),
  ];
  return {
    ...description,
    plan: {
      ...(decay === undefined && { rounds }),
      round_epsilon: toEpsilon(rho),
      participants,
      standard_error: { sum: shorten(error), mean: shorten(error / participants) },
      ...(!policy.unsafe_no_noise && {
        calibrated_for: { participants: minimum, colluders: policy.min_assumed_colluders },
        budget: `epsilon ${toEpsilon(budgetRho)} ${days === 0 ? 'in total; it never refills' : `in any ${pluralise(days, 'day')}`}`,
        ...(decay === undefined && { expected_spending: spending }),
      }),
      schedule: describeSchedule(settings),
    },
    warnings: warnings.length > 0 ? warnings : undefined,
  };
}
