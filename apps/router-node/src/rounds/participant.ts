/**
 * Takes part in the cluster's rounds as a router. One loop long-polls the coordinator for the next round, and checks
 * each announcement (join-round.ts). For a round that passes the checks, a background task then:
 *
 * 1. Waits until the contribution is prepared and durable (join-round.ts).
 * 2. Sends the contribution in its slot (deliver-contribution.ts).
 * 3. Polls for the outcome, and settles the budget and the data (follow-round.ts).
 *
 * The loop never waits for these steps, because the time of its next poll would reveal how much data the node has.
 * After a restart, unsettled rounds resume at step 2. If the node rejects or misses a round, it still fetches the
 * result (result-follower.ts).
 */
import { type CoordinatorClient, type RouterNodeStatus } from '@secagg/client';
import { failureFields } from '@secagg/host/logs';
import { checkOf } from '@secagg/protocol/internal/core/checks/check';
import { authorityKeysOf } from '@secagg/protocol/internal/core/fleet/fleet-view';
import { ofRoundKey, openAnnouncement } from '@secagg/protocol/internal/core/round/verified-round';
import { evidenceOfSecondAnnouncement, isAnnounced } from '@secagg/protocol/internal/core/router/check-round';
import { type OpenRound, type RoundConfig, SecaggError } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { unlessRefused } from '@secagg/schema/internal/problems';
import { assertSecaggError } from '../connection/coordinator-contact';
import { untilOnRoster } from '../fleet/enrolment';
import { type NumberGap } from '../conditions/number-conditions';
import { applyReach, findGap } from '../fleet/reach';
import { RoundCursor } from '../fleet/unsigned-responses';
import { TASKS } from '../tasks';
import { updateBudgetGauges } from './budget';
import { type BudgetForecast } from './budget-forecast';
import { deliverContribution, type DeliveryParts } from './deliver-contribution';
import { RoundFollower, type RoundFollowerParts } from './follow-round';
import { type EnteredRound, enterRound, type JoinParts } from './join-round';
import { ResultFollower, type ResultFollowerParts } from './result-follower';
import { RoundPollTiming } from './round-poll';
import { RoundTasks } from './round-tasks';
import { getRouterState } from './router-state';
import { chooseResumedSlot, type Slot } from './slot';
import { isSuperseded } from './superseded-round';
import { CONSENT_CHECK } from './terms-consent';
import { type RoundProgress } from './vector-service';

/** The reason why the node did not join a round. `check` names the check that failed. */
type Rejection = NonNullable<RouterNodeStatus['last_refusal']>;

type OpenRoundQuery = Parameters<CoordinatorClient['openRound']>[1];

/**
 * The checks of this node's own limits. They depend only on its configuration and on the announcement, so the node can
 * reveal to the coordinator which of them failed.
 */
const OWN_LIMIT_CHECKS = ['limits.round_cost', 'limits.honest_quorum', 'limits.noise', 'limits.privacy_unit'];

export type ParticipantParts = JoinParts &
  DeliveryParts &
  RoundFollowerParts &
  ResultFollowerParts & { readonly budgetForecast: BudgetForecast };

export class Participant {
  /** The keys of the joined rounds that the coordinator reports as finished without an outcome. */
  readonly undecided = new Set<string>();
  /** Why the node last failed to join a round. It is cleared when a round passes the checks. */
  lastRejection: Rejection | undefined;
  /** True if the cause of `lastRejection` was that the node first saw the round too long after its announcement. */
  wasLate = false;
  /** True if this node's clock differed too much from the coordinator's at the time of `lastRejection`. */
  hadWrongClock = false;
  /** True if the cause of `lastRejection` was that the policy or roster changed during the round. */
  wasSuperseded = false;
  /**
   * Set if the last checked round failed one of {@link OWN_LIMIT_CHECKS}. Polls report it to the coordinator. A failed
   * preparation must not change it, because the time of that change would depend on the amount of data.
   */
  declined: Rejection | undefined;
  /** Set if the last checked round, or its epoch, has a number that this node cannot accept. */
  private rejectedGap: NumberGap | undefined;
  /** The numbers of the rounds whose contributions are being prepared. */
  private readonly preparing = new Set<number>();
  private readonly cursor = new RoundCursor();
  private readonly pollTiming = new RoundPollTiming();
  private readonly tasks: RoundTasks;
  private readonly resultFollower: ResultFollower;
  /** Whether the last poll failed, in which case the node may have missed rounds. */
  private wasUnreachable = false;

