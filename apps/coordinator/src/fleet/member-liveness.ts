/** Tracks when each committee member last polled for work. In a fleet that anyone can read, this is only a hint. */
import { type CommitteeFigures } from '@secagg/metrics';
import {
  epochInForce,
  findPendingSetup,
  listEligibleCandidates,
} from '@secagg/protocol/internal/core/coordinator/epochs';
import { type CoordinatorState } from '@secagg/protocol/internal/core/coordinator/state';
import { minCommitteeSize, serveTogether } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { type MemberIndex } from '@secagg/schema';
import { waitOfPhase } from '../state/live-rounds';

/** A member counts as responsive for this long after a poll. Must exceed the longest long poll. */
const WINDOW_MS = 120_000;
/** A healthy member reports on a closed round within seconds of polling for work. */
const IDLE_MS = 30_000;

/** A member that polls for work but sends no report, because it lost its seat's secrets or rejects the round. */
interface Idle {
  readonly epoch: number;
  /** The round that is waiting for the member's report. `sinceMs` is when this was first noticed. */
  readonly round: string;
  readonly sinceMs: number;
  /** Whether the same round has waited longer than `IDLE_MS`. */
  readonly isCertain: boolean;
  /** The number of consecutive epochs in which the member was idle. */
  readonly epochs: number;
}

export class MemberLiveness {
  private readonly lastMs = new Map<string, number>();
  private readonly idle = new Map<string, Idle>();
  /** The latest epoch in which each candidate has handled the request for a seat without taking one. */
  private readonly rejectedSeats = new Map<string, number>();
  /** The epoch that was active at the last update. */
  private epoch = 0;

  /** @param sinceMs When this process started tracking polls. */
  constructor(private sinceMs: number) {}

  recordPoll(member: string, nowMs: number): void {
    this.lastMs.set(member, nowMs);
  }

  recordRejectedSeat(member: string, epoch: number): void {
    this.rejectedSeats.set(member, epoch);
  }

  /** Returns the candidates that are polling, and have taken no seat since they rejected one. */
  listRejectingCandidates(state: CoordinatorState, nowMs: number): string[] {
    const { epoch: active, epochs } = state;
    const { size } = state.view.policy.committee;
    // A rejection does not matter if its setup was abandoned and the committee is full.
    if (epochInForce(state, nowMs)?.size === size && !findPendingSetup(state, nowMs)) return [];
    return listEligibleCandidates(state, nowMs).filter((id) => {
      const rejected = this.rejectedSeats.get(id);
      if (rejected === undefined || !epochs.has(rejected) || !this.isAnswering(id, nowMs)) return false;
      // A full committee has formed without this candidate.
      if (active && active.body.epoch >= rejected && active.size === size) return false;
      return ![...epochs].some(([number, { seats }]) => number >= rejected && seats.has(id));
    });
  }

  /** Serialises the poll times for other replicas, because each replica sees only the polls that it serves. */
  serialize(): string[] {
    return [...this.lastMs].map(([member, lastMs]) => {
      const rejected = this.rejectedSeats.get(member);
      return JSON.stringify(rejected === undefined ? [member, lastMs] : [member, lastMs, rejected]);
    });
  }

  merge(entries: readonly string[]): void {
    for (const entry of entries) {
      const [member, lastMs, rejected = 0] = JSON.parse(entry) as [string, number, number?];
      if (rejected > (this.rejectedSeats.get(member) ?? 0)) this.recordRejectedSeat(member, rejected);
      if (lastMs > (this.lastMs.get(member) ?? 0)) this.recordPoll(member, lastMs);
    }
  }

  /** Restarts the observation window after losing contact with other replicas, which members may have polled. */
  restartWindow(nowMs: number): void {
    this.sinceMs = nowMs;
  }

  /**
   * Returns when a member last polled. `isAnswering` is undefined until this process has run long enough to expect a
   * poll.
   */
  get(member: string, nowMs: number): { lastMs?: number; isAnswering?: boolean } {
    const lastMs = this.lastMs.get(member);
    if (lastMs === undefined) return this.hasObservedFullWindow(nowMs) ? { isAnswering: false } : {};
    return { lastMs, isAnswering: this.isAnswering(member, nowMs) };
  }

  /**
   * Returns whether the committee should be replaced. That is the case if so many members are unresponsive or idle that
   * one more failure would stop rounds, and enough candidates are polling to form a new committee. An idle member is
   * given a new seat once, because that fixes lost secrets. Always false during the first observation window.
   */
  isCommitteeLost(state: CoordinatorState, nowMs: number): boolean {
    const { answering, quorum } = this.getStatistics(state, nowMs);
    const members = epochInForce(state, nowMs)?.size ?? 0;
    if (!this.hasObservedFullWindow(nowMs) || answering >= Math.min(members, quorum + 1)) return false;
    const { committee } = state.view.policy;
    const present = committee.candidates.filter(
      (candidate) => this.isAnswering(candidate, nowMs) && (this.idle.get(candidate)?.epochs ?? 0) < 2,
    );
    // A committee with an empty seat is an improvement only if rounds have stopped.
    const needed = answering < quorum ? minCommitteeSize(committee) : committee.size;
    return serveTogether(state.view, present).length >= needed;
  }

