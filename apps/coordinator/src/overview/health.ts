/**
 * Decides whether the fleet can produce its next result on time. Every problem with the severity `broken` comes from
 * here, so `secagg status`, the dashboard and the paging alert agree. Nothing here reads the store.
 */
import { type Condition } from '@secagg/conditions/condition';
import { type Overview } from '@secagg/coordinator-api/coordinator/replies';
import { quorum } from '@secagg/crypto/internal/replication/committee';
import { waitingEnrolments } from '@secagg/protocol/internal/core/coordinator/enrolments';
import { epochInForce } from '@secagg/protocol/internal/core/coordinator/epochs';
import { isSkippedEpoch } from '@secagg/protocol/internal/core/coordinator/numbering';
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { freshnessOf } from '@secagg/protocol/internal/core/fleet/freshness';
import { findOnlineKey } from '@secagg/protocol/internal/core/fleet/lifetimes';
import { countRouters } from '@secagg/protocol/internal/core/round/periods';
import { type ClusterPolicy } from '@secagg/schema';
import { type TriggeredCluster } from '../cluster-config';
import { formatTime } from '../conditions/format';
import { inCluster } from '../conditions/render';
import { clusterUnconverted, outcomeNotStored } from '../conditions/service-conditions';
import { type MemberLiveness } from '../fleet/member-liveness';
import { type RouterActivity } from '../fleet/router-activity';
import { type WaitingRouters } from '../fleet/waiting-routers';
import { type Readiness } from '../monitoring/readiness';
import { type LiveClusters } from '../planning/clusters';
import { type UnstoredRounds } from '../rounds/unstored-rounds';
import { checkAdvancingMarks } from '../schedule/advancing-marks';
import { buildBudgetReport } from '../planning/budget';
import { isUnconverted } from '../planning/conversion';
import { type NextRound } from '../schedule/next-round';
import { explainWait, listObstacles, type NextFacts } from '../schedule/obstacles';
import { checkOverdue } from '../schedule/overdue';
import { checkParticipantLimit } from '../planning/participant-limit';
import { findNextPeriod, hasPeriods, listExpectedRouters, withPeriodMinimum } from '../planning/periods';
import { listScheduleProblems } from '../planning/plan-problems';
import { checkClosedPairs } from '../schedule/quiet-schedule';
import { type RoundTriggers } from '../schedule/start-rounds';
import { assessNextRound, type RoundFacts, type RouterState } from './round-outlook';
import { type Contacts, listNodes } from '../fleet/contacts';
import { checkFleet } from './fleet-actions';
import { describeWeakenedPolicy } from './weakened-policy';
import { eligibleRouters } from '../fleet/routers';

interface HealthQuery {
  /** Whether the caller may see which parties are present and which are missing. */
  readonly withParties: boolean;
  readonly nowMs: number;
}

export interface ClusterHealth extends NextFacts {
  readonly policy: ClusterPolicy;
  readonly conditions: readonly Condition[];
  readonly canSucceed: boolean;
  /** True if the next result cannot be produced or is overdue. */
  readonly isBlocked: boolean;
}

interface Health extends Pick<Overview, 'committee' | 'epoch'> {
  /** The conditions of the whole fleet. */
  readonly conditions: readonly Condition[];
  readonly clusters: readonly ClusterHealth[];
}

export interface HealthSources extends ClusterSources {
  readonly readiness: Readiness;
}

