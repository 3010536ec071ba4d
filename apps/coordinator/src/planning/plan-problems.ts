/**
 * Checks a cluster's configuration against the active fleet policy. Reports each plan field that violates the policy,
 * and warns about schedules that do not fit. This lets operators see problems before a round is due.
 */
import { type Condition } from '@secagg/conditions/condition';
import { rhoToEpsilon } from '@secagg/dp-noise';
import { unitsToRho } from '@secagg/dp-noise/internal/accountant/round-cost';
import { windowMs } from '@secagg/dp-noise/internal/ledger/allocation';
import { DAY_MS } from '@secagg/dp-noise/internal/ledger/state';
import { ConfigError } from '@secagg/host/settings/read-settings';
import { type CheckName } from '@secagg/protocol/internal/core/checks/check';
import { clusterLedger } from '@secagg/protocol/internal/core/coordinator/ledger';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { type FleetView, leastColluders } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { clusterBudget } from '@secagg/protocol/internal/core/round/budget';
import { findScheduleProblem } from '@secagg/protocol/internal/core/round/schedule-advice';
import { getHighestMinimum } from '@secagg/protocol/internal/core/router/round-bounds';
import { type ClusterPolicy, SecaggError } from '@secagg/schema';
import { type ClusterPlan, type TriggeredCluster } from '../cluster-config';
import { rosterTooSmall } from '../conditions/router-conditions';
import { scheduleExceedsBudget, type ScheduleMisfit } from '../conditions/schedule-conditions';
import { eligibleRouters, findCluster, requireCluster } from '../fleet/routers';
import { estimateCost, getAssumedColluders, getConfiguredUnits, getTargetUnits } from './round-cost';
import { describeConversion, isUnconverted, withSignedUnit } from './conversion';
import { getActiveDuration } from './duration';
import { withRosterLimit } from './participant-limit';
import { withPeriodMinimum } from './periods';
import { predictRoundSize } from './round-size';

interface PlanProblem {
  /** The field's path, relative to the cluster's entry in the configuration. */
  readonly field: string;
  /** Describes the actual value and the policy's limit. */
  readonly text: string;
  readonly check?: CheckName;
}

export const planProblemText = ({ field, text }: PlanProblem): string => `${field}: ${text}`;

/** A plan with the limits of its next round, and the policy that it is checked against. */
interface PlanContext {
  readonly view: FleetView;
  readonly plan: ClusterPlan;
  readonly policy: ClusterPolicy;
  /** How messages refer to the policy. */
  readonly policyName: string;
}

/** A condition that the policy imposes on one field of a plan. */
interface Requirement {
  readonly isMet: boolean;
  readonly check: CheckName;
  readonly field: string;
  /** The field's value, as the message shows it. */
  readonly value: unknown;
  readonly explanation: string;
}

/**
 * Returns the ways in which a plan violates the policy, or an empty list. Does not check the remaining budget. The plan
 * of an unconverted cluster has no problems, because its coordinator must start so that the conversion can read from it.
 */
export function planProblems(view: FleetView, configured: ClusterPlan): PlanProblem[] {
  if (isUnconverted(view, configured)) return [];
  const plan = withPeriodMinimum(view, withRosterLimit(view, withSignedUnit(configured)));
  const policy = findCluster(view, plan.cluster);
  const policyName = `the policy (version ${view.policy.version})`;
  if (!policy) return [{ field: 'cluster', text: `${plan.cluster} is not listed in ${policyName}` }];

  const context: PlanContext = { view, plan, policy, policyName };
  const requirements = [
    ...listLimitRequirements(context),
    getDurationRequirement(context, getActiveDuration(view, configured)),
    ...listPeriodRequirements(context),
    ...listLayoutRequirements(context),
    ...listNoiseRequirements(context),
  ];
  const problems = requirements
    .filter(({ isMet }) => !isMet)
    .map(({ field, value, explanation, check }) => ({ field, text: `${String(value)}: ${explanation}`, check }));
  // Check the cost only if the values that it depends on are valid.
  return problems.length > 0 ? problems : listCostProblems(context);
}

