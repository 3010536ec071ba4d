/**
 * Caches the rounds that this member has opened: it has verified the announcement, fetched the views, decrypted the
 * boxes and made its report. Entries exist only in memory. They are wiped when idle and can be rebuilt from the views.
 */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import {
  checkClosing,
  checkFresh,
  checkLimits,
  configHash,
  deriveEpoch,
  EarlyViews,
  epochHash,
  namedView,
  type OpenedViews,
  openViews,
  ownEpoch,
  report,
  roundKey,
  roundToAbort,
  sameBytes,
  type VerifiedRound,
  verifyAnnouncement,
  viewChecker,
  wipeSeeds,
} from '@secagg/protocol';
import {
  type EpochCertificate,
  type MemberIndex,
  type RoundConfig,
  roundConfigMessage,
  SecaggError,
  type Signed,
} from '@secagg/schema';
import { pause } from '@secagg/client';
import { MINUTE_MS } from '@secagg/schema/internal';
import { getEpochSecrets } from './epochs';
import { type Member, memberState } from './member';
import { getStepMs, WorkPollTiming } from '../connection/step-deadlines';

/** A round that is unused for this long is wiped. It is reopened if it is needed again. */
const IDLE_MS = MINUTE_MS;

/** An unverified round, as received from the coordinator. */
export interface UnverifiedRound {
  readonly announcement: Signed;
  readonly certificates: readonly EpochCertificate[];
}

interface CachedRound {
  readonly opened: OpenedViews;
  usedAtMs: number;
}

export class OpenedRounds {
  readonly pollTiming = new WorkPollTiming();
  private readonly kept = new Map<string, CachedRound>();
  private readonly early: EarlyChecks;
  /** The deadline of the last round of each epoch. */
  readonly deadlines = new Map<number, number>();

  constructor(private readonly member: Member) {
    this.early = new EarlyChecks(member);
  }

  /**
   * Starts checking an open round's contributions as they arrive. Throws if this member would not report on the round.
   */
  async follow(shown: UnverifiedRound, signal: AbortSignal): Promise<void> {
    if (this.early.isFollowing(configHash(shown.announcement.body))) return;
    const { round, index } = await this.verify(shown, signal);
    this.early.follow(round, index, signal);
  }

  /**
   * Returns the announced round and this member's index. The round's terms are not checked, because it must still be
   * possible to abort a round that newer fleet documents no longer allow.
   */
  identify({ announcement, certificates }: UnverifiedRound): { round: VerifiedRound; index: MemberIndex } {
    const config = roundConfigMessage.decode(announcement.body);
    const epoch = deriveEpoch(findCertificate(config, certificates));
    const index = epoch.body.members.findIndex(({ id }) => id === this.member.config.id);
    if (index < 0) throw new SecaggError('no_seat', `no seat in epoch ${config.epoch}`, { round: config.round });
    return {
      round: roundToAbort(memberState(this.member).view, epoch, announcement, this.member.now()),
      index: index as MemberIndex,
    };
  }

  /**
   * Returns the round with its boxes decrypted, once the report on it is durable.
   * @throws SecaggError `bad_proposal` if the contributions differ from those in the earlier report
   */
  async open(shown: UnverifiedRound, signal: AbortSignal): Promise<OpenedViews> {
    const { announcement } = shown;
    const { cluster, round: number } = roundConfigMessage.decode(announcement.body);
    const key = roundKey(cluster, number);
    const held = this.kept.get(key);
    if (held && sameBytes(held.opened.round.configHash, configHash(announcement.body))) {
      held.usedAtMs = this.member.now();
      return held.opened;
    }
    const opened = await this.fetch(shown, signal);
    try {
      const state = memberState(this.member);
      if (!state.rounds.get(key)?.report) {
        this.checkTime(opened.round);
        checkFresh(state, this.member.now());
      }
      this.member.store.journal.commit((state) => report(state, opened));
    } catch (error) {
      wipeSeeds(opened);
      throw error;
    }
    this.forget(key);
    this.kept.set(key, { opened, usedAtMs: this.member.now() });
    return opened;
  }

