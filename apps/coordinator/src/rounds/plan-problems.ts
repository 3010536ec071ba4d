/**
 * Checks a cluster's configuration against the active fleet policy. Reports each plan field that violates the policy,
 * and warns about schedules that do not fit. This lets operators see problems before a round is due.
 */
import { type Condition } from '@secagg/conditions';
import { DAY_MS, rhoToEpsilon, unitsToRho, windowMs } from '@secagg/dp-noise';
import { ConfigError } from '@secagg/host';
import {
  type CheckName,
  clusterBudget,
  clusterLedger,
  type CoordinatorState,
  type FleetView,
  leastColluders,
} from '@secagg/protocol';
import { findScheduleProblem } from '@secagg/protocol/internal';
import { type ClusterPolicy, SecaggError } from '@secagg/schema';
import { type ClusterPlan, type TriggeredCluster } from '../cluster-config';
import { summarise } from '../conditions/render';
import { rosterTooSmall } from '../conditions/router-conditions';
import { scheduleExceedsBudget, type ScheduleMisfit } from '../conditions/schedule-conditions';
import { eligibleRouters, requireCluster } from '../fleet/routers';
import { estimateCost, getTargetUnits } from './round-cost';
import { getActiveDuration } from './duration';
import { withRosterLimit } from './participant-limit';
import { withPeriodMinimum } from './periods';
import { predictRoundSize } from './round-size';
import { listSamplingWarnings, withActiveInterval } from './sampling';

interface PlanProblem {
  /** The field's path, relative to the cluster's entry in the configuration. */
  readonly field: string;
  /** Describes the actual value and the policy's limit. */
  readonly text: string;
  readonly check?: CheckName;
}

export const planProblemText = ({ field, text }: PlanProblem): string => `${field}: ${text}`;

/** Returns the ways in which a plan violates the policy, or an empty list. Does not check the remaining budget. */
export function planProblems(view: FleetView, configured: ClusterPlan): PlanProblem[] {
  const fleet = view.policy;
  const plan = withPeriodMinimum(view, withRosterLimit(view, configured));
  const policy = fleet.clusters.find(({ cluster }) => cluster === plan.cluster);
  const asks = `the policy (version ${fleet.version})`;
  if (!policy) return [{ field: 'cluster', text: `${plan.cluster} is not listed in ${asks}` }];
  const { privacy, groups, durationMs, minParticipantsPerGroup: least } = plan;
  const { min_participants_per_group: wanted, max_groups: most } = policy;
  const { privacy_units: units, min_delta_inverse: delta } = policy;
  const epochMs = fleet.committee.max_epoch_ms;
  const isNoisy = privacy.rho !== 'unsafe-none';
  const found: PlanProblem[] = [];
  const ask = (isMet: boolean, check: CheckName, field: string, value: unknown, bound: string) => {
    if (!isMet) found.push({ field, text: `${String(value)}: ${bound}`, check });
  };
  const atLeast = `${asks} requires at least`;
  ask(least >= wanted, 'policy.min_participants', 'minParticipantsPerGroup', least, `${atLeast} ${wanted}`);
  ask(groups <= most, 'policy.groups', 'groups', groups, `${asks} allows at most ${most}`);
  const isKnownUnit = units.includes(privacy.unit);
  ask(isKnownUnit, 'policy.privacy_unit', 'privacy.unit', privacy.unit, `${asks} allows ${units.join(', ')}`);
  const { deltaInverse } = privacy;
  ask(deltaInverse >= delta, 'policy.delta', 'privacy.deltaInverse', deltaInverse, `${atLeast} ${delta}`);
  const lifetime = `${asks} limits epochs to ${epochMs} ms, and a round must fit in one epoch`;
  const activeMs = getActiveDuration(view, configured);
  const duration = activeMs === durationMs ? durationMs : `${durationMs} (${activeMs} with the signed pairs)`;
  ask(activeMs <= epochMs, 'epoch.lifetime', 'durationMs', duration, lifetime);
  if (policy.periods) {
    ask(groups === 1, 'period.participants', 'groups', groups, `${asks} has periods, which require one group`);
    ask(
      plan.maxParticipants >= least,
      'period.participants',
      'maxParticipants',
      plan.maxParticipants,
      `${atLeast} ${least}; remove this setting so that it follows the roster`,
    );
  }
  if (policy.layout) {
    const { combination = 'sum', watch } = plan;
    ask(
      combination === 'sum',
      'policy.layout',
      'combination',
      combination,
      `${asks} signs a layout, which requires sum`,
    );
    const canCompare = !watch || policy.layout.measures.includes('quality');
    ask(canCompare, 'policy.layout', 'watch', watch?.models, `requires the measure quality, which ${asks} omits`);
  } else if (plan.watch) {
    const hasQuality = plan.fields.some(({ name }) => name === 'quality');
    ask(hasQuality, 'policy.layout', 'watch', plan.watch.models, 'requires fields.quality');
  }
  const mayBeExact = isNoisy || policy.unsafe_no_noise;
  ask(mayBeExact, 'policy.noise', 'privacy.rho', 'unsafe-none', `${asks} does not allow rounds without noise`);
  const colluders = isNoisy ? leastColluders(fleet.committee, policy) : policy.min_assumed_colluders;
  const assumed = privacy.assumedColluders ?? colluders;
  const needed =
    `${asks} requires at least ${colluders}, ` +
    'counting corrupt committee members that may also be routers in the cluster';
  ask(assumed >= colluders, 'policy.colluders', 'privacy.assumedColluders', assumed, needed);
  const dishonest = `no honest router remains if ${assumed} are assumed to collude (set by privacy.assumedColluders or ${asks})`;
  ask(assumed < least, 'policy.colluders', 'minParticipantsPerGroup', least, dishonest);
  // Check the noise only if the values that it depends on are valid.
  return found.length > 0 ? found : noiseProblems(plan, view, policy, asks);
}