  /**
   * Returns whether enough eligible candidates are polling for a full committee.
   * @param sinceMs Earlier polls of a candidate without a seat are ignored, because it may have failed after them.
   */
  canFillEmptySeat(state: CoordinatorState, sinceMs: number, nowMs: number): boolean {
    const seated = new Set(state.epoch?.body.members.map(({ id }) => id));
    const present = listEligibleCandidates(state, nowMs).filter(
      (id) => this.isAnswering(id, nowMs) && (seated.has(id) || (this.lastMs.get(id) ?? 0) > sinceMs),
    );
    return serveTogether(state.view, present).length >= state.view.policy.committee.size;
  }

  /** Counts the seats, and the members that poll and were not idle at the last {@link updateIdleMembers}. */
  getStatistics(state: CoordinatorState, nowMs: number): CommitteeFigures {
    const epoch = epochInForce(state, nowMs);
    if (!epoch) return { seats: 0, answering: 0, quorum: 0 };
    const { body, quorum } = epoch;
    const serving = body.members.filter(({ id }) => this.isAnswering(id, nowMs) && !this.isIdle(id));
    return { seats: state.view.policy.committee.size, answering: serving.length, quorum };
  }

  /** Returns whether a member is idle in the active epoch. It may recover when it gets a new seat. */
  isIdle(member: string): boolean {
    const found = this.idle.get(member);
    return found?.isCertain === true && found.epoch === this.epoch;
  }

  /**
   * Finds idle members from the rounds that are waiting for reports. Unlike polls, reports are signed and reliable.
   * Call this before a method that depends on idleness, because those methods only read its result.
   *
   * A member that polls while a round waits for its report is first only suspected. The suspicion becomes certain if
   * the same round is still waiting after `IDLE_MS`. Within an epoch, only a report clears a certain suspicion.
   */
  updateIdleMembers(state: CoordinatorState, nowMs: number): void {
    const epoch = epochInForce(state, nowMs)?.body.epoch;
    if (epoch === undefined) return;
    this.epoch = epoch;
    const awaitedReports = listAwaitedReports(state, epoch);
    for (const [member, { isCertain }] of this.idle) {
      const hasReported = awaitedReports.get(member) === null;
      // If a round finished without a member's report, that report was not needed.
      const wasNotNeeded = !isCertain && !awaitedReports.has(member);
      if (hasReported || wasNotNeeded) this.idle.delete(member);
    }
    for (const [member, round] of awaitedReports) {
      if (round === null || !this.isAnswering(member, nowMs)) continue;
      this.idle.set(member, updateIdle(this.idle.get(member), epoch, round, nowMs));
    }
  }

  /** Returns whether every running node has had the time to poll. */
  hasObservedFullWindow(nowMs: number): boolean {
    return nowMs - this.sinceMs > WINDOW_MS;
  }

  private isAnswering(member: string, nowMs: number): boolean {
    return nowMs - (this.lastMs.get(member) ?? -Infinity) <= WINDOW_MS;
  }
}

/**
 * Examines the epoch's closed rounds. Maps each member to the key of the latest round that is waiting for its report,
 * or to null if the member has reported since then. Members with neither have no entry.
 */
function listAwaitedReports({ rounds }: CoordinatorState, epoch: number): Map<string, string | null> {
  const awaited = new Map<string, string | null>();
  for (const [key, { phase, headersRoot, reports, verified }] of rounds) {
    const isClosed = headersRoot !== undefined;
    if (verified.epoch.body.epoch !== epoch || !isClosed) continue;
    const needsReports = waitOfPhase[phase] !== undefined && phase !== 'aborting';
    verified.epoch.body.members.forEach(({ id }, index) => {
      if (reports.has(index as MemberIndex)) awaited.set(id, null);
      else if (needsReports) awaited.set(id, key);
    });
  }
  return awaited;
}

/** Returns the record of a member that is polling while `round` waits for its report. */
function updateIdle(before: Idle | undefined, epoch: number, round: string, nowMs: number): Idle {
  if (before?.epoch !== epoch) {
    return { epoch, round, sinceMs: nowMs, isCertain: false, epochs: (before?.epochs ?? 0) + 1 };
  }
  if (before.isCertain) return before;
  if (before.round !== round) return { ...before, round, sinceMs: nowMs };
  return { ...before, isCertain: nowMs - before.sinceMs > IDLE_MS };
}