  /** Wipes idle rounds and all rounds of the given epochs. */
  sweep(erasedEpochs: readonly number[] = []): void {
    const before = this.member.now() - IDLE_MS;
    this.early.sweep(this.member.now(), erasedEpochs);
    for (const epoch of erasedEpochs) this.deadlines.delete(epoch);
    for (const [key, { opened, usedAtMs }] of this.kept) {
      if (usedAtMs < before || erasedEpochs.includes(opened.round.config.epoch)) this.forget(key);
    }
  }

  wipeAll(): void {
    for (const key of [...this.kept.keys()]) this.forget(key);
    this.early.sweep(Infinity);
  }

  private async fetch(shown: UnverifiedRound, signal: AbortSignal): Promise<OpenedViews> {
    const { member } = this;
    const { round, index } = await this.verify(shown, signal);
    const { cluster, round: number, epoch } = round.config;
    try {
      const { views, closing } = await member.contact.ask('views', () =>
        member.client.views(cluster, number, index, { signal, dueInMs: getStepMs(round.config) }),
      );
      const startedMs = performance.now();
      const opened = openViews(round, index, getEpochSecrets(member, epoch).kemSecret, views, this.early.take(round));
      try {
        checkClosing(opened, closing);
      } catch (error) {
        wipeSeeds(opened);
        throw error;
      }
      this.recordChecks(opened, (performance.now() - startedMs) / 1000 / Math.max(1, views.length));
      return opened;
    } catch (error) {
      // Views are unsigned and may have been corrupted in transit, so a retry may succeed.
      if (error instanceof SecaggError) error.details.hint = true;
      throw error;
    }
  }

  private recordChecks({ round: { config }, seeds, faults }: OpenedViews, seconds: number): void {
    const { metrics, log } = this.member;
    const usable = seeds.filter(Boolean).length;
    for (const routerSeeds of seeds) {
      if (routerSeeds) metrics.contributionChecked(seconds);
      else metrics.contributionRefused('cannot_open', seconds);
    }
    log.info({ round: config.round, contributions: seeds.length, usable }, 'contributions checked');
    for (const [router, check] of faults) log.warn({ round: config.round, router, check }, 'unusable box');
  }

  /** Verifies the announcement against its epoch certificate, after fetching any newer documents that it names. */
  private async verify(
    { announcement, certificates }: UnverifiedRound,
    signal: AbortSignal,
  ): Promise<{ round: VerifiedRound; index: MemberIndex }> {
    const { member } = this;
    const config = roundConfigMessage.decode(announcement.body);
    await member.fleet.catchUp(memberState(member).view, config, signal);
    // A round in progress is checked against the documents it was announced under, even if newer ones have arrived.
    const state = memberState(member);
    const view = namedView(state.view, config);
    const certificate = findCertificate(config, certificates);
    const { verified, index } = ownEpoch(state, member.context, certificate, config.round_time_ms, view);
    const round = verifyAnnouncement(state.view, verified, announcement);
    checkLimits(round, member.context.limits);
    member.misbehaviour.check(state.view, config.coordinator);
    this.pollTiming.observe(config);
    // A second opening needs the epoch's secrets for longer.
    const endMs = config.deadline_ms + (config.layout.pair_minimum ? member.config.epochGraceMs / 2 : 0);
    this.deadlines.set(config.epoch, Math.max(endMs, this.deadlines.get(config.epoch) ?? 0));
    return { round, index: index as MemberIndex };
  }

  /**
   * Checks that a round is current before this member first reports on it.
   * @throws SecaggError `policy` if it is not
   */
  private checkTime({ config }: VerifiedRound): void {
    const { clock_tolerance_ms } = memberState(this.member).view.policy;
    const nowMs = this.member.now();
    if (
      config.round_time_ms > nowMs + clock_tolerance_ms ||
      config.deadline_ms < nowMs - clock_tolerance_ms - this.member.config.lateRoundMs
    )
      throw new SecaggError('policy', "the round's times are too far from this node's clock", {
        round: config.round,
        check: 'round.times',
      });
  }

