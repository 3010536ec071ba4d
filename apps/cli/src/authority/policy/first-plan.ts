/**
 * Creates the round plan that `secagg fleet init` writes into the coordinator's configuration. The policy only sets
 * limits, whereas the plan selects the actual cost, fields and schedule of the rounds, which must be within those
 * limits.
 */
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { DEFAULT_DELTA, unitsToRho } from '@secagg/dp-noise/internal';
import { createDecayAllocation, DEFAULT_NODE_LIMITS } from '@secagg/protocol/internal';
import { type ClusterPolicy, type FieldOptions, type FleetPolicy } from '@secagg/schema';
import { clamp, DEFAULT_ROUND_PLAN, defaultFields, requestNorm } from '@secagg/schema/internal';
import { predictDecayedRho } from './decay-option';
import { EPSILON_IS_A_LIMIT } from './signed-terms/describe';
import { pluralise } from '../../base/output';
import { type ClusterChanges, type ClusterConfiguration } from '../../base/configuration-types';

/** The largest fleet for which `fleet init` estimates the detectable loss. */
export const MAX_PARTICIPANTS = 1000;
/** Long enough to recompute regressions from daily rounds, even if a quarter of the rounds fail. */
export const TRANSCRIPT_RETENTION_DAYS = 120;
export const FIRST_FIELDS = { ...DEFAULT_ROUND_PLAN.fields, latencySamples: true };
/** With unit `router`, the noise hides this many requests of each router. */
const REQUESTS_PER_ROUTER = 1000;
/** A resolution at which the sums fit the 36-bit words of the suite `rlwe-2048`. */
const COARSE_UNITS_PER_REQUEST = 1024;
const MIN_UNITS_PER_REQUEST = 16;
/** Half of the largest standard deviation that the noise sampler supports. */
const MAX_NOISE_UNITS = 2 ** 24;
/** The number of rounds in a budget window with the default settings. */
const ROUNDS_PER_WINDOW = 124;

export interface RoundCost {
  /** The value of `--epsilon`, which may refer to another delta. */
  readonly epsilon: number;
  /** The fraction of the remaining budget that a round may spend. By default, every round has the same cost. */
  readonly decay?: number;
}

/** The part of a plan's `privacy` setting that selects the cost of a round. */
type CostSetting = Pick<ClusterConfiguration['privacy'], 'epsilon' | 'rho' | 'allocation'>;

/** The settings of a plan with the privacy unit `router`. */
type UnitRouterPlan = Pick<ClusterConfiguration, 'fields' | 'maxRequestsPerRouter' | 'privacy'>;

type FirstPlan = Omit<ClusterConfiguration, 'cluster'>;

/** Returns the fields of a cluster's configuration that must fit its policy. */
export function createFirstPlan(policy: ClusterPolicy, suites: FleetPolicy['suites'], roundCost: RoundCost): FirstPlan {
  const { rho, setting } = planSignalCost(policy, roundCost);
  // With periods, the coordinator raises this value to the signed minimum, which follows the roster.
  const minParticipantsPerGroup = policy.periods ? policy.min_assumed_colluders + 1 : policy.min_participants_per_group;
  const protectsRequests = policy.privacy_units.includes('request');
  return {
    minParticipantsPerGroup,
    adaptiveMinimum: true,
    // A signed layout determines the fields itself.
    ...(!policy.layout && ({ fields: chooseFields(suites) } satisfies ClusterChanges)),
    // The privacy unit `router` needs other fields, which replace those above.
    ...(protectsRequests ? { privacy: setting } : planUnitRouter(policy, rho, setting)),
    durationMs: 30_000,
    trigger: {
      kind: 'interval',
      everyMs: DEFAULT_ROUND_PLAN.intervalMs,
    },
  };
}

function chooseFields(suites: FleetPolicy['suites']): FieldOptions {
  const hasOnlyNarrowWords = suites.every((suite) => suite === 'rlwe-2048');
  return hasOnlyNarrowWords ? { ...FIRST_FIELDS, unitsPerRequest: COARSE_UNITS_PER_REQUEST } : FIRST_FIELDS;
}

