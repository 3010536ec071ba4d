/**
 * Runs the committee member: polls the coordinator for work and handles it in order. The coordinator resends any work
 * that a crash interrupted.
 */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { type CallOptions } from '@secagg/client';
import { failureFields } from '@secagg/host';
import {
  answer,
  askedToAbort,
  attestOutcome,
  authorityKeysOf,
  decidedSet,
  report,
  roundKey,
  takeTransfers,
  transferSeeds,
  type VerifiedRound,
  voteAbort,
  voteReady,
} from '@secagg/protocol';
import { auditAfterPresence, auditPresence, type VerifiedPresence } from '@secagg/protocol/internal';
import {
  type EpochCertificate,
  epochCertificateMessage,
  epochMessage,
  roundConfigMessage,
  SecaggError,
  type Signed,
  type Vote,
  type Work,
  type WorkItem,
} from '@secagg/schema';
import { assertSecaggError, isTransient } from '../connection/coordinator-contact';
import { untilOnRoster } from '../fleet/enrolment';
import { type RejectedSeat } from '../conditions/number-conditions';
import { applyReach, findGap } from '../fleet/reach';
import { AuditCache } from './audit-cache';
import { EpochManager, type Item, seat, sign } from './epochs';
import { type Member, memberState } from './member';
import { OpenedRounds, type UnverifiedRound } from './opened-rounds';
import { SeatOffers } from './seat-offers';
import { SeenWork } from '../fleet/unsigned-responses';
import { runAudit } from '../fleet/audit';
import { ANSWER_STEP_MS, getStepMs } from '../connection/step-deadlines';
import { TASKS } from '../tasks';

const MAX_LOGGED_REJECTIONS = 1000;

export class Committee {
  private readonly rounds: OpenedRounds;
  private readonly work: RoundWork;
  private readonly epochs: EpochManager;
  private readonly seen = new SeenWork();
  /** Rejections that have been logged as warnings. The coordinator repeats a rejected item while it waits for it. */
  private readonly loggedRejections = new Set<string>();
  private readonly offers = new SeatOffers();

  constructor(private readonly member: Member) {
    this.rounds = new OpenedRounds(member);
    this.work = new RoundWork(member, this.rounds);
    this.epochs = new EpochManager(member);
  }

  /** Returns the seat that this member last rejected, unless the policy no longer names it as a candidate. */
  findRejectedSeat(): RejectedSeat | undefined {
    const { member } = this;
    const rejectedSeat = this.offers.findRejected();
    if (!rejectedSeat) return undefined;
    const { candidates } = memberState(member).view.policy.committee;
    return candidates.includes(member.context.identity.id) ? rejectedSeat : undefined;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { member } = this;
    await member.fleet.untilKnown(signal);
    applyReach(member, member.store.journal);
    try {
      let failures = 0;
      for (;;) {
        await this.eraseDue();
        const hasSucceeded = await this.pollAndWork(signal);
        if (hasSucceeded) {
          failures = 0;
        } else {
          failures += 1;
          await member.contact.backOff(failures, signal);
        }
      }
    } finally {
      this.rounds.wipeAll();
    }
  }

  private async eraseDue(): Promise<void> {
    const erased = this.epochs.eraseDue(this.rounds.deadlines);
    this.rounds.sweep(erased);
    if (erased.length === 0) return;
    // Yield first, so that background checks of these epochs' rounds have stopped.
    await yieldToEventLoop();
    this.member.collectGarbage();
    this.member.log.info({ epochs: erased }, 'epoch secrets erased');
  }

