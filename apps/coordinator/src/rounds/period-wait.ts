/** Delays a due round for absent routers, which would lose their period (docs/reference/rounds.md, "Periods"). */
import { type CoordinatorState, pastRounds } from '@secagg/protocol';
import { type ClusterPlan } from '../cluster-config';
import { ACTIVE_WINDOW_MS } from '../fleet/router-activity';
import { type WaitingRouters } from '../fleet/waiting-routers';
import { findNextPeriod, hasPeriods, type Marks, type NextPeriod } from './periods';

/** The time that the remaining nodes get to reconnect once an overdue round has enough nodes. */
const RECONNECT_MS = 45_000;

interface Wait {
  /** The latest announced round when the wait was last seen. */
  readonly afterRound: number;
  /** The earliest due time that the next round has had. Later marks never raise it. */
  readonly dueMs: number;
  /** When the due round first had enough routers. After an outage, that is later than `dueMs`. */
  readonly readyAtMs: number;
  /** When the round last had enough routers. */
  readonly seenAtMs: number;
}

const findWaitEnd = ({ maxWaitMs }: NextPeriod, dueMs: number, readyAtMs: number): number =>
  Math.max(dueMs + maxWaitMs, readyAtMs + Math.min(maxWaitMs, RECONNECT_MS));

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

  /** Returns when a round that is scheduled for `atMs` starts, or Infinity if too few routers accept any period. */
  findScheduledStart(state: CoordinatorState, plan: ClusterPlan, atMs: number): number {
    if (!hasPeriods(state.view, plan)) return atMs;
    const { cluster } = plan;
    const period = findNextPeriod(state, plan, this.listMarks(cluster));
    if (!period) return Infinity;
    const nowMs = this.now();
    if (nowMs < atMs) return Math.max(atMs, period.dueMs);
    const { announced, aborted } = pastRounds(state, cluster);
    const known = this.findWait(cluster, nowMs);
    const ongoing = known?.afterRound === announced ? known : undefined;
    if (nowMs < period.dueMs) {
      if (ongoing) this.waits.set(cluster, { ...ongoing, seenAtMs: nowMs });
      return period.dueMs;
    }
    const dueMs = Math.max(atMs, period.dueMs);
    const wait = {
      afterRound: announced,
      // A retry counts from the end of the period, so that it does not wait for the same routers again.
      dueMs: Math.min(aborted ? period.dueMs : dueMs, ongoing?.dueMs ?? Infinity),
      readyAtMs: Math.min(nowMs, known?.readyAtMs ?? Infinity),
      seenAtMs: nowMs,
    };
    this.waits.set(cluster, wait);
    return this.isComplete(cluster, period) ? dueMs : Math.max(dueMs, findWaitEnd(period, wait.dueMs, wait.readyAtMs));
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
    if (this.isComplete(cluster, period)) return period.dueMs;
    const wait = this.findWait(cluster, this.now());
    if (wait?.afterRound === pastRounds(state, cluster).announced)
      return Math.max(period.dueMs, findWaitEnd(period, wait.dueMs, wait.readyAtMs));
    return period.isMoved ? findWaitEnd(period, period.dueMs, this.startedAtMs) : period.dueMs;
  }

  private isComplete(cluster: string, { routers, expected }: NextPeriod): boolean {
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