/**
 * Returns the same fields for a vector cluster. Its rounds cost the policy's maximum and start only on request, because
 * a round spends budget even if no node has a vector.
 */
export function createFirstVectorPlan(policy: ClusterPolicy, { epsilon, decay }: RoundCost): FirstPlan {
  return {
    minParticipantsPerGroup: policy.min_participants_per_group,
    privacy: planCost(policy, epsilon, decay).setting,
    durationMs: 30_000,
    trigger: { kind: 'manual' },
  };
}

/** Warns if the budget cannot pay for a round of signals in every interval. */
export function warnAboutInterval(policy: ClusterPolicy, maxEpsilon: number, everySeconds: number): string[] {
  const { budget_window_days: days, budget_rho_units: budget } = policy;
  if (policy.unsafe_no_noise || policy.budget_protects === 'event' || days === 0) return [];
  const rounds = Math.floor(unitsToRho(budget) / planSignalCost(policy, { epsilon: maxEpsilon }).rho);
  if (rounds * everySeconds >= days * 86_400) return [];
  return [
    `the budget pays for only ${pluralise(rounds, 'round')} in ${pluralise(days, 'day')}, so the coordinator will space them further apart ` +
      `than ${everySeconds} s; pass a longer --every-s or a lower --epsilon`,
  ];
}

/** Warns if rounds of signals will not run at the epsilon that the operator passed. */
export function warnAboutEpsilon(policy: ClusterPolicy, epsilon: number): string[] {
  if (policy.unsafe_no_noise || epsilon <= DEFAULT_ROUND_PLAN.epsilon) return [];
  if (!policy.layout?.pairs)
    return [`rounds are planned at epsilon ${DEFAULT_ROUND_PLAN.epsilon}, because ${EPSILON_IS_A_LIMIT}`];
  const { rho } = planSignalCost(policy, { epsilon });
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

/** Plans the cost of a round of signals. Without signed pairs, `--epsilon` can only lower the default cost. */
export function planSignalCost(policy: ClusterPolicy, { epsilon, decay }: RoundCost): PlannedCost {
  const plannedEpsilon = policy.layout?.pairs ? epsilon : Math.min(epsilon, DEFAULT_ROUND_PLAN.epsilon);
  return planCost(policy, plannedEpsilon, decay);
}

/** Limits the cost of a round to what the policy allows. */
function planCost(policy: ClusterPolicy, epsilon: number, decay?: number): PlannedCost {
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

/**
 * Plans rounds that protect whole routers. It chooses the clip norm, and a resolution (units per request) that is
 * coarse enough for the noise to stay within the sampler's range.
 *
 * With h honest routers, each adds noise with the standard deviation clipNorm / sqrt(2 rho h). The norm of one request
 * is less than twice the resolution, so clipNorm < 2 * resolution * REQUESTS_PER_ROUTER. Limiting the standard
 * deviation to MAX_NOISE_UNITS and solving for the resolution gives `maxResolution`.
 */
function planUnitRouter(policy: ClusterPolicy, rho: number, costSetting: CostSetting): UnitRouterPlan {
  const honestRouters = policy.min_participants_per_group - policy.min_assumed_colluders;
  const maxResolution = Math.floor((MAX_NOISE_UNITS * Math.sqrt(2 * rho * honestRouters)) / (2 * REQUESTS_PER_ROUTER));
  const unitsPerRequest = clamp(maxResolution, MIN_UNITS_PER_REQUEST, COARSE_UNITS_PER_REQUEST);
  const fields = { ...DEFAULT_ROUND_PLAN.fields, unitsPerRequest };
  const routerClipNorm = requestNorm({ fields: defaultFields(fields) }) * REQUESTS_PER_ROUTER;
  return {
    fields,
    maxRequestsPerRouter: REQUESTS_PER_ROUTER,
    privacy: { unit: 'router', routerClipNorm, ...costSetting },
  };
}