  constructor(private readonly router: ParticipantParts) {
    this.tasks = new RoundTasks(router);
    this.resultFollower = new ResultFollower(router, this.undecided, this.preparing);
  }

  get progress(): RoundProgress {
    const { latest, isIncomplete } = this.resultFollower;
    return { reportedRound: latest, isCatchingUp: isIncomplete, undecided: this.undecided };
  }

  /** The difference in numbers that locks this node out of rounds, if there is one. */
  get gap(): NumberGap | undefined {
    return this.rejectedGap ?? this.resultFollower.reminder.gap;
  }

  /** Runs until the signal is aborted, and then waits for all tasks to stop. */
  async run(signal: AbortSignal): Promise<void> {
    const { router } = this;
    await router.fleet.untilKnown(signal);
    applyReach(router, router.store.journal);
    updateBudgetGauges(router);
    await this.syncPeriods();
    this.resumeUnsettledRounds(signal);
    // The node may have missed fleet documents and rounds while it was stopped.
    this.tasks.start('documents', () => router.fleet.untilRefreshed(signal), signal);
    this.tasks.start('results', () => this.resultFollower.poll({ mayBeBehind: true }, signal), signal);
    try {
      let failures = 0;
      for (;;) {
        const hasSucceeded = await this.pollAndJoin(signal);
        if (hasSucceeded) {
          failures = 0;
        } else {
          failures += 1;
          await router.contact.backOff(failures, signal);
        }
      }
    } finally {
      await this.tasks.waitForAll();
    }
  }

  private resumeUnsettledRounds(signal: AbortSignal): void {
    const { router } = this;
    for (const [key, { outcome, announcement }] of getRouterState(router.store).participations) {
      if (outcome) continue;
      const config = roundConfigMessage.decode(announcement.body);
      router.contact.waits.beginRound(config);
      const slot = chooseResumedSlot(config, router.config, router.now());
      this.tasks.start(`round ${key}`, () => this.deliverAndSettle(key, slot, signal), signal);
    }
  }

  /** Polls once, and joins the open round if there is one. Returns false if the poll fails or the round is rejected. */
  private async pollAndJoin(signal: AbortSignal): Promise<boolean> {
    const { router } = this;
    try {
      await untilOnRoster(router, 'router', () => getRouterState(router.store).view, signal);
      const open = await this.pollOpenRound(signal);
      const mayBeBehind = this.wasUnreachable;
      this.wasUnreachable = false;
      this.tasks.start('results', () => this.resultFollower.poll({ mayBeBehind }, signal), signal);
      if (open) return await this.join(open, signal);
      // A poll skips the rounds up to the last rejected one. After an empty or failed poll, stop skipping them, so that
      // the node considers a rejected round again if it is still open.
      this.cursor.reset();
      return true;
    } catch (error) {
      assertSecaggError(error, signal);
      this.cursor.reset();
      this.wasUnreachable = true;
      router.log.debug(failureFields(error), 'failed to poll for a round');
      return false;
    }
  }

