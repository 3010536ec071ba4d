/**
 * Takes part in the cluster's rounds automatically. The polling loop checks each round. Separate tasks then prepare it
 * (join-round.ts) and follow it until it is settled (follow-round.ts), so the next poll waits for neither. After a
 * restart, unsettled rounds resume where they stopped.
 */
import { pause, type RouterNodeStatus } from '@secagg/client';
import { failureFields } from '@secagg/host';
import {
  authorityKeysOf,
  checkOf,
  evidenceOfSecondAnnouncement,
  isAnnounced,
  receiveQuarantine,
  receiveReceipt,
} from '@secagg/protocol';
import { type OpenRound, roundConfigMessage, SecaggError } from '@secagg/schema';
import { assertSecaggError, isTransient } from '../connection/coordinator-contact';
import { untilOnRoster } from '../fleet/enrolment';
import { getRejectionDelayMs, isRejectionFinal, RoundCursor } from '../fleet/unsigned-responses';
import { updateBudgetGauges } from './budget';
import { RoundFollower } from './follow-round';
import { enterRound } from './join-round';
import { ResultFollower } from './result-follower';
import { RoundPollTiming } from './round-poll';
import { type RouterParts, getRouterState } from './router-parts';
import { type Slot, chooseResumedSlot, untilSlot } from './slot';
import { type RoundProgress } from './vector-service';

/** The reason why the node did not join a round. `check` names the check that failed. */
type Rejection = NonNullable<RouterNodeStatus['last_refusal']>;

/** Limits that depend only on the configuration and the announcement, so they are safe to reveal to the coordinator. */
const OWN_LIMITS = [
  'limits.round_cost',
  'limits.honest_quorum',
  'limits.noise',
  'limits.privacy_unit',
  'limits.sampling',
];

export class Participant {
  /** The keys of rounds that the coordinator reports as finished without an outcome. */
  readonly undecided = new Set<string>();
  lastRejection: Rejection | undefined;
  /** True if the node rejected that round because it first saw the round too long after its announcement. */
  wasLate = false;
  /**
   * The last rejection caused by one of this node's own limits, which the next poll reports to the coordinator. It
   * changes only when a round is checked, never during preparation, whose duration depends on the amount of data.
   */
  declined: Rejection | undefined;
  private readonly preparing = new Set<number>();
  private readonly tasks = new Set<Promise<void>>();
  private readonly cursor = new RoundCursor();
  private readonly pollTiming = new RoundPollTiming();
  private readonly resultFollower: ResultFollower;
  /** Whether the coordinator was unreachable, in which case the node may have missed rounds. */
  private wasUnreachable = false;

  constructor(private readonly router: RouterParts) {
    this.resultFollower = new ResultFollower(router, this.undecided, this.preparing);
  }

  get progress(): RoundProgress {
    const { latest, isIncomplete } = this.resultFollower;
    return { reportedRound: latest, isCatchingUp: isIncomplete, undecided: this.undecided };
  }

  /** Runs until the signal is aborted, and then waits for all tasks to stop. */
  async run(signal: AbortSignal): Promise<void> {
    const { router } = this;
    await router.fleet.untilKnown(signal);
    updateBudgetGauges(router);
    await this.syncPeriods();
    for (const [key, { outcome, announcement }] of getRouterState(router).participations) {
      if (outcome) continue;
      const slot = chooseResumedSlot(roundConfigMessage.decode(announcement.body), router.config, router.now());
      this.start(() => this.follow(key, slot, signal), signal);
    }
    this.start(() => this.router.fleet.untilRefreshed(signal), signal);
    this.start(() => this.resultFollower.poll(true, signal), signal);
    try {
      for (let failures = 0; ;) {
        failures = (await this.next(signal)) ? 0 : failures + 1;
        if (failures > 0) await router.contact.backOff(failures, signal);
      }
    } finally {
      await Promise.allSettled(this.tasks);
    }
  }