  /** Polls for work and handles it. Returns false if the caller should back off before polling again. */
  private async pollAndWork(signal: AbortSignal): Promise<boolean> {
    const { member } = this;
    try {
      const getView = () => memberState(member).view;
      await untilOnRoster(member, 'committee', getView, signal, () => this.eraseDue());
      const { id, pollWaitMs } = member.config;
      const { waitMs, silenceMs } = this.rounds.pollTiming.plan(pollWaitMs, member.contact.coordinatorNowMs);
      const seen = this.seen.take();
      const reply = await member.contact.poll('work', 'work', () =>
        member.client.work(id, { waitMs, seen }, { signal, silenceMs }),
      );
      if (!reply) {
        // With `seen`, an empty response can also mean that the work is unchanged.
        if (seen === undefined) this.offers.recordNoWork();
        member.tasks.recordSuccess(TASKS.committeeWork);
        return true;
      }
      await member.fleet.renewStatementIfDue(signal);
      const done = await this.handleAll(reply.work, signal);
      if (done) this.seen.handled(reply.hash);
      return done;
    } catch (error) {
      assertSecaggError(error, signal);
      member.log.debug(failureFields(error), 'failed to poll for work');
      return false;
    }
  }

  /** Returns true if every item was completed or permanently rejected. A failed item does not block the others. */
  private async handleAll(work: Work, signal: AbortSignal): Promise<boolean> {
    const certificates = work.epoch_certificates.map((bytes) => epochCertificateMessage.decode(bytes));
    for (const certificate of certificates) this.epochs.observeCertificate(certificate);
    const epochs = certificates.map(({ body }) => epochMessage.decode(body));
    this.offers.recordWork(work.items, epochs, memberState(this.member));
    let transientError: SecaggError | undefined;
    for (const item of work.items) {
      try {
        if (item.kind === 'seat') await this.takeSeat(item, signal);
        else if (item.kind === 'sign-epoch') await sign(this.member, item, signal);
        else {
          const fromMs = this.member.now();
          await this.work.handle(item, certificates, signal);
          this.member.traces.step(roundKey(item.cluster, item.round), item.kind, fromMs, this.member.now());
        }
      } catch (error) {
        assertSecaggError(error, signal);
        if (isTransient(error)) transientError = error;
        this.logRejection(item, error);
      }
    }
    if (transientError) this.member.tasks.recordFailure(TASKS.committeeWork, transientError);
    else this.member.tasks.recordSuccess(TASKS.committeeWork);
    return !transientError;
  }

  private async takeSeat(item: Item<'seat'>, signal: AbortSignal): Promise<void> {
    try {
      await seat(this.member, item, signal);
      this.offers.recordTaken();
    } catch (error) {
      if (error instanceof SecaggError && !isTransient(error)) {
        const { epoch } = item;
        const { view, highestEpoch } = memberState(this.member);
        const gap = findGap('epoch', epoch, highestEpoch, this.member.config);
        const isOutdated = item.policy_version < view.policy.version || item.roster_version < view.roster.version;
        this.offers.recordRejected({ epoch, problem: error.message, code: error.code, gap, isOutdated });
      }
      throw error;
    }
  }

  private logRejection(item: WorkItem, error: SecaggError): void {
    const { log, metrics } = this.member;
    const about = { kind: item.kind, ...('round' in item ? { round: item.round } : {}), ...failureFields(error) };
    if (isTransient(error) || isWaiting(item, error)) {
      log.debug(about, 'work deferred');
      return;
    }
    metrics.messageRefused(error.code);
    const name = `${item.kind}/${'round' in item ? `${item.cluster}/${item.round}` : ''}/${error.code}`;
    log[this.loggedRejections.has(name) ? 'debug' : 'warn'](about, 'work rejected');
    if (this.loggedRejections.size >= MAX_LOGGED_REJECTIONS) this.loggedRejections.clear();
    this.loggedRejections.add(name);
    this.member.misbehaviour.recordFromError(authorityKeysOf(memberState(this.member).view), error);
  }
}

/** A member's steps in a round (docs/design/protocol.md, "Checking and reporting", "Deciding" and "Answering"). */
type RoundItem = Exclude<WorkItem, Item<'seat'> | Item<'sign-epoch'>>;

const MAX_UNVOTED_ROUNDS = 1000;