  /** Long-polls for a round that this node has not handled yet. Resolves to undefined if none opens in time. */
  private pollOpenRound(signal: AbortSignal): Promise<OpenRound | undefined> {
    const { client, config, contact, periods } = this.router;
    const highestAnswered = getRouterState(this.router.store).highestRound.get(config.cluster) ?? 0;
    // A coordinator that was unreachable may have been rolled back. Do not let it hold the poll, so that the node
    // checks its state immediately. After `silenceMs` without a response, the node treats the poll as lost.
    const { waitMs, silenceMs } = this.pollTiming.plan(this.wasUnreachable ? 0 : config.pollWaitMs);
    const query: OpenRoundQuery = { after: this.cursor.after(highestAnswered), router: config.id, waitMs };
    const declines = this.findDecline();
    if (declines !== undefined) query.declines = declines;
    // The poll must not wait for the store, whose speed depends on the node's traffic.
    void this.syncPeriods();
    const markMs = periods.findPolledMark();
    if (markMs !== undefined) {
      query.mark_ms = markMs;
      query.periodWaitMs = periods.findPolledWait(markMs);
      query.retainedRounds = this.router.retained.list(periods.terms?.layout);
    }
    return contact.poll('rounds', 'open-round', () => client.openRound(config.cluster, query, { signal, silenceMs }));
  }

  /** Returns the check that the next round is expected to fail, if the node can reveal it. */
  private findDecline(): string | undefined {
    const { terms, budgetForecast } = this.router;
    if (terms.isNeeded) return CONSENT_CHECK;
    return this.declined?.check ?? (budgetForecast.isExhausted ? 'limits.budget' : undefined);
  }

  /** Sends the policy's periods and pairs to the store. It never rejects, and the next poll retries after a failure. */
  private syncPeriods(): Promise<unknown> {
    const { periods, tasks } = this.router;
    return tasks.attempt(TASKS.periodTerms, () => periods.sync());
  }