function listLimitRequirements({ plan, policy, policyName }: PlanContext): Requirement[] {
  const { minParticipantsPerGroup, privacy } = plan;
  return [
    {
      isMet: minParticipantsPerGroup >= policy.min_participants_per_group,
      check: 'policy.min_participants',
      field: 'minParticipantsPerGroup',
      value: minParticipantsPerGroup,
      explanation: `${policyName} requires at least ${policy.min_participants_per_group}`,
    },
    {
      isMet: policy.privacy_units.includes(privacy.unit),
      check: 'policy.privacy_unit',
      field: 'privacy.unit',
      value: privacy.unit,
      explanation: `${policyName} allows ${policy.privacy_units.join(', ')}`,
    },
    {
      isMet: privacy.deltaInverse >= policy.min_delta_inverse,
      check: 'policy.delta',
      field: 'privacy.deltaInverse',
      value: privacy.deltaInverse,
      explanation: `${policyName} requires at least ${policy.min_delta_inverse}`,
    },
  ];
}

/** @param activeMs The duration that a round would announce, which can exceed the configured one. */
function getDurationRequirement({ view, plan, policyName }: PlanContext, activeMs: number): Requirement {
  const { durationMs } = plan;
  const epochMs = view.policy.committee.max_epoch_ms;
  return {
    isMet: activeMs <= epochMs,
    check: 'epoch.lifetime',
    field: 'durationMs',
    value: activeMs === durationMs ? durationMs : `${durationMs} (${activeMs} with the signed pairs)`,
    explanation: `${policyName} limits epochs to ${epochMs} ms, and a round must fit in one epoch`,
  };
}

function listPeriodRequirements({ plan, policy, policyName }: PlanContext): Requirement[] {
  if (!policy.periods) return [];
  const { maxParticipants, minParticipantsPerGroup } = plan;
  return [
    {
      isMet: maxParticipants >= minParticipantsPerGroup,
      check: 'period.participants',
      field: 'maxParticipants',
      value: maxParticipants,
      explanation: `${policyName} requires at least ${minParticipantsPerGroup}; remove this setting so that it follows the roster`,
    },
  ];
}

function listLayoutRequirements({ plan, policy: { layout }, policyName }: PlanContext): Requirement[] {
  const { watch } = plan;
  const check = 'policy.layout';
  if (!layout) return [];
  return [
    {
      isMet: !watch || layout.measures.includes('quality'),
      check,
      field: 'watch',
      value: watch?.models,
      explanation: `requires the measure quality, which ${policyName} omits`,
    },
  ];
}

function listNoiseRequirements({ view, plan, policy, policyName }: PlanContext): Requirement[] {
  const { privacy, minParticipantsPerGroup } = plan;
  const hasNoise = privacy.rho !== 'unsafe-none';
  // Corrupt committee members count as colluders because they know their own noise, which matters only with noise.
  const minColluders = hasNoise ? leastColluders(view.policy.committee, policy) : policy.min_assumed_colluders;
  const colluders = privacy.assumedColluders === undefined ? minColluders : getAssumedColluders(view, plan);
  return [
    {
      isMet: hasNoise || policy.unsafe_no_noise,
      check: 'policy.noise',
      field: 'privacy.rho',
      value: 'unsafe-none',
      explanation: `${policyName} does not allow rounds without noise`,
    },
    {
      isMet: colluders >= minColluders,
      check: 'policy.colluders',
      field: 'privacy.assumedColluders',
      value: colluders,
      explanation:
        `${policyName} requires at least ${minColluders}, ` +
        'counting corrupt committee members that may also be routers in the cluster',
    },
    {
      isMet: colluders < minParticipantsPerGroup,
      check: 'policy.colluders',
      field: 'minParticipantsPerGroup',
      value: minParticipantsPerGroup,
      explanation: `no honest router remains if ${colluders} are assumed to collude (set by privacy.assumedColluders or ${policyName})`,
    },
  ];
}