export class RoundWork {
  /** Rounds whose vote failed temporarily. The member does not vote to abort these. */
  private readonly unvoted = new Set<string>();
  private readonly attested = new AuditCache<Signed>();
  private readonly presences = new AuditCache<VerifiedPresence>();

  constructor(
    private readonly member: Member,
    private readonly rounds: OpenedRounds,
  ) {}

  /** @throws SecaggError if this member rejects the item or cannot deliver its reply */
  async handle(item: RoundItem, certificates: readonly EpochCertificate[], signal: AbortSignal): Promise<void> {
    checkNames(item);
    const shown = { announcement: item.announcement, certificates };
    switch (item.kind) {
      case 'arrivals':
        return this.rounds.follow(shown, signal);
      case 'report':
        return this.report(item, shown, signal);
      case 'vote':
        return this.vote(item, shown, signal);
      case 'abort':
        return this.abort(item, shown, signal);
      case 'transfer':
        return this.transfer(item, shown, signal);
      case 'answer':
        return this.answer(item, shown, signal);
      case 'attest':
        return this.attest(item, shown, signal);
    }
  }

  private async report(item: Item<'report'>, shown: UnverifiedRound, signal: AbortSignal): Promise<void> {
    const opened = await this.rounds.open(shown, signal);
    const reply = this.member.store.journal.commit((state) => report(state, opened));
    await this.member.contact.ask('report', () =>
      this.member.client.sendReport(item.cluster, item.round, reply, getStepOptions(item, signal)),
    );
  }

  private async vote(item: Item<'vote'>, shown: UnverifiedRound, signal: AbortSignal): Promise<void> {
    // Verify the announcement first, so that only genuine rounds are tracked in `unvoted`.
    this.rounds.identify(shown);
    const key = roundKey(item.cluster, item.round);
    try {
      const opened = await this.rounds.open(shown, signal);
      const vote = this.member.store.journal.commit((state) => voteReady(state, opened, item.proposal));
      await this.sendVote(item, vote, signal);
      this.unvoted.delete(key);
    } catch (error) {
      if (isRetryable(error)) this.recordUnvoted(key);
      else this.unvoted.delete(key);
      throw error;
    }
  }

  /** Records a failed vote. Evicts the oldest entry, because a round can end while its vote still fails. */
  private recordUnvoted(key: string): void {
    this.unvoted.delete(key);
    this.unvoted.add(key);
    const [oldest] = this.unvoted;
    if (this.unvoted.size > MAX_UNVOTED_ROUNDS && oldest !== undefined) this.unvoted.delete(oldest);
  }

  private async abort(item: Item<'abort'>, shown: UnverifiedRound, signal: AbortSignal): Promise<void> {
    const { round, index } = this.rounds.identify(shown);
    const reason = askedToAbort(round, item, this.member.now());
    // Votes that are split between `ready` and `abort` may decide nothing, so skip the abort if this member still owes
    // a vote on the proposal. The work item for that vote is handled first, and adds the round to `unvoted` again if
    // the vote still fails.
    if (this.unvoted.delete(roundKey(item.cluster, item.round))) return;
    const vote = this.member.store.journal.commit((state) => voteAbort(state, round, index, reason));
    await this.sendVote(item, vote, signal);
  }

  private async sendVote(item: RoundItem, vote: Vote, signal: AbortSignal): Promise<void> {
    await this.member.contact.ask('vote', () =>
      this.member.client.sendVote(item.cluster, item.round, vote, getStepOptions(item, signal)),
    );
  }

  private async transfer(item: Item<'transfer'>, shown: UnverifiedRound, signal: AbortSignal): Promise<void> {
    const { member } = this;
    const opened = await this.rounds.open(shown, signal);
    const decided = decidedSet(opened, item.proposal, item.decision);
    for (const need of item.needs) {
      const transfer = transferSeeds(memberState(member), opened, decided, need, member.random);
      await member.contact.ask('transfer', () =>
        member.client.sendTransfer(item.cluster, item.round, transfer, getStepOptions(item, signal)),
      );
    }
  }

