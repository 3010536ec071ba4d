/**
 * Follows the results of rounds that this node did not join: rounds that it rejected or missed, and the latest round.
 * The coordinator's responses are unsigned, so a failed lookup is never remembered permanently.
 */
import { failureFields } from '@secagg/host/logs';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { RETAINED_ROUNDS } from '@secagg/regressions/track';
import { type RoundStatus, SecaggError } from '@secagg/schema';
import { HOUR_MS, MINUTE_MS } from '@secagg/schema/internal/time-units';
import { assertSecaggError, isTransient } from '../connection/coordinator-contact';
import { pollRoundStatus, isReportedFinished, ElapsedBackoff } from '../fleet/unsigned-responses';
import { type Node } from '../node';
import { TASKS } from '../tasks';
import { observeRound, type ObserverParts } from './observe-round';
import { readScheduleFacts, type ResultSchedule, type ScheduleSources } from './result-schedule';
import { RollbackReminder } from './rollback-reminder';
import { getRouterState } from './router-state';

const MAX_FOLLOWED_ROUNDS = 8;
/** How long to follow a round without a result. After that, only the poll for the latest round can pick it up. */
const FOLLOW_DURATION_MS = HOUR_MS;
const POLL_INTERVAL_MS = MINUTE_MS;
/** The maximum number of missed vector rounds to fetch after downtime, because their transcripts can be large. */
const MAX_MISSED_VECTORS = 32;
/** With exponential backoff, the last attempt happens after about eight hours. */
const MAX_CATCH_UPS = 10;
/** A round that is still in progress is polled again after the constant delay of this backoff attempt. */
const REPOLL_BACKOFF_ATTEMPT = 3;

export interface ResultFollowerParts extends ObserverParts, ScheduleSources, Pick<Node, 'tasks'> {
  readonly schedule: ResultSchedule;
}

export class ResultFollower {
  private readonly followed = new Set<number>();
  private isPolling = false;
  private nextPollAtMs = 0;
  /** The latest round that the coordinator has reported: 0 if there is none, and undefined before the first poll. */
  latest: number | undefined;
  /** Whether the node was out of contact and may have missed rounds before the latest one. */
  private isBehind = false;
  /** How often the node has started or regained contact. */
  private connections = 0;
  /** The value of `connections` when the node requested `latest`. */
  private latestConnection = 0;
  private isCatchingUp = false;
  /** The number of consecutive attempts to fetch missed rounds that remained incomplete. */
  private failedCatchUps = 0;
  /** The time of the next such attempt, on the monotonic clock. */
  private nextCatchUpAtMs = 0;
  private hasLoggedAdmission = false;
  readonly reminder: RollbackReminder;
  /** The last rejected transcript. It is not fetched again immediately, because transcripts can be large. */
  private lastRejection: { readonly round: number; readonly times: number; readonly untilMs: number } | undefined;
  /** The latest round whose result was rejected while this node's clock was wrong. */
  private awaitsCorrectClock: number | undefined;
  /** The verifications in progress, by round. */
  private readonly verifying = new Map<number, Promise<boolean>>();

  /** @param undecided the keys of answered rounds for which the coordinator reports no outcome */
  constructor(
    private readonly router: ResultFollowerParts,
    undecided: ReadonlySet<string>,
    private readonly preparing: ReadonlySet<number>,
  ) {
    this.reminder = new RollbackReminder(router, undecided);
  }

  /** Whether results may be missing because the first attempt to fetch missed rounds has not finished. */
  get isIncomplete(): boolean {
    const mayHaveRounds = this.latest !== 0 || this.isLatestOutdated;
    const awaitsLatest = this.verifying.has(this.latest ?? 0);
    return this.failedCatchUps === 0 && (this.isCatchingUp || awaitsLatest || (this.isBehind && mayHaveRounds));
  }

  /** Whether `latest` predates the last outage, in which case it may omit rounds that the node missed. */
  private get isLatestOutdated(): boolean {
    return this.latestConnection !== this.connections;
  }