/** Returns the conditions of the fleet and of each cluster. Call `MemberLiveness.updateIdleMembers` first. */
export function assessHealth(state: CoordinatorState, sources: HealthSources, query: HealthQuery): Health {
  const { withParties, nowMs } = query;
  const { view } = state;
  const { size, threshold, candidates } = view.policy.committee;
  const committee = { seats: size, to_decide: quorum(size, threshold), to_open: threshold };
  const epoch = describeCommittee(state, sources.contacts, sources.memberLiveness, nowMs);
  const fleetFacts = {
    view,
    epoch,
    committee,
    nowMs,
    approvals: waitingEnrolments(state, nowMs).map(({ enrolment }) => enrolment.id),
    absentCandidates: candidates.filter((id) => !sources.memberLiveness.get(id, nowMs).isAnswering),
    rejectingCandidates: sources.memberLiveness.listRejectingCandidates(state, nowMs),
    isRecovering: state.numbering.restoredAtMs !== undefined && isSkippedEpoch(state, state.epoch?.body.epoch ?? 0),
    freshness: freshnessOf(state, nowMs),
    onlineKey: findOnlineKey(state),
  };
  // A wrong clock comes first, because it also makes documents and epochs appear expired.
  const conditions = [
    ...sources.contacts.clocks.check(listNodes(view), view.policy.clock_tolerance_ms, nowMs),
    ...sources.readiness.listConditions(),
    ...checkFleet(fleetFacts, withParties),
  ];
  const clusters = view.policy.clusters.map((policy) => {
    const relevantConditions = conditions.filter(({ reason }) =>
      affectsCluster(state, sources.clusters, sources.readiness, reason, policy),
    );
    return assessCluster(state, sources, policy, { ...query, fleetConditions: relevantConditions });
  });
  return { committee, epoch, conditions, clusters };
}

/** Some readiness problems concern only certain clusters, and the others continue to run rounds. */
function affectsCluster(
  { view }: CoordinatorState,
  clusters: LiveClusters,
  readiness: Readiness,
  reason: string,
  policy: ClusterPolicy,
): boolean {
  switch (reason) {
    case 'plan_conflict':
      return Boolean(readiness.getPlanProblems(view).get(policy.cluster)?.length);
    case 'members_unknown':
      return policy.members.some((id) => !view.certificates.has(id));
    case 'cluster_unknown':
      // The unknown cluster's plan was probably meant for a cluster that has none.
      return clusters.get(policy.cluster) === undefined;
    default:
      return true;
  }
}

interface ClusterSources {
  readonly clusters: LiveClusters;
  readonly contacts: Contacts;
  readonly memberLiveness: MemberLiveness;
  readonly routerActivity: RouterActivity;
  readonly triggers: RoundTriggers;
  readonly unstored: UnstoredRounds;
  readonly waiting: WaitingRouters;
}

function assessCluster(
  state: CoordinatorState,
  sources: ClusterSources,
  policy: ClusterPolicy,
  { fleetConditions, ...query }: HealthQuery & { readonly fleetConditions: readonly Condition[] },
): ClusterHealth {
  const facts = describeNextRound(state, sources.clusters, sources.triggers, sources.waiting, policy, query);
  const { cluster, next, canStart } = facts;
  const planned = sources.clusters.get(cluster);
  const needsConversion = planned !== undefined && isUnconverted(state.view, planned.plan);
  const conditions = needsConversion ? [clusterUnconverted({ cluster })] : listObstacles(facts);
  const unstored = sources.unstored.findOverdue(cluster);
  if (unstored) conditions.unshift(outcomeNotStored(unstored));
  const expectsMoreRounds = planned && !needsConversion && next && next.finishedAfter === undefined;
  let attendance: Pick<RoundFacts, 'needed' | 'routers'> = { needed: facts.needed, routers: undefined };
  if (expectsMoreRounds) {
    const routers = describeRouters(state, sources, planned, facts, query.nowMs);
    const needed = Math.max(facts.needed, planned.trigger.kind === 'waiting' ? planned.trigger.routers : 0);
    // Attendance is irrelevant while the policy rejects the planned round.
    if (facts.budget?.refusal?.code !== 'policy') attendance = { needed, routers };
    // If several clusters admit every router, only the polls show which routers belong to this one.
    const connected = routers.filter(({ presence }) => presence === 'connected').length;
    conditions.push(
      ...checkParticipantLimit(state.view, planned.plan, Math.max(countRouters(state.view, policy), connected)),
      ...checkClosedPairs(state, planned),
      ...checkAdvancingMarks(state, planned.plan, sources.routerActivity, query.withParties, query.nowMs),
    );
  }
  const outlook = assessNextRound(
    {
      ...attendance,
      policy: describeWeakenedPolicy(state.view, policy.cluster),
      obstacles: [...fleetConditions, ...conditions],
    },
    query.withParties,
  );
  // Report an overdue result only if its cause is unknown, because a cause has a better remedy than its symptom.
  const overdue =
    expectsMoreRounds && outlook.canSucceed ? checkOverdue(state, planned, next, canStart, query.nowMs) : [];
  conditions.unshift(...overdue, ...outlook.conditions);
  const isBlocked = !outlook.canSucceed || overdue.length > 0;
  // A blocked cluster waits for its remedy, and not for its schedule.
  if (!isBlocked) conditions.push(...explainWait(facts));
  return { ...facts, policy, conditions: inCluster(cluster, conditions), canSucceed: outlook.canSucceed, isBlocked };
}