function noiseProblems(plan: ClusterPlan, view: FleetView, policy: ClusterPolicy, asks: string): PlanProblem[] {
  const { privacy } = plan;
  const field = `privacy.${privacy.givenAs ?? 'rho'}`;
  try {
    const { chargeUnits = 0 } = predictRoundSize(view, plan);
    if (chargeUnits <= policy.max_round_rho_units) return [];
    const [cost, most] = [chargeUnits, policy.max_round_rho_units].map((units) =>
      costText(units, privacy.deltaInverse),
    );
    const text = `a round would cost ${cost}, but ${asks} allows at most ${most}`;
    return [{ field, text, check: 'policy.noise_floor' }];
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    const isPrivacyProblem = error.details.privacy !== undefined;
    return [{ field: isPrivacyProblem ? field : (error.details.path ?? 'fields'), text: error.message }];
  }
}

function costText(units: number, deltaInverse: number): string {
  const short = (value: number) => String(Number(value.toPrecision(4)));
  const rho = unitsToRho(units);
  const delta = 1 / deltaInverse;
  return `epsilon ${short(rhoToEpsilon(rho, delta))} at delta ${short(delta)} (rho ${short(rho)})`;
}

/**
 * Throws `policy` for the first field that violates the policy, with the same text as the readiness check. Layout
 * problems are left for the layout code to report.
 */
export function assertPlanAllowed(view: FleetView, plan: ClusterPlan): void {
  const problem = planProblems(view, plan).find(({ field, check }) => check !== undefined || field === 'cluster');
  if (!problem) return;
  const details = { path: problem.field, check: problem.check };
  throw new SecaggError('policy', `the round's plan violates the fleet policy: ${planProblemText(problem)}`, details);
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
  if (!state.view.policy.clusters.some(({ cluster }) => cluster === plan.cluster)) return [];
  const routers = eligibleRouters(state.view, plan.cluster).length;
  const needed = plan.groups * plan.minParticipantsPerGroup;
  return [
    ...(routers < needed && !isJoining ? [rosterTooSmall({ needed, admitted: routers }).detail] : []),
    ...listSamplingWarnings(state.view, triggered.plan)
      .map(summarise)
      .map(({ detail, action }) => `${detail}; ${action}`),
    ...checkBudget(state, triggered).map(({ detail, options }) => (options ? `${detail}. ${options}` : detail)),
  ];
}

/** Returns the problems with a cluster's sampling and budget, for the overview. */
export const listScheduleProblems = (state: CoordinatorState, triggered: TriggeredCluster): Condition[] => [
  ...listSamplingWarnings(state.view, triggered.plan),
  ...checkBudget(state, triggered).map(scheduleExceedsBudget),
];

function checkBudget(state: CoordinatorState, { plan, trigger }: TriggeredCluster): ScheduleMisfit[] {
  const policy = requireCluster(state.view, plan.cluster);
  const { rho, unit, deltaInverse } = plan.privacy;
  const { maxRounds = Infinity } = plan;
  const budget = clusterBudget(policy);
  if (rho === 'unsafe-none' || trigger.kind === 'manual') return [];
  const everyMs =
    trigger.kind === 'interval'
      ? withActiveInterval(state.view, plan, trigger).everyMs
      : Math.max(1, trigger.atMostEveryMs);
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
  const units = getTargetUnits(plan.privacy) ?? 0;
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
  const wanted = window === 'lifetime' ? Infinity : Math.ceil(windowMs(window.days) / everyMs);
  if (rounds >= wanted) return [];
  const days = Number(((rounds * everyMs) / DAY_MS).toPrecision(2));
  return [
    {
      detail:
        `the \`horizon\` allocation covers ${rounds} rounds, but the schedule has ` +
        `${wanted === Infinity ? 'an unlimited number' : `${wanted} per window`}; ` +
        `rounds will be rejected ${days} days after the first`,
    },
  ];
}