  /** Polls for the result of an announced round. Stops if the node joins the round in the meantime. */
  async follow(round: number, signal: AbortSignal): Promise<void> {
    if (this.followed.has(round) || this.followed.size >= MAX_FOLLOWED_ROUNDS) return;
    this.followed.add(round);
    try {
      const backoff = new ElapsedBackoff();
      while (backoff.elapsedMs < FOLLOW_DURATION_MS && !this.isKnown(round)) {
        const reported = await pollRoundStatus(this.router, this.router.config.cluster, round, signal);
        if (typeof reported !== 'string' && reported.phase === 'published') await this.observe(round, signal);
        if (!this.isKnown(round)) await this.router.contact.backOff(REPOLL_BACKOFF_ATTEMPT, signal);
        if (isReportedFinished(reported)) await backoff.wait(signal);
      }
    } finally {
      this.followed.delete(round);
    }
  }

  /**
   * Fetches the latest round's result, at most once in `POLL_INTERVAL_MS`, and then any rounds that the node missed.
   * @param mayBeBehind true if the node was stopped or out of contact. It then polls without regard to the interval.
   */
  async poll({ mayBeBehind }: { readonly mayBeBehind: boolean }, signal: AbortSignal): Promise<void> {
    if (mayBeBehind) {
      this.isBehind = true;
      this.connections += 1;
      this.failedCatchUps = 0;
      this.nextCatchUpAtMs = 0;
    }
    if (this.awaitsCorrectClock !== undefined) await this.retryIfClockIsCorrect(this.awaitsCorrectClock, signal);
    const isDue = this.isLatestOutdated || performance.now() >= this.nextPollAtMs;
    if (this.isPolling || !isDue) return;
    this.isPolling = true;
    this.nextPollAtMs = performance.now() + POLL_INTERVAL_MS;
    let status: RoundStatus | undefined;
    try {
      status = await this.pollLatestRound(mayBeBehind, signal);
      while (status && !isReportedFinished(status)) {
        await this.router.contact.backOff(REPOLL_BACKOFF_ATTEMPT, signal);
        status = await this.pollLatestRound(false, signal);
      }
    } finally {
      this.isPolling = false;
    }
    // This wait can last for hours, so it must not block later calls from sending reminders or catching up.
    if (status?.phase === 'published' && !this.verifying.has(status.round)) await this.observe(status.round, signal);
    if (!this.isLatestOutdated) await this.catchUpIfDue(signal);
  }

  /**
   * A node with a slow clock rejects a result, because its round appears to be in the future. If the node backed off
   * after the correction, its status would be well until it learned that it had missed the round.
   */
  private async retryIfClockIsCorrect(round: number, signal: AbortSignal): Promise<void> {
    if (this.isClockOff()) return;
    this.awaitsCorrectClock = undefined;
    this.lastRejection = undefined;
    await this.observe(round, signal);
  }

  private isClockOff(): boolean {
    const { policy } = getRouterState(this.router.store).view;
    return this.router.contact.clock.wasOffAtLastResponse(policy.clock_tolerance_ms);
  }

  private async catchUpIfDue(signal: AbortSignal): Promise<void> {
    if (this.isCatchingUp || !this.isBehind || !this.latest || performance.now() < this.nextCatchUpAtMs) return;
    this.isCatchingUp = true;
    this.isBehind = false;
    try {
      const isComplete = await this.catchUp(this.latest - 1, signal);
      if (isComplete) return;
      // Round statuses are unsigned and an undecided round may still be decided, so retry with exponential backoff.
      this.failedCatchUps += 1;
      this.nextCatchUpAtMs = performance.now() + POLL_INTERVAL_MS * 2 ** (this.failedCatchUps - 1);
      if (this.failedCatchUps < MAX_CATCH_UPS) this.isBehind = true;
    } finally {
      this.isCatchingUp = false;
    }
  }

