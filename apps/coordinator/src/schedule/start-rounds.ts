/**
 * Starts rounds on a schedule, or when enough routers are waiting. manual-start.ts handles an operator's request.
 * {@link RoundTriggers.findStart} decides when the next round starts, for both the timer and the status.
 */
import { asSecaggError } from '@secagg/http/problem';
import { announceRound } from '@secagg/protocol/internal/core/coordinator/announce-round';
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { type CoordinatorEvent, type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { type Step } from '@secagg/protocol/internal/core/role';
import { type ProblemCode, type SecaggError, type Signed } from '@secagg/schema';
import { clamp } from '@secagg/schema/internal/clamp';
import { isFinalPhase } from '@secagg/schema/internal/final-phase';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { type ClusterPlan, type Trigger, type TriggeredCluster } from '../cluster-config';
import { type RuntimeState } from '../state/runtime-state';
import { type WaitingRouters } from '../fleet/waiting-routers';
import { TASKS } from '../tasks';
import { withAdaptiveMinimum } from '../planning/adaptive-minimum';
import { planCarrying } from '../planning/carry';
import { withTargetCost } from '../planning/round-cost';
import { isUnconverted, withSignedUnit } from '../planning/conversion';
import { getActiveDuration } from '../planning/duration';
import { collectingRounds } from '../state/live-rounds';
import { type UnstoredRounds } from '../rounds/unstored-rounds';
import { nextDue, type NextRound, type Deferral, type Situation, waitsFor } from './next-round';
import { withRosterLimit } from '../planning/participant-limit';
import { PeriodWaits } from './period-wait';
import { findNextPeriod, type Marks, requireStart, withPeriodMinimum } from '../planning/periods';
import { assertMinimumAccepted, assertPlanAllowed } from '../planning/plan-problems';
import { isAwaitingReconnection, isAwaitingResult, isScheduleFinished } from './vector-schedule';

/** The delay after a failed start (no epoch yet, budget exhausted), because an immediate retry would fail too. */
const RETRY_DELAY_MS = 1000;
/** These errors are failures of the coordinator itself. The status has its own condition for each of the others. */
const TASK_ERRORS: readonly ProblemCode[] = ['internal', 'unavailable'];

interface RoundStart {
  /** The time that the trigger chooses. */
  readonly scheduledMs: number;
  /** The time after any wait for the round's period and its routers. */
  readonly atMs: number;
  readonly deferral: Deferral | undefined;
}

export class RoundTriggers {
  private readonly notBeforeMs = new Map<string, number>();
  private readonly lastErrors = new Map<string, ProblemCode>();
  /** The clusters whose next announcement is being written to the journal. */
  private readonly starting = new Set<string>();
  /** How many routers were waiting at each cluster's last announcement. Unknown for rounds before startup. */
  private readonly waitedAtAnnouncement = new Map<string, number>();
  private readonly reportedDeferrals = new Map<string, Deferral['reason'] | undefined>();
  private readonly waits: PeriodWaits;
  private readonly startedAtMs: number;

  constructor(
    private readonly runtime: RuntimeState,
    private readonly clusters: readonly TriggeredCluster[],
    private readonly waiting: WaitingRouters,
    /** Called when the fleet's state rejects a round, unless the error is the same as the cluster's previous one. */
    private readonly onStartFailed: (cluster: string, problem: SecaggError) => void,
    /** Called when a cluster's rounds are deferred, resume, or are deferred for a different reason. */
    private readonly onDeferred: (cluster: string, found: Deferral | undefined) => void = () => undefined,
    private readonly listMarks: (cluster: string) => Marks = () => new Map(),
    private readonly unstored?: Pick<UnstoredRounds, 'find' | 'findOverdue'>,
  ) {
    this.startedAtMs = runtime.now();
    this.waits = new PeriodWaits(() => runtime.now(), waiting, listMarks);
    runtime.journal.onEvent((event) => {
      if (event.type !== 'round-announced') return;
      const { cluster } = roundConfigMessage.decode(event.announcement.body);
      this.waitedAtAnnouncement.set(cluster, waiting.countWaiting(cluster));
      // Another replica or an operator may have started it.
      this.lastErrors.delete(cluster);
      runtime.tasks.recordSuccess(TASKS.roundStart, cluster);
    });
  }

  /** Returns the status of a cluster's next round, or undefined if the cluster has no plan. */
  next(cluster: string): NextRound | undefined {
    const { journal, now } = this.runtime;
    const found = this.clusters.find(({ plan }) => plan.cluster === cluster);
    if (!found) return undefined;
    const { state } = journal;
    const { plan, trigger } = found;
    if (isScheduleFinished(state, plan))
      return { finishedAfter: plan.maxRounds, waitsFor: waitsFor(state, cluster, 'manual', { nowMs: now() }, false) };
    if (isUnconverted(state.view, plan))
      return { waitsFor: waitsFor(state, cluster, 'manual', { nowMs: now() }, false) };
    const situation = this.situation(state, cluster);
    if (trigger.kind !== 'interval') return { waitsFor: waitsFor(state, cluster, trigger.kind, situation, false) };
    const start = this.findStart(state, plan, trigger, situation);
    // Too few routers accept any period, so the round waits for routers instead of its interval.
    if (!start) return { waitsFor: waitsFor(state, cluster, 'waiting', situation, false) };
    const { scheduledMs, atMs, deferral } = start;
    return {
      ...(deferral ? { atMs, deferral } : { atMs: Math.max(now(), atMs) }),
      waitsFor: waitsFor(state, cluster, 'interval', situation, deferral !== undefined),
      expectedMs: this.findExpectedStart(state, plan, scheduledMs),
    };
  }

  /**
   * Returns when a cluster's next round starts automatically. Returns undefined if the trigger is manual, the schedule
   * has finished, the cluster is unconverted, or too few routers accept any period. If the round is due, this also
   * starts or continues its wait for absent routers.
   */
  private findStart(
    state: CoordinatorState,
    plan: ClusterPlan,
    trigger: Trigger,
    situation: Situation,
  ): RoundStart | undefined {
    if (trigger.kind === 'manual' || isScheduleFinished(state, plan) || isUnconverted(state.view, plan))
      return undefined;
    // The interval of a vector cluster begins at its result, so it cannot have begun while that result is pending.
    const lastMs = isAwaitingResult(state, plan, situation.nowMs) ? situation.nowMs : situation.lastMs;
    const { atMs: scheduledMs, deferral } =
      trigger.kind === 'interval'
        ? nextDue(state, withPeriodMinimum(state.view, plan), trigger, { ...situation, lastMs })
        : { atMs: lastMs + trigger.atMostEveryMs };
    const atMs = this.waits.findScheduledStart(state, plan, scheduledMs);
    return atMs === Infinity ? undefined : { scheduledMs, atMs, deferral };
  }

  /** Returns from when `secagg round start` is good advice, or Infinity if that is not known yet. */
  findManualStart(plan: ClusterPlan): number {
    const { state } = this.runtime.journal;
    if (this.unstored?.findOverdue(plan.cluster) || isUnconverted(state.view, plan)) return Infinity;
    return this.waits.findManualStart(state, plan);
  }

  /** Allows for one period that the nodes had to begin again, but not for marks that keep advancing. */
  private findExpectedStart(state: CoordinatorState, plan: ClusterPlan, scheduledMs: number): number | undefined {
    const period = findNextPeriod(state, plan, this.listMarks(plan.cluster));
    const { announced, announcedAtMs } = pastRounds(state, plan.cluster);
    if (announced === 0) return period?.dueMs;
    if (!period) return scheduledMs;
    const lengthMs = period.dueMs - period.startMs;
    const regularMs = Math.max(scheduledMs, announcedAtMs + lengthMs);
    // The nodes may have joined rounds until the restore, although the journal lacks them.
    const latestStartMs = Math.max(regularMs, state.numbering.restoredAtMs ?? 0);
    return clamp(period.dueMs, regularMs, latestStartMs + lengthMs);
  }

  /** Starts any rounds that are due. */
  check(): void {
    const { state } = this.runtime.journal;
    for (const { plan, trigger } of this.clusters)
      if (trigger.kind === 'interval') this.reportDeferral(state, plan, trigger);
    for (const { plan, trigger } of this.clusters) if (this.isDue(state, plan, trigger)) void this.run(plan, trigger);
  }

  private situation(state: CoordinatorState, cluster: string): Situation {
    const nowMs = this.runtime.now();
    const atAnnouncement = this.waitedAtAnnouncement.get(cluster);
    return {
      lastMs: findIntervalStart(state, cluster, nowMs),
      waiting: { now: this.waiting.countWaiting(cluster), atAnnouncement },
      refusal: this.unstored?.findOverdue(cluster) ? 'unavailable' : this.lastErrors.get(cluster),
      nowMs,
    };
  }

  /** Reports a change in deferral. Waits while a round is in progress, because its outcome and cost are unknown. */
  private reportDeferral(state: CoordinatorState, plan: ClusterPlan, trigger: Trigger): void {
    const { cluster } = plan;
    for (const { phase, verified: round } of state.rounds.values())
      if (round.config.cluster === cluster && !isFinalPhase(phase)) return;
    const found = this.findStart(state, plan, trigger, this.situation(state, cluster))?.deferral;
    const before = this.reportedDeferrals.get(cluster);
    this.reportedDeferrals.set(cluster, found?.reason);
    if (before !== found?.reason) this.onDeferred(cluster, found);
  }

  private isDue(state: CoordinatorState, plan: ClusterPlan, trigger: Trigger): boolean {
    // Check this first, so that a blocked round does not begin its wait for absent routers here.
    if (this.isBlocked(state, plan, trigger)) return false;
    const situation = this.situation(state, plan.cluster);
    const start = this.findStart(state, plan, trigger, situation);
    // Do not read the clock again, because a start that was still in the future omits the wait for absent routers.
    return start !== undefined && situation.nowMs >= start.atMs;
  }

  /** Returns whether a temporary condition prevents a round, even if its start time has passed. */
  private isBlocked(state: CoordinatorState, plan: ClusterPlan, trigger: Trigger): boolean {
    const nowMs = this.runtime.now();
    const { cluster } = plan;
    const pauseMs = (this.notBeforeMs.get(cluster) ?? 0) - nowMs;
    if (pauseMs > 0 && pauseMs <= RETRY_DELAY_MS) return true;
    if (this.unstored?.find(state, cluster)) return true;
    if (collectingRounds(state, cluster).length > 0 || isAwaitingResult(state, plan, nowMs)) return true;
    if (isAwaitingReconnection(state, plan, trigger, nowMs - this.startedAtMs)) return true;
    const waiting = this.waiting.countWaiting(cluster);
    if (trigger.kind === 'waiting' && waiting < trigger.routers) return true;
    return isAwaitingFirstRouters(state, plan, waiting);
  }

  private async run(plan: ClusterPlan, trigger: Trigger): Promise<void> {
    const { cluster } = plan;
    const { journal, tasks, now } = this.runtime;
    const startedMs = now();
    if (this.starting.has(cluster)) return;
    this.starting.add(cluster);
    try {
      // Check again on the latest state, because another replica may have started the round first.
      await journal.recordIfDue((state) =>
        this.isDue(state, plan, trigger)
          ? createAnnouncementStep(this.runtime, plan, false, this.listMarks(cluster))(state).events
          : [],
      );
    } catch (error) {
      this.notBeforeMs.set(cluster, startedMs + RETRY_DELAY_MS);
      const problem = asSecaggError(error);
      if (TASK_ERRORS.includes(problem.code)) tasks.recordFailure(TASKS.roundStart, error, cluster);
      else if (this.lastErrors.get(cluster) !== problem.code) this.onStartFailed(cluster, problem);
      this.lastErrors.set(cluster, problem.code);
    } finally {
      this.starting.delete(cluster);
    }
  }
}

/** The committee of a new fleet forms while other nodes are still starting. Vector rounds start regardless. */
const isAwaitingFirstRouters = (state: CoordinatorState, plan: ClusterPlan, waiting: number): boolean =>
  !plan.vector && pastRounds(state, plan.cluster).announced === 0 && waiting < plan.minParticipantsPerGroup;

/**
 * Returns the time of the last announcement or the end of the last vector round, whichever is later. Ignores times in
 * the future, and returns 0 before the first round.
 */
function findIntervalStart(state: CoordinatorState, cluster: string, nowMs: number): number {
  const latest = nowMs + state.view.policy.clock_tolerance_ms;
  const times = [...state.rounds.values()]
    .filter(({ verified: round }) => round.config.cluster === cluster)
    .map(({ verified: round }) => round.config.round_time_ms);
  // Include the past rounds, because finished rounds soon leave memory.
  const { announcedAtMs, vectors } = pastRounds(state, cluster);
  return Math.max(0, ...[...times, announcedAtMs, vectors?.endedAtMs ?? 0].filter((atMs) => atMs <= latest));
}

/**
 * Returns a journal step that announces the plan's next round. It throws `committee_unavailable` if no epoch is active,
 * `round_open` if another round of the cluster is collecting contributions, `insufficient_participants` if the cluster
 * has too few routers, and `policy` or `budget_exhausted` if the plan is not allowed.
 */
export const createAnnouncementStep =
  (
    { context, now }: Pick<RuntimeState, 'context' | 'now'>,
    plan: ClusterPlan,
    force = false,
    marks: Marks = new Map(),
  ) =>
  (state: CoordinatorState): Step<CoordinatorEvent, Signed> => {
    assertPlanAllowed(state.view, plan);
    const startMs = requireStart(state, plan, marks, now());
    const sized = withAdaptiveMinimum(state, withPeriodMinimum(state.view, withRosterLimit(state.view, plan)));
    assertMinimumAccepted(state.view, sized);
    const durationMs = getActiveDuration(state.view, plan);
    const carrying = planCarrying(state, sized, { marks, durationMs, nowMs: now() });
    const planned = withTargetCost(state, withSignedUnit({ ...sized, ...carrying }), now());
    return announceRound(state, context, { ...planned, ...carrying, startMs }, now(), force);
  };