/** Reports a requested round that would cost more than the policy allows, or a round that cannot be planned at all. */
function listCostProblems({ view, plan, policy, policyName }: PlanContext): PlanProblem[] {
  const { privacy } = plan;
  const field = `privacy.${privacy.givenAs ?? 'rho'}`;
  try {
    const { chargeUnits = 0 } = predictRoundSize(view, plan);
    if (chargeUnits <= policy.max_round_rho_units) return [];
    const cost = formatCost(chargeUnits, privacy.deltaInverse);
    const limit = formatCost(policy.max_round_rho_units, privacy.deltaInverse);
    const text = `a round would cost ${cost}, but ${policyName} allows at most ${limit}`;
    return [{ field, text, check: 'policy.noise_floor' }];
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    const isPrivacyProblem = error.details.privacy !== undefined;
    return [{ field: isPrivacyProblem ? field : (error.details.path ?? 'fields'), text: error.message }];
  }
}

function formatCost(units: number, deltaInverse: number): string {
  const formatNumber = (value: number) => String(Number(value.toPrecision(4)));
  const rho = unitsToRho(units);
  const delta = 1 / deltaInverse;
  return `epsilon ${formatNumber(rhoToEpsilon(rho, delta))} at delta ${formatNumber(delta)} (rho ${formatNumber(rho)})`;
}

/**
 * Throws `policy` for the first field that violates the policy, with the same text as the readiness check. Layout
 * problems are left for the layout code to report.
 */
export function assertPlanAllowed(view: FleetView, plan: ClusterPlan): void {
  if (isUnconverted(view, plan)) throw new SecaggError('policy', describeConversion(plan), { check: 'policy.layout' });
  const problem = planProblems(view, plan).find(({ field, check }) => check !== undefined || field === 'cluster');
  if (!problem) return;
  const details = { path: problem.field, check: problem.check };
  throw new SecaggError('policy', `the round's plan violates the fleet policy: ${planProblemText(problem)}`, details);
}

/**
 * Throws `insufficient_participants` if every node would decline the plan's minimum. This is not a violation of the
 * policy, so a coordinator with such a plan still starts, and waits for more routers to join.
 */
export function assertMinimumAccepted(
  view: FleetView,
  { cluster, minParticipantsPerGroup: minimum }: ClusterPlan,
): void {
  if (minimum <= getHighestMinimum(view, requireCluster(view, cluster))) return;
  const { detail } = rosterTooSmall({ needed: minimum, admitted: eligibleRouters(view, cluster).length });
  throw new SecaggError('insufficient_participants', `${detail}; admit more routers, or lower the minimum`);
}

/** Throws a ConfigError that lists every field of every plan that violates the fleet policy. */
export function checkPlans(view: FleetView, clusters: readonly { readonly plan: ClusterPlan }[]): void {
  const violations = clusters.flatMap(({ plan }, index) =>
    planProblems(view, plan).map((problem) => `clusters.${index}.${planProblemText(problem)}`),
  );
  if (violations.length > 0) throw new ConfigError(violations.join('\n'));
}

/** Returns the problems with a cluster's plan or, if there are none, the warnings about its schedule. */
export function listWarnings(state: CoordinatorState, triggered: TriggeredCluster): string[] {
  const problems = planProblems(state.view, triggered.plan).map(planProblemText);
  return problems.length > 0 ? problems : scheduleWarnings(state, triggered);
}