  /**
   * Fetches missed rounds, latest first, while the coordinator still has them.
   * @returns false if a later attempt may find more
   */
  private async catchUp(newest: number, signal: AbortSignal): Promise<boolean> {
    const { config, store, roundFeed } = this.router;
    const limit = store.vectorResults.latestRound(config.cluster) > 0 ? MAX_MISSED_VECTORS : RETAINED_ROUNDS;
    let isComplete = true;
    let hasFailed = false;
    for (let round = newest; round > Math.max(0, newest - limit); round--) {
      if (this.isKnown(round) || this.followed.has(round) || (hasFailed && roundFeed.missed.has(round))) continue;
      const reported = await pollRoundStatus(this.router, config.cluster, round, signal);
      if (typeof reported === 'string' || !isReportedFinished(reported)) return false;
      if (reported.phase === 'undecided') isComplete = false;
      if (reported.phase !== 'published') continue;
      // After one failure, earlier transcripts would fail for the same reason, so only record that they are missing.
      if (!hasFailed) {
        const isFinal = await this.observe(round, signal);
        hasFailed = !isFinal || !this.isKnown(round);
      }
      if (hasFailed) roundFeed.recordMissed(round);
    }
    return isComplete && !hasFailed;
  }

  /** Returns the status of the latest round, unless that is unavailable or the node already follows the round. */
  private async pollLatestRound(remindsNow: boolean, signal: AbortSignal): Promise<RoundStatus | undefined> {
    const { client, contact, config, log } = this.router;
    const { connections } = this;
    // The response may omit a round that the node answers while it waits.
    const answered = this.reminder.findHighestAnswered();
    try {
      const latest = await contact.ask('latest-round', () =>
        client.latestRound(config.cluster, { signal, attempts: 1 }),
      );
      this.latest = latest?.round ?? 0;
      this.latestConnection = connections;
      this.router.schedule.recordHint(latest, this.router.now(), readScheduleFacts(this.router));
      await this.reminder.remind(answered, latest?.round ?? 0, remindsNow, signal);
      if (!latest || this.isKnown(latest.round) || this.followed.has(latest.round)) return undefined;
      const reported = await pollRoundStatus(this.router, config.cluster, latest.round, signal);
      return typeof reported === 'string' ? undefined : reported;
    } catch (error) {
      assertSecaggError(error, signal);
      // Retry soon instead of waiting for the next interval.
      this.nextPollAtMs = 0;
      log.debug({ code: error.code }, 'failed to fetch the latest round');
      return undefined;
    }
  }

  /** A round counts as known once preparation starts, so that requests do not reveal how long preparation takes. */
  private isKnown(round: number): boolean {
    const { store, config } = this.router;
    const key = roundKey(config.cluster, round);
    return (
      this.preparing.has(round) ||
      getRouterState(store).participations.has(key) ||
      store.decided.decisionBody(key) !== undefined
    );
  }

  /**
   * Verifies and stores the result of a published round. If that is impossible, it records the round as missed.
   * @returns false after a transient failure, in which case a retry may succeed
   */
  private async observe(round: number, signal: AbortSignal): Promise<boolean> {
    // The node may have joined the round during the long poll for its status.
    if (this.isKnown(round)) return true;
    const result = this.verifying.get(round) ?? this.verify(round, signal).finally(() => this.verifying.delete(round));
    this.verifying.set(round, result);
    return result;
  }

  private async verify(round: number, signal: AbortSignal): Promise<boolean> {
    const { router } = this;
    const { config, log, tasks } = router;
    const before = this.lastRejection?.round === round ? this.lastRejection : undefined;
    if (before && performance.now() < before.untilMs) return true;
    try {
      const outcome = await observeRound(router, roundKey(config.cluster, round), signal);
      tasks.recordSuccess(TASKS.results);
      if (outcome === 'verified') return true;
      if (!this.hasLoggedAdmission) log.info({ round }, 'skipping rounds from before this node was admitted');
      this.hasLoggedAdmission = true;
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof SecaggError) || isTransient(error)) {
        tasks.recordFailure(TASKS.results, error);
        return false;
      }
      if (this.isClockOff()) this.awaitsCorrectClock = Math.max(round, this.awaitsCorrectClock ?? 0);
      router.metrics.messageRefused(error.code);
      log.warn({ round, ...failureFields(error) }, 'the outcome of the round could not be verified');
    }
    router.roundFeed.recordMissed(round);
    const times = (before?.times ?? 0) + 1;
    this.lastRejection = { round, times, untilMs: performance.now() + config.retryMaxMs * 2 ** Math.min(times, 10) };
    return true;
  }
}
