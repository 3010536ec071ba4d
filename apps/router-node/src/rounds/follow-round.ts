/**
 * Polls for the outcome of a round until it is settled. Only a verified outcome settles a round. After any other
 * response from the coordinator, the node polls again (docs/design/protocol.md, "Unsigned answers").
 */
import { failureFields } from '@secagg/host';
import {
  answeredRound,
  isHonoured,
  namedView,
  ofRoundKey,
  openingShown,
  type Participation,
  proofOfRound,
  sameBytes,
  settleUndecided,
  type VerifiedInclusion,
  verifyInclusionProof,
} from '@secagg/protocol';
import { type InclusionProof, type RoundStatus, type SecaggError, type Signed } from '@secagg/schema';
import { HOUR_MS } from '@secagg/schema/internal';
import { assertSecaggError, isTransient } from '../connection/coordinator-contact';
import { pollRoundStatus, isReportedFinished, ElapsedBackoff, type ReportedStatus } from '../fleet/unsigned-responses';
import { type RouterParts, getRouterState } from './router-parts';
import {
  checkOneDecision,
  buildReceiptEvidence,
  raiseAlarm,
  settleFromAbort,
  settleFromOutcome,
  settleFromTranscript,
} from './settle';

/** The number of invalid outcomes after which the round is counted as failed. */
const MAX_INVALID_OUTCOMES = 12;
/** How long the coordinator may fail to provide an outcome before the node abandons a round whose epoch has ended. */
const ABANDON_AFTER_MS = HOUR_MS;

export class RoundFollower {
  private readonly backoff = new ElapsedBackoff();
  private rejections = 0;
  /** The proven standing of this node's contribution in the round. */
  private place: Awaited<ReturnType<typeof checkInclusion>>;
  private needsRecord = false;
  private isUndecidedLogged = false;

  constructor(
    private readonly router: RouterParts,
    private readonly key: string,
    private readonly setUndecided: (undecided: boolean) => void,
  ) {}

  /** Returns true if the round has a verified outcome, which another party may have supplied in the meantime. */
  isSettled(): boolean {
    const participation = getRouterState(this.router).participations.get(this.key);
    return participation === undefined || participation.outcome !== undefined;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { router } = this;
    const { cluster, round } = ofRoundKey(this.key);
    for (let attempt = 1; !this.isSettled(); attempt++) {
      const askedMs = router.now();
      const reported = await pollRoundStatus(router, cluster, round, signal);
      if (this.isSettled()) return;
      if (isReportedFinished(reported)) await this.settle(reported, attempt, signal);
      else if (reported !== 'away') {
        this.setUndecided(false);
        // The long poll already waited, so no further delay is needed.
        if (router.now() - askedMs > 1000) attempt = 0;
        else await router.contact.backOff(Math.min(attempt, 3), signal);
      } else await router.contact.backOff(attempt, signal);
    }
  }

  protected async settle(reported: ReportedStatus, attempt: number, signal: AbortSignal): Promise<void> {
    const { router, key } = this;
    const status = typeof reported === 'string' ? undefined : reported;
    const fromMs = router.now();
    try {
      await router.store.unlocked();
      if (status?.phase === 'published') await this.settlePublished(signal);
      else if (status?.phase === 'aborted' && status.decision) settleFromAbort(router, key, status.decision);
      else this.undecided(status);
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
    this.place ??= await checkInclusion(router, key, signal);
    if (this.place && this.place !== 'unasked' && !this.needsRecord) {
      // Request the attested outcome only once, whatever the result.
      this.needsRecord = true;
      if (await settleFromOutcome(router, key, this.place, signal)) return;
    }
    await settleFromTranscript(router, key, signal);
  }

  private undecided(status: RoundStatus | undefined): void {
    this.setUndecided(true);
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
    if (!isTransient(error)) this.rejections += 1;
    log[this.rejections <= MAX_INVALID_OUTCOMES ? 'warn' : 'debug'](
      { round: ofRoundKey(this.key).round, ...failureFields(error) },
      'the outcome of the round could not be verified',
    );
    if (this.rejections === MAX_INVALID_OUTCOMES && !isTransient(error)) metrics.roundFailed(error.code);
  }

  private abandonRound(): void {
    const { router, key } = this;
    const { events } = settleUndecided(getRouterState(router), key, router.now());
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

/**
 * Checks whether the coordinator honoured its receipt, as soon as a round is decided. Requests a proof of this node's
 * standing in the list that the quorum signed, and stores the decision and any evidence. A coordinator gains nothing by
 * withholding or forging the proof, because the transcript also reveals a missing contribution.
 * @returns the standing if the proof is valid, or `unasked` if the node has no receipt
 */
async function checkInclusion(router: RouterParts, key: string, signal: AbortSignal) {
  const { client, contact, context, log, metrics } = router;
  const { cluster, round } = ofRoundKey(key);
  const participation = getRouterState(router).participations.get(key);
  if (!participation?.receipt) return 'unasked';
  let proof: InclusionProof | undefined;
  try {
    proof = await contact.ask('inclusion', () =>
      client.inclusion(cluster, round, context.identity.id, { signal, attempts: 2 }),
    );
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
 * @param participation the state at the time of the request, because the round may have been settled and pruned since
 */
function storeInclusion(
  router: RouterParts,
  key: string,
  participation: Participation,
  proof: InclusionProof,
): VerifiedInclusion {
  const { store, context } = router;
  const { view } = getRouterState(router);
  const receipt = participation.receipt as Signed;
  const round = answeredRound(view, participation);
  const place = verifyInclusionProof(round, context.identity.id, proof);
  const { decision, standing } = place;
  checkOneDecision(router, key, decision.decision.body);
  const documents = namedView(view, round.config)?.documents;
  // The node does not retain very old documents, and a third party could not check a proof without them.
  if (!documents) return place;
  const shown = proofOfRound(documents, round, decision);
  // The contribution is listed: it is either in the set, or excluded for a reason that the reports state.
  const isListed = standing.kind !== 'absent' && sameBytes(standing.headerHash, participation.headerHash);
  const evidence = isHonoured(receipt, isListed)
    ? undefined
    : buildReceiptEvidence(router, receipt, shown, proof.standing);
  let isNew = false;
  store.journal.append(openingShown(participation, key), () => {
    store.decided.put(key, shown, router.now());
    isNew = evidence !== undefined && store.evidence.put(key, receipt, evidence, router.now());
  });
  if (isNew) raiseAlarm(router, round.config.cluster, round.config.round);
  return place;
}
