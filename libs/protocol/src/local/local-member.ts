/** A committee member that runs in memory, without network or disk. */
import {
  type Bytes,
  type MemberIndex,
  type RandomBytes,
  SecaggError,
  type Signed,
  transcriptMessage,
} from '@secagg/schema';
import { epochCertificateMessage } from '@secagg/schema/internal/messages/epoch';
import { answerBodyMessage, memberViewsMessage, roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { type WorkItem, workMessage } from '@secagg/schema/internal/messages/work';
import { auditAfterPresence, auditPresence, runSteps } from '../auditor/audit-round';
import { askedToAbort, decidedSet, report, voteAbort, voteReady } from '../core/member/vote';
import { answer, attestOutcome, takeTransfers, transferSeeds } from '../core/member/answer';
import { checkClosing, type OpenedViews, openViews, wipeSeeds } from '../core/member/check-views';
import { ownEpoch, signEpoch, takeSeat } from '../core/member/epochs';
import { memberRole } from '../core/member/role';
import { emptyMember, type MemberEvent, type MemberState } from '../core/member/state';
import { type Identity, sameBytes } from '../core/wire/documents';
import { epochHash } from '../core/epoch/verified-epoch';
import { type FleetView } from '../core/fleet/fleet-view';
import { checkFresh } from '../core/fleet/freshness';
import { authorityOfRecord } from '../core/fleet/update-fleet';
import { namedView } from '../core/fleet/view-of-round';
import { countOpened, limitAudit, type VerifiedPresence } from '../core/round/openings';
import { roundKey, roundToAbort, type VerifiedRound, verifyAnnouncement } from '../core/round/verified-round';
import { LocalParty } from './local-party';
import { type LocalCoordinator } from './local-coordinator';

/** The coordinator operations that a committee member calls. */
export interface CommitteeDesk extends Pick<
  LocalCoordinator,
  'work' | 'views' | 'takeSeat' | 'takeEpochSignature' | 'takeReport' | 'takeVote' | 'takeTransfer' | 'takeAnswer'
> {
  /** Needed only for rounds with a minimum of routers per pair. */
  presence?: LocalCoordinator['presence'];
}

export class LocalMember extends LocalParty<MemberState, MemberEvent> {
  private readonly opened = new Map<string, OpenedViews>();
  private readonly presences = new Map<string, VerifiedPresence>();

  constructor(
    view: FleetView,
    readonly identity: Identity,
    private readonly random: RandomBytes,
  ) {
    super(memberRole(view.authorityKey), emptyMember(view));
  }

  /** Performs all the work that the coordinator has for this member. */
  work(coordinator: CommitteeDesk, nowMs: number): void {
    const { items, epoch_certificates } = workMessage.decode(coordinator.work(this.identity.id, nowMs));
    for (const item of items) this.handle(item, epoch_certificates, coordinator, nowMs);
  }

  private handle(item: WorkItem, certificates: readonly Bytes[], coordinator: CommitteeDesk, nowMs: number): void {
    if (item.kind === 'seat') {
      coordinator.takeSeat(this.commit(takeSeat(this.state, this, item, this.random, nowMs)), nowMs);
      return;
    }
    if (item.kind === 'sign-epoch') {
      coordinator.takeEpochSignature(this.commit(signEpoch(this.state, this, item.body, nowMs)), nowMs);
      return;
    }
    const key = roundKey(item.cluster, item.round);
    if (item.kind === 'abort') {
      const { round, member } = this.round(item.announcement, certificates, false, nowMs);
      const vote = this.commit(voteAbort(this.state, round, member, askedToAbort(round, item, nowMs)));
      coordinator.takeVote(key, vote, nowMs);
      return;
    }
    const opened = this.open(key, item.announcement, certificates, coordinator);
    if (item.kind === 'report') {
      if (!this.state.rounds.get(key)?.report) checkFresh(this.state, nowMs);
      coordinator.takeReport(key, this.commit(report(this.state, opened)));
    } else if (item.kind === 'vote') {
      coordinator.takeVote(key, this.commit(voteReady(this.state, opened, item.proposal)), nowMs);
    } else if (item.kind === 'transfer') {
      const decided = decidedSet(opened, item.proposal, item.decision);
      for (const need of item.needs)
        coordinator.takeTransfer(key, transferSeeds(this.state, opened, decided, need, this.random));
    } else if (item.kind === 'answer') {
      const decided = decidedSet(opened, item.proposal, item.decision);
      takeTransfers(this.state, opened, decided.decision, item.transfers);
      const wanted = new Set(decided.set.groups.flatMap((group) => group.members.map((entry) => entry.header.router)));
      const missing = opened.headers.some(({ header }, i) => !opened.seeds[i] && wanted.has(header.router));
      // This member cannot answer until other holders have transferred the missing seeds.
      if (missing) return;
      const presence = item.presence_opened && this.auditPresence(key, countOpened(item), coordinator);
      const body = this.commit(answer(this.state, opened, { ...decided, presence }, item.pieces));
      coordinator.takeAnswer(key, answerBodyMessage.encode(body), nowMs);
    }
  }

  private auditPresence(key: string, completed: number, coordinator: CommitteeDesk): VerifiedPresence {
    let presence = this.presences.get(key);
    if (!presence || presence.completed < completed) {
      if (!coordinator.presence) throw new SecaggError('not_found', 'the transcript of the first opening is missing');
      const transcript = transcriptMessage.view(coordinator.presence(key));
      presence = runSteps(auditPresence(authorityOfRecord(this.state.view, transcript), transcript, presence));
      this.presences.set(key, presence);
    }
    return limitAudit(presence, completed);
  }

  /** Audits a published round and attests its sums. */
  attest(coordinator: LocalCoordinator, key: string): void {
    const transcript = coordinator.transcript(key);
    const certificate = epochCertificateMessage.encode(transcript.epoch_certificate);
    const { round, member } = this.round(transcript.announcement, [certificate], true, 0);
    const authorityKey = authorityOfRecord(this.state.view, transcript);
    const audited = runSteps(auditAfterPresence(authorityKey, transcript, this.presences.get(key)));
    coordinator.takeOutcome(key, attestOutcome(this.state, round, member, audited, transcript.sums));
  }

  private round(
    announcement: Signed,
    certificates: readonly Bytes[],
    full: boolean,
    nowMs: number,
  ): { round: VerifiedRound; member: MemberIndex } {
    const config = roundConfigMessage.decode(announcement.body);
    const certificate = certificates
      .map((bytes) => epochCertificateMessage.decode(bytes))
      .find((entry) => sameBytes(epochHash(entry.body), config.epoch_hash));
    if (!certificate) throw new SecaggError('wrong_epoch', 'the epoch certificate is missing');
    const { view } = this.state;
    const under = namedView(view, config) ?? view;
    const { verified: epoch, index } = ownEpoch(this.state, this, certificate, config.round_time_ms, under);
    const round = full ? verifyAnnouncement(view, epoch, announcement) : roundToAbort(view, epoch, announcement, nowMs);
    return { round, member: index as MemberIndex };
  }

  private open(
    key: string,
    announcement: Signed,
    certificates: readonly Bytes[],
    coordinator: CommitteeDesk,
  ): OpenedViews {
    const cached = this.opened.get(key);
    if (cached) return cached;
    const { round, member } = this.round(announcement, certificates, true, 0);
    const secrets = this.state.seats.get(round.config.epoch)?.secrets;
    if (!secrets) throw new SecaggError('no_seat', 'the secret keys of the epoch are no longer available');
    const { views, closing } = memberViewsMessage.view(coordinator.views(key, member));
    const opened = openViews(round, member, secrets.kemSecret, views);
    try {
      checkClosing(opened, closing);
    } catch (error) {
      wipeSeeds(opened);
      throw error;
    }
    this.opened.set(key, opened);
    return opened;
  }

  forget(key: string): void {
    const opened = this.opened.get(key);
    if (opened) wipeSeeds(opened);
    this.opened.delete(key);
    this.presences.delete(key);
  }
}

/** Runs the coordinator and the members until they make no further progress. */
export function runCommittee(coordinator: LocalCoordinator, members: readonly LocalMember[], nowMs: number): void {
  for (let before = -1; before !== coordinator.steps;) {
    before = coordinator.steps;
    coordinator.tick(nowMs);
    for (const member of members) member.work(coordinator, nowMs);
  }
}