  /** Waits for a round and joins it. Returns false if the caller should back off before trying again. */
  private async next(signal: AbortSignal): Promise<boolean> {
    const { router } = this;
    const { cluster, pollWaitMs } = router.config;
    try {
      await untilOnRoster(router, 'router', () => getRouterState(router).view, signal);
      const after = this.cursor.after(getRouterState(router).highestRound.get(cluster) ?? 0);
      // A coordinator that was unreachable may have been rolled back. Skip the long poll, so that its state is checked
      // immediately.
      const { waitMs, silenceMs } = this.pollTiming.plan(this.wasUnreachable ? 0 : pollWaitMs);
      const { check } = this.declined ?? {};
      const declines = check === undefined ? {} : { declines: check };
      // The poll must not wait for the store, whose speed depends on the node's traffic.
      void this.syncPeriods();
      const markMs = router.periods.findPolledMark();
      const open = await router.contact.poll('rounds', 'open-round', () =>
        router.client.openRound(
          cluster,
          { after, router: router.config.id, waitMs, ...declines, ...(markMs !== undefined && { mark_ms: markMs }) },
          { signal, silenceMs },
        ),
      );
      const { wasUnreachable } = this;
      this.wasUnreachable = false;
      this.start(() => this.resultFollower.poll(wasUnreachable, signal), signal);
      if (open) return await this.join(open, signal);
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

  private syncPeriods(): Promise<void> {
    const { periods, log } = this.router;
    return periods
      .sync()
      .catch((error: unknown) => log.warn({ error }, 'failed to store the terms of periods; retrying'));
  }

  private async join(open: OpenRound, signal: AbortSignal): Promise<boolean> {
    const { router } = this;
    const seenAtMs = router.now();
    const config = roundConfigMessage.decode(open.announcement.body);
    const { round, cluster } = config;
    try {
      if (cluster !== router.config.cluster)
        throw new SecaggError('wrong_config', 'the round belongs to another cluster', { round });
      // The mark rejects an overlapping period after the preparation. Accepting it before would reveal the duration.
      if (config.start_ms !== undefined && this.preparing.size > 0)
        throw new SecaggError('policy', 'the node is preparing another round', { round, check: 'period.mark' });
      await enterRound(router, open, seenAtMs, signal, (preparing, slot) => {
        this.cursor.recordStarted(round);
        this.pollTiming.observe(config, router.config);
        this.preparing.add(round);
        this.lastRejection = this.declined = undefined;
        this.start(() => this.participate(round, preparing, slot, signal), signal);
      });
      return true;
    } catch (error) {
      signal.throwIfAborted();
      this.recordRejection(round, error);
      this.declined = OWN_LIMITS.includes(this.lastRejection?.check ?? '') ? this.lastRejection : undefined;
      const announced = cluster === router.config.cluster && isAnnounced(getRouterState(router), open.announcement);
      this.cursor.recordRejected(round, announced);
      if (!announced) return false;
      const evidence = evidenceOfSecondAnnouncement(getRouterState(router), open);
      if (evidence) router.misbehaviour.record(authorityKeysOf(getRouterState(router).view), evidence);
      this.start(() => this.resultFollower.follow(round, signal), signal);
      return false;
    }
  }

  private async participate(round: number, preparing: Promise<string>, slot: Slot, signal: AbortSignal): Promise<void> {
    let key: string;
    try {
      key = await preparing;
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof SecaggError)) this.router.log.error({ error, round }, 'failed to prepare for a round');
      this.recordRejection(
        round,
        error instanceof SecaggError ? error : new SecaggError('internal', 'failed to prepare the contribution'),
      );
      this.preparing.delete(round);
      return this.resultFollower.follow(round, signal);
    }
    this.preparing.delete(round);
    return this.follow(key, slot, signal);
  }

  private recordRejection(round: number, error: unknown): void {
    if (!(error instanceof SecaggError)) throw error;
    const { metrics, log } = this.router;
    const check = checkOf(error);
    const before = this.lastRejection;
    this.lastRejection = { round, code: error.code, check, problem: error.message };
    this.wasLate = error.details.isLateStart === true;
    metrics.messageRefused(error.code);
    // Polls return a round repeatedly while it is open, so warn only the first time.
    log[before?.round === round && before.code === error.code ? 'debug' : 'warn'](
      { round, ...failureFields(error) },
      'round rejected',
    );
  }

