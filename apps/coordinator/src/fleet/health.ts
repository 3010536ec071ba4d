/**
 * Decides whether the fleet can produce its next result on time. Every problem with the severity `broken` comes from
 * here, so `secagg status`, the dashboard and the paging alert agree. Nothing here reads the store.
 */
import { type Condition, getVerdict } from '@secagg/conditions';
import { type Overview } from '@secagg/coordinator-api';
import { quorum } from '@secagg/crypto';
import { type CoordinatorState, epochInForce, freshnessOf, pastRounds, waitingEnrolments } from '@secagg/protocol';
import { countRouters } from '@secagg/protocol/internal';
import { type ClusterPolicy } from '@secagg/schema';
import { type TriggeredCluster } from '../cluster-config';
import { formatTime } from '../conditions/format';
import { inCluster } from '../conditions/render';
import { checkAdvancingMarks } from '../rounds/advancing-marks';
import { buildBudgetReport } from '../rounds/budget';
import { explainWait, listObstacles, type NextFacts } from '../rounds/obstacles';
import { checkOverdue } from '../rounds/overdue';
import { checkParticipantLimit } from '../rounds/participant-limit';
import { hasPeriods, listExpectedRouters, withPeriodMinimum } from '../rounds/periods';
import { listScheduleProblems } from '../rounds/plan-problems';
import { checkClosedPairs } from '../rounds/quiet-schedule';
import { type RouteParts } from '../routes/route';
import { type Attendance, checkAttendance } from './attendance';
import { checkFleet } from './fleet-actions';
import { eligibleRouters } from './routers';

type Sources = Pick<
  RouteParts,
  'clusters' | 'contacts' | 'memberLiveness' | 'readiness' | 'routerActivity' | 'triggers' | 'waiting'
>;

export interface ClusterHealth extends NextFacts {
  readonly policy: ClusterPolicy;
  readonly conditions: readonly Condition[];
  /** True if the next result cannot be produced or is overdue. */
  readonly isBlocked: boolean;
}

interface Health extends Pick<Overview, 'committee' | 'epoch'> {
  /** The conditions of the whole fleet. */
  readonly conditions: readonly Condition[];
  readonly clusters: readonly ClusterHealth[];
}

const isBroken = (conditions: readonly Condition[]): boolean => getVerdict(conditions) === 'broken';

/** @param withParties Whether the caller may see which parties are present and which are missing. */
export function assessHealth(state: CoordinatorState, sources: Sources, withParties: boolean, nowMs: number): Health {
  const { view } = state;
  const { size, threshold, candidates } = view.policy.committee;
  const committee = { seats: size, to_decide: quorum(size, threshold), to_open: threshold };
  const epoch = describeCommittee(state, sources, nowMs);
  const facts = {
    approvals: waitingEnrolments(state, nowMs).map(({ enrolment }) => enrolment.id),
    absentCandidates: candidates.filter((id) => !sources.memberLiveness.get(id, nowMs).isAnswering),
    freshness: freshnessOf(state, nowMs),
  };
  const conditions = [
    ...sources.readiness.listConditions(),
    ...checkFleet({ ...facts, view, epoch, committee, nowMs }, withParties),
  ];
  const clusters = view.policy.clusters.map((policy) => {
    const isBlockedByFleet = isBroken(
      conditions.filter(({ reason }) => affectsCluster(state, sources, reason, policy)),
    );
    return assessCluster(state, sources, policy, { withParties, isBlockedByFleet, nowMs });
  });
  return { committee, epoch, conditions, clusters };
}

/** Some readiness problems concern only certain clusters, and the others continue to run rounds. */
function affectsCluster({ view }: CoordinatorState, sources: Sources, reason: string, policy: ClusterPolicy): boolean {
  switch (reason) {
    case 'plan_conflict':
      return Boolean(sources.readiness.getPlanProblems(view).get(policy.cluster)?.length);
    case 'members_unknown':
      return policy.members.some((id) => !view.certificates.has(id));
    case 'cluster_unknown':
      // The unknown cluster's plan was probably meant for a cluster that has none.
      return sources.clusters.get(policy.cluster) === undefined;
    default:
      return true;
  }
}

