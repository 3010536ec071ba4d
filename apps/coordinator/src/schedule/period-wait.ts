/**
 * Delays a due round for absent routers, which would lose their period (docs/reference/rounds.md, "Periods").
 *
 * A due round starts as soon as all the routers that its period expects are waiting. Otherwise it starts at the end of
 * a limited wait ({@link findWaitEnd}). It also waits for a limited time while an abort of the previous round could
 * still return that round's period to the nodes ({@link PeriodWaits.findSettlementEnd}). The waits are stored, so that
 * nodes cannot restart them by changing their marks.
 */
import { pastRounds } from '@secagg/protocol/internal/core/coordinator/past-rounds';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { type ClusterPlan } from '../cluster-config';
import { ACTIVE_WINDOW_MS } from '../fleet/router-activity';
import { type WaitingRouters } from '../fleet/waiting-routers';
import {
  findNextPeriod,
  hasPeriods,
  listRoundTimesInProgress,
  type Marks,
  MAX_WAIT_MS,
  type NextPeriod,
} from '../planning/periods';

/** The time that the remaining nodes get to reconnect once an overdue round has enough nodes. */
const RECONNECT_MS = 45_000;
/** The time that a node gets to verify an abort, and to report its earlier mark in its next long poll. */
const SETTLE_MS = 120_000;

interface Wait {
  /** The latest announced round when the wait was last seen. */
  readonly afterRound: number;
  /** The earliest due time that the next round has had. Later marks never raise it. */
  readonly dueMs: number;
  /** When the due round first had enough routers. After an outage, that is later than `dueMs`. */
  readonly readyAtMs: number;
  /** Like `readyAtMs`, but never carried over from the wait for an earlier round. */
  readonly beganAtMs: number;
  /** When the round last had enough routers. */
  readonly seenAtMs: number;
}

/**
 * A wait ends `maxWaitMs` after the round was due. After an outage, that time may have passed before enough routers
 * have returned, so the others then get a short time to reconnect.
 */
function findWaitEnd({ maxWaitMs }: NextPeriod, dueMs: number, readyAtMs: number): number {
  const reconnectMs = Math.min(maxWaitMs, RECONNECT_MS);
  return Math.max(dueMs + maxWaitMs, readyAtMs + reconnectMs);
}

export class PeriodWaits {
  private readonly waits = new Map<string, Wait>();
  private readonly startedAtMs: number;

  constructor(
    private readonly now: () => number,
    private readonly waiting: WaitingRouters,
    private readonly listMarks: (cluster: string) => Marks,
  ) {
    this.startedAtMs = now();
  }

  /**
   * Returns when a round that is scheduled for `scheduledMs` starts, or Infinity if too few routers accept any period.
   * If the round is due, this also starts or continues its wait.
   */
  findScheduledStart(state: CoordinatorState, plan: ClusterPlan, scheduledMs: number): number {
    if (!hasPeriods(state.view, plan)) return scheduledMs;
    const { cluster } = plan;
    const period = findNextPeriod(state, plan, this.listMarks(cluster));
    if (!period) return Infinity;
    const nowMs = this.now();
    const dueMs = Math.max(scheduledMs, period.dueMs);
    if (nowMs < scheduledMs) return dueMs;

    const { announced, aborted } = pastRounds(state, cluster);
    const recentWait = this.findWait(cluster, nowMs);
    // A recent wait may have been for a round that has been announced since then.
    const ongoingWait = recentWait?.afterRound === announced ? recentWait : undefined;
    if (nowMs < period.dueMs) {
      // If a later mark has postponed a round that was already waiting, prevent that wait from expiring.
      if (ongoingWait) this.waits.set(cluster, { ...ongoingWait, seenAtMs: nowMs });
      return period.dueMs;
    }

    // A retry counts from the end of the period, so that it does not wait for the same routers again.
    const waitStartMs = aborted ? period.dueMs : dueMs;
    const wait: Wait = {
      afterRound: announced,
      dueMs: Math.min(waitStartMs, ongoingWait?.dueMs ?? Infinity),
      readyAtMs: Math.min(nowMs, recentWait?.readyAtMs ?? Infinity),
      beganAtMs: Math.min(nowMs, ongoingWait?.beganAtMs ?? Infinity),
      seenAtMs: nowMs,
    };
    this.waits.set(cluster, wait);
    const earliestMs = Math.max(dueMs, this.findSettlementEnd(state, cluster, wait.beganAtMs));
    if (this.areExpectedRoutersWaiting(cluster, period)) return earliestMs;
    return Math.max(earliestMs, findWaitEnd(period, wait.dueMs, wait.readyAtMs));
  }

  /**
   * Returns from when an operator can start a round that the policy accepts, and that does not cut a wait short.
   * Returns Infinity if too few routers accept any period.
   */
  findManualStart(state: CoordinatorState, plan: ClusterPlan): number {
    if (!hasPeriods(state.view, plan)) return 0;
    const { cluster } = plan;
    const period = findNextPeriod(state, plan, this.listMarks(cluster));
    if (!period) return Infinity;
    const recentWait = this.findWait(cluster, this.now());
    const wait = recentWait?.afterRound === pastRounds(state, cluster).announced ? recentWait : undefined;
    const settledMs = this.findSettlementEnd(state, cluster, wait?.beganAtMs ?? this.startedAtMs);
    const earliestMs = Math.max(period.dueMs, settledMs);
    if (this.areExpectedRoutersWaiting(cluster, period)) return earliestMs;
    if (wait) return Math.max(earliestMs, findWaitEnd(period, wait.dueMs, wait.readyAtMs));
    return period.isMoved ? Math.max(earliestMs, findWaitEnd(period, period.dueMs, this.startedAtMs)) : earliestMs;
  }

  /**
   * Returns until when a round waits for the outcome of earlier ones, or 0 if it need not wait.
   *
   * A node reports a round's time as its mark until it has verified that the round was aborted. After an outage of
   * more than one period, a round that starts at that mark is due immediately, and its publication would expire all the
   * requests that the abort returns. Members that return late can still abort an undecided round.
   */
  private findSettlementEnd(state: CoordinatorState, cluster: string, beganAtMs: number): number {
    const { firstAtMs = 0, announcedAtMs, period: published, aborted } = pastRounds(state, cluster);
    const publishedMs = published?.endMs ?? 0;
    if (announcedAtMs <= publishedMs) return 0;
    const limitMs = beganAtMs + MAX_WAIT_MS;
    if (listRoundTimesInProgress(state, cluster).includes(announcedAtMs)) return limitMs;
    // Finished rounds soon leave memory, so every mark counts that could be the time of an unpublished round.
    const mayReturn = (markMs = -1): boolean => markMs > publishedMs && markMs >= firstAtMs && markMs <= announcedAtMs;
    if (![...this.listMarks(cluster).values()].some((mark) => mayReturn(mark?.markMs))) return 0;
    return Math.min(limitMs, Math.max(beganAtMs, aborted?.atMs ?? 0) + SETTLE_MS);
  }

  private areExpectedRoutersWaiting(cluster: string, { routers, expected }: NextPeriod): boolean {
    return routers.filter((router) => this.waiting.isWaiting(cluster, router)).length >= expected;
  }

  /**
   * Returns the cluster's wait, unless an outage has interrupted it. Short gaps are ignored, because a forged poll for
   * another cluster hides a router until its next poll, and must not restart the wait.
   */
  private findWait(cluster: string, nowMs: number): Wait | undefined {
    const wait = this.waits.get(cluster);
    return wait && nowMs - wait.seenAtMs <= ACTIVE_WINDOW_MS ? wait : undefined;
  }
}