  /** Delivers a durable contribution and follows its round until it is settled. It can resume after a restart. */
  private async follow(key: string, slot: Slot, signal: AbortSignal): Promise<void> {
    const setUndecided = (undecided: boolean) => this.undecided[undecided ? 'add' : 'delete'](key);
    const follower = new RoundFollower(this.router, key, setUndecided);
    if (follower.isSettled()) return;
    await deliver(this.router, key, slot, signal);
    await follower.run(signal);
    setUndecided(false);
  }

  /** Runs a task in the background, and restarts it after any unexpected error. */
  private start(task: () => Promise<void>, signal: AbortSignal): void {
    const run = async (): Promise<void> => {
      for (let attempt = 1; ; attempt++) {
        try {
          return await task();
        } catch (error) {
          signal.throwIfAborted();
          this.router.log.error({ error }, 'a participant task failed; restarting it');
          await this.router.contact.backOff(attempt, signal);
        }
      }
    };
    const watched = run()
      .catch(() => undefined)
      .finally(() => this.tasks.delete(watched));
    this.tasks.add(watched);
  }
}

/** How long to retry after the deadline, because a coordinator that was down may have kept the round open. */
const RETRY_AFTER_DEADLINE_MS = 60_000;

const ROSTER_ERROR_CODES: readonly string[] = ['revoked', 'unknown_party', 'expired', 'wrong_role'];

/**
 * Sends a durable contribution, always with the same bytes, until it gets a receipt, is finally rejected, or runs out
 * of time. A rejection does not settle the round: only the published result shows whether the contribution counted.
 */
async function deliver(router: RouterParts, key: string, slot: Slot, signal: AbortSignal): Promise<void> {
  const { client, contact, network, metrics, log, traces } = router;
  const participation = getRouterState(router).participations.get(key);
  if (!participation?.bytes) return;
  const { bytes } = participation;
  const { cluster, round, deadline_ms } = roundConfigMessage.decode(participation.announcement.body);
  await untilSlot(slot, router.now(), signal);
  const slotMs = router.now();
  const getLeftMs = (): number => deadline_ms - contact.coordinatorNowMs;
  for (let attempt = 1, rejections = 0; ; attempt++) {
    try {
      const receipt = await contact.ask('contribution', () =>
        client.contribute(cluster, round, bytes, { signal, attempts: 1, timeoutMs: 30_000, dueInMs: getLeftMs() }),
      );
      await router.store.unlocked();
      router.store.journal.commit((state) => receiveReceipt(state, router.context, key, receipt));
      network.recordDelivery(round);
      metrics.contributionSent(cluster);
      traces.step(key, 'contribute', slotMs, router.now());
      log.info({ round }, 'contribution acknowledged');
      return;
    } catch (error) {
      assertSecaggError(error, signal);
      if (!isTransient(error)) {
        metrics.contributionRefused(error.code);
        log.warn({ round, ...failureFields(error) }, 'contribution rejected');
        if (isQuarantined(router, key, error)) return;
        // The coordinator's error is only a hint. Fetch the latest roster, so that the status shows the verified
        // reason.
        if (ROSTER_ERROR_CODES.includes(error.code)) router.fleet.untilRefreshed(signal).catch(() => undefined);
        rejections += 1;
        const leftMs = deadline_ms - router.now();
        if (isRejectionFinal(rejections, leftMs)) return;
        await pause(getRejectionDelayMs(leftMs), signal);
        continue;
      }
      if (getLeftMs() <= 0) network.recordDelivery(round, error);
      if (router.now() > deadline_ms + RETRY_AFTER_DEADLINE_MS) {
        log.warn({ round, ...failureFields(error) }, 'contribution could not be delivered in time');
        return;
      }
      log.debug({ round, attempt, code: error.code }, 'retrying the contribution');
    }
    await contact.backOff(attempt, signal, deadline_ms);
  }
}

/** Returns true if the error contains a valid, signed quarantine notice for this node. */
function isQuarantined(router: RouterParts, key: string, { code, details }: SecaggError): boolean {
  if (code !== 'quarantined') return false;
  const { events } = receiveQuarantine(getRouterState(router), router.context, key, details.notice);
  router.store.journal.append(events);
  return events.length > 0;
}
