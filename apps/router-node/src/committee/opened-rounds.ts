/**
 * Caches the rounds that this member has opened: it has verified the announcement, fetched the views, decrypted the
 * boxes and made its report. Entries exist only in memory. They are wiped when idle and can be rebuilt from the views.
 */
import { deriveEpoch, epochHash } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { checkFresh } from '@secagg/protocol/internal/core/fleet/freshness';
import { namedView } from '@secagg/protocol/internal/core/fleet/view-of-round';
import {
  checkClosing,
  type OpenedViews,
  openViews,
  wipeSeeds,
} from '@secagg/protocol/internal/core/member/check-views';
import { ownEpoch } from '@secagg/protocol/internal/core/member/epochs';
import { report } from '@secagg/protocol/internal/core/member/vote';
import { getAttestationTimes, MIN_ATTESTATION_MS } from '@secagg/protocol/internal/core/round/attestation-time';
import { checkLimits } from '@secagg/protocol/internal/core/round/budget';
import {
  configHash,
  roundKey,
  roundToAbort,
  type VerifiedRound,
  verifyAnnouncement,
} from '@secagg/protocol/internal/core/round/verified-round';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type EpochCertificate, type MemberIndex, type RoundConfig, SecaggError, type Signed } from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { MINUTE_MS } from '@secagg/schema/internal/time-units';
import { Downloads } from './downloads';
import { EarlyChecks } from './early-checks';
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
  readonly downloads = new Downloads();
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

  /** Retains the secrets of a replaced epoch for as long as this round's transcripts can take on a slow link. */
  allowForTranscript(round: VerifiedRound): void {
    const { epoch, deadline_ms, max_participants, layout } = round.config;
    const contributions = Math.min(max_participants, memberState(this.member).view.certificates.size);
    const extraMs = getAttestationTimes(round, contributions).attestationMs - MIN_ATTESTATION_MS;
    const transcripts = layout.pair_minimum ? 2 : 1;
    this.extendDeadline(epoch, deadline_ms + transcripts * extraMs);
  }

  /**
   * Wipes idle rounds and all rounds of the given epochs, and cancels the downloads of those epochs.
   * @param isInUse whether a step of the round with this key is in progress, and will still need its seeds
   */
  sweep(erasedEpochs: readonly number[] = [], isInUse: (key: string) => boolean = () => false): void {
    const nowMs = this.member.now();
    this.downloads.cancel("the epoch's secrets have been erased", ({ epoch }) => erasedEpochs.includes(epoch));
    this.early.sweep(nowMs, erasedEpochs);
    for (const epoch of erasedEpochs) this.deadlines.delete(epoch);
    for (const [key, cached] of this.kept) {
      if (isInUse(key)) cached.usedAtMs = nowMs;
      if (cached.usedAtMs < nowMs - IDLE_MS || erasedEpochs.includes(cached.opened.round.config.epoch))
        this.forget(key);
    }
  }

  wipeAll(): void {
    this.downloads.cancel('the member has stopped', () => true);
    for (const key of [...this.kept.keys()]) this.forget(key);
    this.early.sweep(Infinity);
  }

  private async fetch(shown: UnverifiedRound, signal: AbortSignal): Promise<OpenedViews> {
    const { member } = this;
    const { round, index } = await this.verify(shown, signal);
    const { cluster, round: number, epoch } = round.config;
    try {
      const { views, closing } = await this.downloads.run('views', round.config, signal, (downloadSignal) =>
        member.contact.ask('views', () =>
          member.client.views(cluster, number, index, { signal: downloadSignal, dueInMs: getStepMs(round.config) }),
        ),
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
    member.contact.waits.beginRound(config);
    // A second opening needs the epoch's secrets for longer.
    const endMs = config.deadline_ms + (config.layout.pair_minimum ? member.config.epochGraceMs / 2 : 0);
    this.extendDeadline(config.epoch, endMs);
    return { round, index: index as MemberIndex };
  }

  private extendDeadline(epoch: number, endMs: number): void {
    this.deadlines.set(epoch, Math.max(endMs, this.deadlines.get(epoch) ?? 0));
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