/** Collects the facts about a cluster's next round. A cluster that has no plan has no next round. */
function describeNextRound(
  state: CoordinatorState,
  clusters: LiveClusters,
  triggers: RoundTriggers,
  waiting: WaitingRouters,
  policy: ClusterPolicy,
  { withParties, nowMs }: HealthQuery,
): NextFacts & { readonly next: NextRound | undefined } {
  const { cluster } = policy;
  const planned = clusters.get(cluster);
  const plan = planned && withPeriodMinimum(state.view, planned.plan);
  const next = triggers.next(cluster);
  const budget = planned && buildBudgetReport(state, planned, [], nowMs);
  const { announced, ended } = pastRounds(state, cluster);
  const isInProgress = announced > ended;
  return {
    cluster,
    isPlanned: planned !== undefined,
    canStart: plan !== undefined && !isInProgress && !budget?.refusal && nowMs >= triggers.findManualStart(plan),
    budget,
    scheduleProblems: planned ? listScheduleProblems(state, planned) : [],
    next,
    waiting: withParties ? waiting.countWaiting(cluster) : null,
    needed: plan ? plan.minParticipantsPerGroup : policy.min_participants_per_group,
  };
}

/** Describes the routers that the cluster's next round expects. */
function describeRouters(
  state: CoordinatorState,
  { contacts, memberLiveness, routerActivity }: ClusterSources,
  { plan }: TriggeredCluster,
  { budget }: NextFacts,
  nowMs: number,
): RouterState[] {
  const { cluster } = plan;
  const findPresence = (router: string): RouterState['presence'] => {
    if (contacts.isPolling(cluster, router, nowMs)) return 'connected';
    // An absent router is missing if it is known to be disconnected. Shortly after a start, the others are still awaited.
    if (contacts.get(router, nowMs).isConnected === false) return 'missing';
    return memberLiveness.hasObservedFullWindow(nowMs) ? 'elsewhere' : 'awaited';
  };
  const ids = hasPeriods(state.view, plan) ? listExpectedRouters(state, plan) : eligibleRouters(state.view, cluster);
  const routers = ids.map((router) => {
    const decline = contacts.findDecline(state.view, cluster, router, nowMs);
    // If the cluster's budget is spent, so is every node's, and `budget_exhausted` reports when they refill.
    return {
      router,
      presence: findPresence(router),
      decline: decline === 'budget' && budget?.refusal ? undefined : decline,
    };
  });
  // The period suits enough routers, so it can cause a shortage only if some of those decline.
  if (!routers.some(({ decline }) => decline)) return routers;
  const marks = routerActivity.listMarks(cluster, nowMs);
  const period = findNextPeriod(state, plan, marks);
  const punctual = new Set(period?.routers ?? ids);
  return routers.map((entry) => ({ ...entry, isLate: marks.has(entry.router) && !punctual.has(entry.router) }));
}

/** Returns the active epoch and the state of its members, or null if there is no such epoch. */
function describeCommittee(
  state: CoordinatorState,
  contacts: Contacts,
  memberLiveness: MemberLiveness,
  nowMs: number,
): Overview['epoch'] {
  const epoch = epochInForce(state, nowMs);
  if (!epoch) return null;
  return {
    epoch: epoch.body.epoch,
    not_after: new Date(epoch.body.not_after_ms).toISOString(),
    members: epoch.body.members.map(({ id }) => {
      const contact = contacts.get(id, nowMs);
      const polls = memberLiveness.get(id, nowMs);
      // If no poll for committee work has been seen, rely on the member's other contacts.
      const lastMs = polls.lastMs ?? contact.lastMs;
      const isAnswering = polls.isAnswering ?? contact.isConnected;
      const idle = isAnswering === true && memberLiveness.isIdle(id);
      return { party: id, last_seen: formatTime(lastMs), answers: isAnswering ?? null, idle };
    }),
  };
}