  private async answer(item: Item<'answer'>, shown: UnverifiedRound, signal: AbortSignal): Promise<void> {
    const { member } = this;
    const opened = await this.rounds.open(shown, signal);
    const decided = decidedSet(opened, item.proposal, item.decision);
    const { wrong } = takeTransfers(memberState(member), opened, decided.decision, item.transfers);
    if (wrong.length > 0)
      member.log.warn({ round: item.round, members: wrong }, 'these members transferred invalid seeds');
    const presence = item.presence_opened && (await this.auditPresence(opened.round, signal));
    const reply = member.store.journal.commit((state) => answer(state, opened, { ...decided, presence }, item.pieces));
    await member.contact.ask('answer', () =>
      member.client.sendAnswer(item.cluster, item.round, reply, { signal, dueInMs: ANSWER_STEP_MS }),
    );
    member.log.info({ round: item.round, pieces: reply.pieces.length }, 'decision answered');
  }

  private async attest(item: Item<'attest'>, shown: UnverifiedRound, signal: AbortSignal): Promise<void> {
    const { member } = this;
    const { cluster, round: number } = item;
    const { round, index } = this.rounds.identify(shown);
    const presence = this.presences.find(round);
    // Request the transcript once, so that later rounds do not wait for it. The next poll for work repeats this item.
    const options = { ...getStepOptions(item, signal), attempts: 1 };
    const outcome = await this.attested.get(
      round,
      () => member.contact.ask('transcript', () => member.client.transcript(cluster, number, options)),
      async (transcript) => {
        const audited = await runAudit(memberState(member).view, transcript, round.config, signal, (key) =>
          auditAfterPresence(key, transcript, presence),
        );
        return attestOutcome(memberState(member), round, index, audited, transcript.sums);
      },
    );
    await member.contact.ask('outcome', () =>
      member.client.sendOutcome(cluster, number, outcome, getStepOptions(item, signal)),
    );
    member.log.info({ round: number }, 'published sums recomputed and attested');
  }

  /** Verifies the first opening itself, so that the coordinator cannot choose the pairs that this member opens. */
  private auditPresence(round: VerifiedRound, signal: AbortSignal): Promise<VerifiedPresence> {
    const { member } = this;
    const { cluster, round: number } = round.config;
    return this.presences.get(
      round,
      () =>
        member.contact.ask('presence', () =>
          member.client.presence(cluster, number, { signal, dueInMs: ANSWER_STEP_MS }),
        ),
      (transcript) => runAudit(memberState(member).view, transcript, round.config, signal, auditPresence),
    );
  }
}

const getStepOptions = ({ announcement }: RoundItem, signal: AbortSignal): CallOptions => ({
  signal,
  dueInMs: getStepMs(roundConfigMessage.decode(announcement.body)),
});

/**
 * Returns true if the round may still be opened later. HTTP errors and invalid views are unsigned, so neither is final.
 */
const isRetryable = (error: unknown): boolean =>
  isTransient(error) ||
  (error instanceof SecaggError && (error.details.status !== undefined || error.details.hint === true));

/**
 * Checks an item against its announcement, because the item itself is unsigned.
 * @throws SecaggError `wrong_config` if they name different rounds
 */
function checkNames({ announcement, cluster, round }: RoundItem): void {
  const config = roundConfigMessage.decode(announcement.body);
  if (config.cluster !== cluster || config.round !== round)
    throw new SecaggError('wrong_config', 'the work item and its announcement name different rounds', { round });
}

/**
 * Returns true if the item is waiting for recovery and will be sent again. In an audit, the same error code means that
 * the sums are wrong.
 */
const isWaiting = ({ kind }: Pick<WorkItem, 'kind'>, error: SecaggError): boolean =>
  kind !== 'attest' && error.code === 'recovery_failed' && error.details.check === undefined;
