/**
 * Polls for the outcome of a round until it is settled. Only a verified outcome settles a round. After any other
 * response from the coordinator, the node polls again (docs/design/protocol.md, "Unsigned answers").
 */
import { failureFields } from '@secagg/host/logs';
import { isHonoured } from '@secagg/protocol/internal/accountability/evidence/receipt-not-honoured';
import { proofOfRound } from '@secagg/protocol/internal/accountability/proofs/decision-proof';
import {
  type VerifiedInclusion,
  verifyInclusionProof,
} from '@secagg/protocol/internal/accountability/proofs/inclusion-proof';
import { namedView } from '@secagg/protocol/internal/core/fleet/view-of-round';
import { countDecided } from '@secagg/protocol/internal/core/round/attestation-time';
import { ofRoundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { answeredRound, openingShown, settleUndecided } from '@secagg/protocol/internal/core/router/settle';
import { type Participation } from '@secagg/protocol/internal/core/router/state';
import { sameBytes } from '@secagg/protocol/internal/core/wire/documents';
import { type InclusionProof, type RoundStatus, type SecaggError, type Signed } from '@secagg/schema';
import { HOUR_MS } from '@secagg/schema/internal/time-units';
import { assertSecaggError, isTransient } from '../connection/coordinator-contact';
import { pollRoundStatus, isReportedFinished, ElapsedBackoff, type ReportedStatus } from '../fleet/unsigned-responses';
import { type Node } from '../node';
import { type RouterStore } from '../store/router/router-store';
import { OutcomeWait, type RoundSize, type WaitParts } from './outcome-wait';
import { fetchAttested } from './results';
import { getRouterState } from './router-state';
import {
  buildReceiptEvidence,
  checkOneDecision,
  raiseAlarm,
  settleFromAbort,
  settleFromOutcome,
  settleFromTranscript,
  type TranscriptParts,
} from './settle';

/** The number of invalid outcomes after which the round is counted as failed. */
const MAX_INVALID_OUTCOMES = 12;
/** How long the coordinator may fail to provide an outcome before the node abandons a round whose epoch has ended. */
const ABANDON_AFTER_MS = HOUR_MS;
/** If a poll lasted longer than this, the coordinator held it, so the next one needs no delay. */
const LONG_POLL_MS = 1000;
/** Limits the backoff while a round is in progress, so that the node notices its outcome soon. */
const MAX_BACKOFF_ATTEMPT = 3;

/** `no-receipt` means that the node has no receipt, and therefore did not request an inclusion proof. */
type Inclusion = VerifiedInclusion | 'no-receipt';

export type RoundFollowerParts = TranscriptParts & WaitParts & Pick<Node, 'traces'>;

export class RoundFollower {
  private readonly backoff = new ElapsedBackoff();
  private invalidOutcomes = 0;
  /** The verified inclusion proof of this node's contribution. It is undefined until a proof is valid. */
  private inclusion: Inclusion | undefined;
  /** The wait begins when the coordinator first reports the round as published. */
  private wait: OutcomeWait | undefined;
  /** Whether an attested outcome has arrived that was invalid or insufficient. */
  private needsTranscript = false;
  private isUndecidedLogged = false;

  /** @param undecided contains `key` while the coordinator reports the round as finished without an outcome */
  constructor(
    private readonly router: RoundFollowerParts,
    private readonly key: string,
    private readonly undecided: Set<string>,
  ) {}

  /** Returns true if the round has a verified outcome, which another party may have supplied in the meantime. */
  isSettled(): boolean {
    const participation = getRouterState(this.router.store).participations.get(this.key);
    return participation === undefined || participation.outcome !== undefined;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { router } = this;
    const { cluster, round } = ofRoundKey(this.key);
    let wasUnreachable = false;
    for (let attempt = 1; !this.isSettled(); attempt++) {
      const polledAtMs = router.now();
      const reported = await pollRoundStatus(router, cluster, round, signal);
      if (this.isSettled()) return;
      if (wasUnreachable && reported !== 'away') this.wait?.restart();
      wasUnreachable = reported === 'away';
      if (isReportedFinished(reported)) {
        await this.settle(reported, attempt, signal);
      } else if (reported === 'away') {
        await router.contact.backOff(attempt, signal);
      } else {
        // The round is still in progress.
        this.undecided.delete(this.key);
        if (router.now() - polledAtMs > LONG_POLL_MS) attempt = 0;
        else await router.contact.backOff(Math.min(attempt, MAX_BACKOFF_ATTEMPT), signal);
      }
    }
  }

  /**
   * Tries to settle a round that the coordinator reports as finished. If that fails, it waits before it returns, and
   * eventually abandons the round.
   */
  protected async settle(reported: ReportedStatus, attempt: number, signal: AbortSignal): Promise<void> {
    const { router, key } = this;
    const status = typeof reported === 'string' ? undefined : reported;
    const fromMs = router.now();
    try {
      await router.store.unlocked();
      if (status?.phase === 'published') await this.settlePublished(signal);
      else if (status?.phase === 'aborted' && status.decision) settleFromAbort(router, key, status.decision);
      else this.recordUndecided(status);
    } catch (error) {
      assertSecaggError(error, signal);
      this.recordRejection(error);
      if (isTransient(error)) return router.contact.backOff(attempt, signal);
    }
    if (this.isSettled()) return router.traces.step(key, 'settle', fromMs, router.now());
    await router.contact.backOff(attempt, signal);
    await this.backoff.wait(signal);
    if (this.backoff.elapsedMs <= ABANDON_AFTER_MS) return;
    await router.store.unlocked();
    this.abandonRound();
  }

  private async settlePublished(signal: AbortSignal): Promise<void> {
    const { router, key } = this;
    const wait = (this.wait ??= new OutcomeWait(router, key, () => this.findSize()));
    const inclusion = (this.inclusion ??= await checkInclusion(router, wait, signal));
    // Only the transcript shows why this node was left out.
    if (inclusion !== 'no-receipt' && inclusion?.standing.kind === 'included' && !this.needsTranscript) {
      const attested = await fetchAttested(router.log, wait, { includesTerms: false }, signal);
      if (attested && (await settleFromOutcome(router, key, attested, inclusion, signal))) return;
      this.needsTranscript = attested !== undefined;
    }
    await settleFromTranscript(router, key, signal);
  }

  private findSize(): RoundSize | undefined {
    const { view, participations } = getRouterState(this.router.store);
    const participation = participations.get(this.key);
    if (!participation) return undefined;
    const round = answeredRound(view, participation);
    if (typeof this.inclusion === 'object') return { round, contributions: countDecided(this.inclusion.decision) };
    return { round, contributions: Math.min(round.config.max_participants, view.certificates.size) };
  }

  private recordUndecided(status: RoundStatus | undefined): void {
    this.undecided.add(this.key);
    if (this.isUndecidedLogged) return;
    this.isUndecidedLogged = true;
    const { metrics, log } = this.router;
    metrics.roundFailed('committee_unavailable');
    log.warn(
      { round: ofRoundKey(this.key).round, phase: status?.phase ?? 'unknown' },
      'the coordinator reports no outcome for the round; its budget and observations stay reserved until its epoch ' +
        'ends, and the node keeps polling',
    );
  }

  private recordRejection(error: SecaggError): void {
    const { metrics, log } = this.router;
    if (!isTransient(error)) this.invalidOutcomes += 1;
    const fields = { round: ofRoundKey(this.key).round, ...failureFields(error) };
    const level = this.invalidOutcomes <= MAX_INVALID_OUTCOMES ? 'warn' : 'debug';
    log[level](fields, 'the outcome of the round could not be verified');
    if (this.invalidOutcomes === MAX_INVALID_OUTCOMES && !isTransient(error)) metrics.roundFailed(error.code);
  }

  private abandonRound(): void {
    const { router, key } = this;
    const { events } = settleUndecided(getRouterState(router.store), key, router.now());
    if (events.length === 0) return;
    // The round may have been published to other parties, so its data must not enter another round.
    router.store.journal.append(events, () => router.claims.settle(key, 'abandoned'));
    router.log.warn(
      { round: ofRoundKey(key).round },
      "no outcome of the round has been provided since its epoch ended; the round's full cost is charged and its " +
        'observations are deleted',
    );
  }
}

interface InclusionParts extends Pick<Node, 'context' | 'log' | 'metrics' | 'now'> {
  readonly store: RouterStore;
}

/**
 * Checks whether the coordinator honoured its receipt, as soon as a round is decided. Requests a proof of this node's
 * standing in the list that the quorum signed, and stores the decision and any evidence. A coordinator gains nothing by
 * withholding or forging the proof, because the transcript also reveals a missing contribution.
 * @returns undefined if the coordinator provides no valid proof
 */
async function checkInclusion(
  router: InclusionParts,
  wait: OutcomeWait,
  signal: AbortSignal,
): Promise<Inclusion | undefined> {
  const { log, metrics } = router;
  const { key } = wait;
  const { round } = ofRoundKey(key);
  const participation = getRouterState(router.store).participations.get(key);
  if (!participation?.receipt) return 'no-receipt';
  let proof: InclusionProof | undefined;
  try {
    proof = await wait.fetchInclusion(signal);
    return storeInclusion(router, key, participation, proof);
  } catch (error) {
    assertSecaggError(error, signal);
    if (proof) metrics.messageRefused(error.code);
    log[proof || !isTransient(error) ? 'warn' : 'debug'](
      { round, ...failureFields(error) },
      "no valid inclusion proof for this node's contribution",
    );
    return undefined;
  }
}

/**
 * Verifies an inclusion proof, and stores the decision that it contains. If the proof shows that the coordinator did
 * not honour its receipt, it also stores the evidence.
 * @param participation the state at the time of the request, because the round may have been settled and pruned since
 */
function storeInclusion(
  router: InclusionParts,
  key: string,
  participation: Participation,
  proof: InclusionProof,
): VerifiedInclusion {
  const { store, context } = router;
  const { view } = getRouterState(store);
  const receipt = participation.receipt as Signed;
  const round = answeredRound(view, participation);
  const inclusion = verifyInclusionProof(round, context.identity.id, proof);
  const { decision, standing } = inclusion;
  checkOneDecision(router.log, store, key, decision.decision.body);
  const documents = namedView(view, round.config)?.documents;
  // The node does not retain very old documents, and a third party could not check a proof without them.
  if (!documents) return inclusion;
  const decisionProof = proofOfRound(documents, round, decision);
  // The contribution is listed: it is either in the set, or excluded for a reason that the reports state.
  const isListed = standing.kind !== 'absent' && sameBytes(standing.headerHash, participation.headerHash);
  const evidence = isHonoured(receipt, isListed)
    ? undefined
    : buildReceiptEvidence(store, receipt, decisionProof, proof.standing);
  let isNew = false;
  store.journal.append(openingShown(participation, key), () => {
    store.decided.put(key, decisionProof, router.now());
    isNew = evidence !== undefined && store.evidence.put(key, receipt, evidence, router.now());
  });
  if (isNew) raiseAlarm(router.log, router.metrics, round.config.cluster, round.config.round);
  return inclusion;
}