/** Returns warnings about a cluster's schedule. The list is empty if the cluster is not in the policy. */
export function scheduleWarnings(state: CoordinatorState, triggered: TriggeredCluster, isJoining = false): string[] {
  const plan = withPeriodMinimum(state.view, triggered.plan);
  if (!findCluster(state.view, plan.cluster)) return [];
  if (isUnconverted(state.view, plan)) return [describeConversion(plan)];
  const routers = eligibleRouters(state.view, plan.cluster).length;
  const needed = plan.minParticipantsPerGroup;
  return [
    ...(routers < needed && !isJoining ? [rosterTooSmall({ needed, admitted: routers }).detail] : []),
    ...warnAboutLoweredCost(state.view, plan),
    ...checkBudget(state, triggered).map(({ detail, options }) => (options ? `${detail}. ${options}` : detail)),
  ];
}

function warnAboutLoweredCost(view: FleetView, plan: ClusterPlan): string[] {
  const { givenAs = 'rho', deltaInverse } = plan.privacy;
  const configuredUnits = getConfiguredUnits(plan.privacy) ?? 0;
  const units = getTargetUnits(view, plan) ?? 0;
  if (units === configuredUnits) return [];
  return [
    `privacy.${givenAs}: rounds cost ${formatCost(units, deltaInverse)}, which is the limit of the policy ` +
      `(version ${view.policy.version}), instead of the planned ${formatCost(configuredUnits, deltaInverse)}`,
  ];
}

/** Returns the problems with a cluster's budget, for the overview. */
export const listScheduleProblems = (state: CoordinatorState, triggered: TriggeredCluster): Condition[] =>
  checkBudget(state, triggered).map(scheduleExceedsBudget);

function checkBudget(state: CoordinatorState, { plan, trigger }: TriggeredCluster): ScheduleMisfit[] {
  const policy = requireCluster(state.view, plan.cluster);
  const { rho, unit, deltaInverse } = plan.privacy;
  const { maxRounds = Infinity } = plan;
  const budget = clusterBudget(policy);
  if (rho === 'unsafe-none' || trigger.kind === 'manual') return [];
  const everyMs = trigger.kind === 'interval' ? trigger.everyMs : Math.max(1, trigger.atMostEveryMs);
  if (typeof rho === 'object' && rho.kind !== 'fixed') {
    if (budget.protects === 'event')
      return [
        {
          detail:
            `the policy applies the budget to single requests (\`event\`), so the \`${rho.kind}\` allocation ` +
            'has nothing to spread over rounds; every round costs ' +
            `${rho.kind === 'horizon' ? 'the entire' : 'the same fraction of the'} per-request budget`,
        },
      ];
    return rho.kind === 'horizon' && rho.rounds < maxRounds ? checkHorizon(rho.rounds, budget, everyMs) : [];
  }
  const units = getTargetUnits(state.view, plan) ?? 0;
  try {
    const cost = estimateCost(state.view, plan, units, clusterLedger(state, plan.cluster).settled);
    const advice = findScheduleProblem({ budget, unit, delta: 1 / deltaInverse, ...cost, everyMs });
    if (!advice || advice.rounds_possible >= maxRounds) return [];
    const condition = trigger.kind === 'waiting' ? 'at the highest rate that the trigger allows: ' : '';
    return [{ detail: condition + advice.detail, options: advice.action }];
  } catch (error) {
    if (error instanceof SecaggError) return [{ detail: `cannot plan a round: ${error.message}` }];
    throw error;
  }
}

/** Warns if the schedule has more rounds per window than the `horizon` allocation funds. */
function checkHorizon(rounds: number, { window }: ReturnType<typeof clusterBudget>, everyMs: number): ScheduleMisfit[] {
  const scheduledRounds = window === 'lifetime' ? Infinity : Math.ceil(windowMs(window.days) / everyMs);
  if (rounds >= scheduledRounds) return [];
  const days = Number(((rounds * everyMs) / DAY_MS).toPrecision(2));
  return [
    {
      detail:
        `the \`horizon\` allocation covers ${rounds} rounds, but the schedule has ` +
        `${scheduledRounds === Infinity ? 'an unlimited number' : `${scheduledRounds} per window`}; ` +
        `rounds will be rejected ${days} days after the first`,
    },
  ];
}