function assessCluster(
  state: CoordinatorState,
  sources: Sources,
  policy: ClusterPolicy,
  { withParties, isBlockedByFleet, nowMs }: { withParties: boolean; isBlockedByFleet: boolean; nowMs: number },
): ClusterHealth {
  const { cluster } = policy;
  const planned = sources.clusters.get(cluster);
  const plan = planned && withPeriodMinimum(state.view, planned.plan);
  const next = sources.triggers.next(cluster);
  const { announced, ended } = pastRounds(state, cluster);
  const budget = planned && buildBudgetReport(state, planned, [], nowMs);
  const isInProgress = announced > ended;
  const facts: NextFacts = {
    cluster,
    isPlanned: planned !== undefined,
    canStart:
      plan !== undefined && !isInProgress && !budget?.refusal && nowMs >= sources.triggers.findManualStart(plan),
    budget,
    scheduleProblems: planned ? listScheduleProblems(state, planned) : [],
    next,
    waiting: withParties ? sources.waiting.countWaiting(cluster) : null,
    needed: plan ? plan.minParticipantsPerGroup * plan.groups : policy.min_participants_per_group,
  };
  const found = listObstacles(facts);
  if (planned && next && next.finishedAfter === undefined) {
    const attendance = countAttendance(state, sources, planned, facts.needed, nowMs);
    if (budget?.refusal?.code !== 'policy') found.unshift(...checkAttendance(attendance, withParties));
    // If several clusters admit every router, only the polls show which routers belong to this one.
    const routers = Math.max(countRouters(state.view, policy), attendance.connected);
    found.push(...checkParticipantLimit(state.view, planned.plan, routers), ...checkClosedPairs(state, planned));
    found.push(...checkAdvancingMarks(state, planned.plan, sources.routerActivity, withParties, nowMs));
    // A known cause has a better remedy than its symptom.
    if (!isBlockedByFleet && !isBroken(found))
      found.unshift(...checkOverdue(state, planned, next, facts.canStart, nowMs));
  }
  const isBlocked = isBlockedByFleet || isBroken(found);
  // A blocked cluster waits for its remedy, and not for its schedule.
  if (!isBlocked) found.push(...explainWait(facts));
  return { ...facts, policy, conditions: inCluster(cluster, found), isBlocked };
}

function countAttendance(
  state: CoordinatorState,
  { contacts, memberLiveness }: Sources,
  { plan, trigger }: TriggeredCluster,
  minimum: number,
  nowMs: number,
): Attendance {
  const routers = hasPeriods(state.view, plan)
    ? listExpectedRouters(state, plan)
    : eligibleRouters(state.view, plan.cluster);
  const absent = routers.filter((router) => !contacts.isPolling(plan.cluster, router, nowMs));
  const missing = new Set(absent.filter((router) => contacts.get(router, nowMs).isConnected === false));
  return {
    needed: Math.max(minimum, trigger.kind === 'waiting' ? trigger.routers : 0),
    admitted: routers.length,
    connected: routers.length - absent.length,
    missing: [...missing],
    awaited: memberLiveness.hasObservedFullWindow(nowMs) ? [] : absent.filter((router) => !missing.has(router)),
  };
}

function describeCommittee(
  state: CoordinatorState,
  { memberLiveness, contacts }: Sources,
  nowMs: number,
): Overview['epoch'] {
  const epoch = epochInForce(state, nowMs);
  if (!epoch) return null;
  memberLiveness.getStatistics(state, nowMs);
  return {
    epoch: epoch.body.epoch,
    not_after: new Date(epoch.body.not_after_ms).toISOString(),
    members: epoch.body.members.map(({ id }) => {
      const contact = contacts.get(id, nowMs);
      const { lastMs = contact.lastMs, isAnswering = contact.isConnected } = memberLiveness.get(id, nowMs);
      const idle = isAnswering === true && memberLiveness.isIdle(id);
      return { party: id, last_seen: formatTime(lastMs), answers: isAnswering ?? null, idle };
    }),
  };
}