  private forget(key: string): void {
    const kept = this.kept.get(key);
    if (kept) wipeSeeds(kept.opened);
    this.kept.delete(key);
  }
}

function findCertificate({ epoch, epoch_hash, round }: RoundConfig, certificates: readonly EpochCertificate[]) {
  const certificate = certificates.find(({ body }) => sameBytes(epochHash(body), epoch_hash));
  if (!certificate) throw new SecaggError('wrong_epoch', `the certificate of epoch ${epoch} is missing`, { round });
  return certificate;
}

const POLL_INTERVAL_MS = 500;
/** How long the results of early checks are retained after a round's deadline. */
const RETENTION_MS = MINUTE_MS;
/** The maximum number of rounds that are checked concurrently, however many the coordinator announces. */
const MAX_FOLLOWED = 32;

interface EarlyCheck {
  readonly stopped: AbortController;
  readonly views: EarlyViews;
  readonly epoch: number;
  readonly untilMs: number;
}

/**
 * Checks contributions in the background while their round is open, so that the member can report soon after it closes.
 * Errors are only logged here, because the check after the close finds and reports them.
 */
export class EarlyChecks {
  /** Keyed by the hexadecimal hash of the round's announcement. */
  private readonly running = new Map<string, EarlyCheck>();

  constructor(private readonly member: Member) {}

  isFollowing = (configHash: Uint8Array): boolean => this.running.has(getHashKey({ configHash }));

  follow(round: VerifiedRound, index: MemberIndex, signal: AbortSignal): void {
    if (this.running.size >= MAX_FOLLOWED) return;
    const { epoch, deadline_ms } = round.config;
    const untilMs = deadline_ms + RETENTION_MS;
    const checking: EarlyCheck = { stopped: new AbortController(), views: new EarlyViews(), epoch, untilMs };
    this.running.set(getHashKey(round), checking);
    this.check(round, index, checking.views, AbortSignal.any([signal, checking.stopped.signal])).catch(
      (error: unknown) => {
        const { code, message } = error instanceof SecaggError ? error : { code: 'internal', message: String(error) };
        if (!checking.stopped.signal.aborted)
          this.member.log.debug(
            { round: round.config.round, code, detail: message },
            'stopped checking contributions early',
          );
      },
    );
  }

  take(round: VerifiedRound): EarlyViews {
    const name = getHashKey(round);
    const checking = this.running.get(name);
    this.running.delete(name);
    checking?.stopped.abort();
    return checking?.views ?? new EarlyViews();
  }

  /** Stops and wipes the checks of expired rounds and of all rounds in the given epochs. */
  sweep(nowMs: number, erasedEpochs: readonly number[] = []): void {
    for (const [name, { stopped, views, epoch, untilMs }] of this.running) {
      if (nowMs <= untilMs && !erasedEpochs.includes(epoch)) continue;
      stopped.abort();
      views.wipe();
      this.running.delete(name);
    }
  }

  private async check(round: VerifiedRound, index: MemberIndex, early: EarlyViews, signal: AbortSignal) {
    const { client, contact } = this.member;
    const { cluster, round: number, epoch, max_participants: most } = round.config;
    const check = viewChecker(round, index, getEpochSecrets(this.member, epoch).kemSecret);
    // At most one view per router is retained, however many the coordinator sends.
    for (let from = 0; from < most;) {
      const { views } = await contact.ask('arrivals', () =>
        client.arrivals(cluster, number, index, from, { signal, attempts: 1 }),
      );
      for (const entry of views) {
        early.add(entry, check(entry));
        // Yield to the event loop between views.
        await yieldToEventLoop();
        signal.throwIfAborted();
      }
      from += views.length;
      if (views.length === 0) await pause(POLL_INTERVAL_MS, signal);
    }
  }
}

const getHashKey = ({ configHash }: Pick<VerifiedRound, 'configHash'>): string =>
  Buffer.from(configHash).toString('hex');