  /** Checks an announced round, and starts the task that takes part in it. Returns false if the node rejects it. */
  private async join(open: OpenRound, signal: AbortSignal): Promise<boolean> {
    const { router } = this;
    const seenAtMs = router.now();
    // A malformed announcement has no round number to reject, so `pollAndJoin` handles its error as a failed poll.
    const config = roundConfigMessage.decode(open.announcement.body);
    const { round } = config;
    try {
      this.checkJoinable(config);
      const entered = await enterRound(router, open, seenAtMs, signal);
      router.budgetForecast.holdUntil(config.deadline_ms);
      this.cursor.recordStarted(round);
      this.pollTiming.observe(config, { ...router.config, pairs: router.periods.pairs });
      router.contact.waits.beginRound(config);
      this.preparing.add(round);
      this.lastRejection = undefined;
      this.declined = undefined;
      this.rejectedGap = undefined;
      this.tasks.start(`round ${round}`, () => this.participate(round, entered, signal), signal);
      return true;
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof SecaggError)) throw error;
      this.skipRound(open, config, error, signal);
      return false;
    }
  }

  /** @throws SecaggError if the round is for another cluster, or its period may overlap a round in preparation */
  private checkJoinable({ cluster, round, start_ms: startMs }: RoundConfig): void {
    if (cluster !== this.router.config.cluster)
      throw new SecaggError('wrong_config', 'the round belongs to another cluster', { round });
    // Once a round is prepared, the node rejects any period that overlaps it. If the node accepted such periods until
    // then, the coordinator could announce them to time the preparation, which depends on the amount of data. The node
    // therefore rejects every period while it prepares a round.
    if (startMs !== undefined && this.preparing.size > 0)
      throw new SecaggError('policy', 'the node is preparing another round', { round, check: 'period.mark' });
  }

  /** Handles a round that failed the checks. If the coordinator really announced it, the node follows its result. */
  private skipRound(open: OpenRound, config: RoundConfig, error: SecaggError, signal: AbortSignal): void {
    const { router } = this;
    const { cluster, round } = config;
    const rejection = this.recordRejection(round, error);
    const isOwnLimit = OWN_LIMIT_CHECKS.includes(rejection.check ?? '');
    this.declined = isOwnLimit ? rejection : undefined;

    const state = getRouterState(router.store);
    this.rejectedGap = this.findRoundGap(open, config);
    const isAuthentic = cluster === router.config.cluster && isAnnounced(state, open.announcement);
    this.cursor.recordRejected(round, isAuthentic);
    if (!isAuthentic) return;
    this.wasSuperseded = rejection.check === 'fleet.newest' && isSuperseded(state.view, config);
    this.storeRejection(rejection);
    // Two signed announcements with one round number prove that the coordinator misbehaved.
    const evidence = evidenceOfSecondAnnouncement(state, open);
    if (evidence) router.misbehaviour.record(authorityKeysOf(state.view), evidence);
    this.tasks.start(`result ${round}`, () => this.resultFollower.follow(round, signal), signal);
  }

  /** Only a signed announcement counts, because the remedy asks the node's owner to trust its numbers. */
  private findRoundGap({ announcement }: OpenRound, { cluster, round, epoch }: RoundConfig): NumberGap | undefined {
    const { config } = this.router;
    const { view, highestRound, highestEpoch } = getRouterState(this.router.store);
    if (cluster !== config.cluster || !unlessRefused(() => openAnnouncement(view, announcement))) return undefined;
    const answered = highestRound.get(cluster) ?? 0;
    // Anyone can replay an old announcement.
    if (round <= answered) return undefined;
    const gaps = [
      findGap('round', round, answered, config),
      // Many rounds share one epoch.
      epoch === highestEpoch ? undefined : findGap('epoch', epoch, highestEpoch, config),
    ];
    return gaps.flatMap((gap) => gap ?? []).sort((a, b) => b.offered - a.offered)[0];
  }

  /** Runs the three steps of a round. If the preparation fails, the node only follows the result. */
  private async participate(round: number, { preparation, slot }: EnteredRound, signal: AbortSignal): Promise<void> {
    let key: string;
    try {
      key = await preparation;
    } catch (error) {
      signal.throwIfAborted();
      this.recordFailedPreparation(round, error);
      this.preparing.delete(round);
      return this.resultFollower.follow(round, signal);
    }
    this.preparing.delete(round);
    return this.deliverAndSettle(key, slot, signal);
  }

  private async deliverAndSettle(key: string, slot: Slot, signal: AbortSignal): Promise<void> {
    const follower = new RoundFollower(this.router, key, this.undecided);
    if (follower.isSettled()) return;
    await deliverContribution(this.router, key, slot, signal);
    await follower.run(signal);
    this.router.contact.waits.endRound(ofRoundKey(key));
    this.undecided.delete(key);
  }

  private recordFailedPreparation(round: number, error: unknown): void {
    const isKnown = error instanceof SecaggError;
    if (!isKnown) this.router.log.error({ error, round }, 'failed to prepare for a round');
    const cause = isKnown ? error : new SecaggError('internal', 'failed to prepare the contribution');
    this.storeRejection(this.recordRejection(round, cause));
  }

  /** The round's requests count as lost only later, when the node may have restarted or joined another round. */
  private storeRejection({ round, check, problem }: Rejection): void {
    const { config, store, tasks } = this.router;
    const write = async (): Promise<void> => {
      await store.unlocked();
      store.rejectedRounds.add(config.cluster, round, { check, problem });
    };
    void tasks.runUntilDone(TASKS.rejectedRounds, write, `round ${round}`);
  }

  /** Reports in the status, the metrics and the log why the node did not join a round. */
  private recordRejection(round: number, error: SecaggError): Rejection {
    const { contact, metrics, log } = this.router;
    // Polls return a round repeatedly while it is open, so warn only the first time.
    const isRepeated = this.lastRejection?.round === round && this.lastRejection.code === error.code;
    this.lastRejection = { round, code: error.code, check: checkOf(error), problem: error.message };
    this.wasLate = error.details.isLateStart === true;
    this.wasSuperseded = false;
    this.hadWrongClock = contact.clock.wasOffAtLastResponse(
      getRouterState(this.router.store).view.policy.clock_tolerance_ms,
    );
    metrics.messageRefused(error.code);
    const fields = { round, ...failureFields(error) };
    if (isRepeated) log.debug(fields, 'round rejected');
    else log.warn(fields, 'round rejected');
    return this.lastRejection;
  }
}
