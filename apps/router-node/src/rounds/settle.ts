/**
 * Settles rounds that this node contributed to. The outcome is fully verified first. The ledger, the observations and
 * the result then change atomically.
 */
import { type AcceptedDecision } from '@secagg/client';
import { failureFields } from '@secagg/host/logs';
import { type RouterNodeMetrics } from '@secagg/metrics';
import {
  receiptEvidence,
  verifyReceiptEvidence,
} from '@secagg/protocol/internal/accountability/evidence/receipt-not-honoured';
import { decisionProofOf, proofOfRound } from '@secagg/protocol/internal/accountability/proofs/decision-proof';
import {
  inclusionProof,
  listOfTranscript,
  type VerifiedInclusion,
} from '@secagg/protocol/internal/accountability/proofs/inclusion-proof';
import { authorityOfRecord } from '@secagg/protocol/internal/core/fleet/update-fleet';
import { namedView } from '@secagg/protocol/internal/core/fleet/view-of-round';
import { isSameDecision, verifyDecision } from '@secagg/protocol/internal/core/round/decision';
import { ofRoundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { chargeForgottenRound } from '@secagg/protocol/internal/core/router/forgotten-rounds';
import {
  answeredRound,
  settleAborted,
  settleAttested,
  settleByProof,
  settlePublished,
} from '@secagg/protocol/internal/core/router/settle';
import {
  type AttestedOutcome,
  type Decision,
  type DecisionProof,
  SecaggError,
  type Signed,
  type Transcript,
  type VoteBody,
} from '@secagg/schema';
import { decisionProofMessage, type Standing } from '@secagg/schema/internal/messages/transcript';
import { type Logger } from 'pino';
import { audit } from '../fleet/audit';
import { type Node } from '../node';
import { type ClaimSettler } from '../store/router/claim-outcomes';
import { type RouterStore } from '../store/router/router-store';
import { type BudgetGaugeParts, updateBudgetGauges } from './budget';
import { logForgottenRound } from './forgotten-rounds';
import { type AnnouncementParts, announceResult, buildResult, needsRecord, storeResult, tryAttested } from './results';
import { getRouterState } from './router-state';

interface SettlementParts extends AnnouncementParts {
  readonly claims: ClaimSettler;
}

/** @returns true if the round is settled. Otherwise nothing has changed, and the full transcript is needed. */
export function settleFromOutcome(
  router: SettlementParts,
  key: string,
  attested: AttestedOutcome,
  inclusion: VerifiedInclusion,
  signal: AbortSignal,
): Promise<boolean> {
  return tryAttested(router, key, signal, () => {
    const { events, reply: opened } = settleAttested(
      getRouterState(router.store),
      key,
      attested,
      inclusion,
      router.now(),
    );
    const result = buildResult(router, opened, { isOurs: true });
    if (needsRecord(result)) return false;
    router.store.journal.append(events, () => {
      router.claims.settle(key, 'published');
      storeResult(router.now, router.store, result);
    });
    announceResult(router, result);
    const { participant_count: participants } = result.published.signal;
    router.log.info(
      { round: attested.round, outcome: 'included', participants },
      'round settled by its attested outcome',
    );
    return true;
  });
}

export type TranscriptParts = SettlementParts & Pick<Node, 'client' | 'contact'>;

/** Settles a published round from its full transcript. Throws, and changes nothing, if verification fails. */
export async function settleFromTranscript(router: TranscriptParts, key: string, signal: AbortSignal): Promise<void> {
  const { store, client, contact, log } = router;
  const { cluster, round } = ofRoundKey(key);
  const transcript = await contact.ask('transcript', () => client.transcript(cluster, round, { signal }));
  const shown = await audit(getRouterState(store).view, transcript, { cluster, round }, signal);
  await store.unlocked();
  const { events, reply } = settlePublished(getRouterState(store), key, transcript, router.now(), shown);
  const { audited, outcome } = reply;
  if (audited.kind !== 'opened') throw new SecaggError('no_decision', 'the published round was aborted', { round });
  checkOneDecision(log, store, key, transcript.decision.body);
  const isOurs = outcome === 'included';
  const forgotten = chargeForgottenRound(getRouterState(store), router.context.identity, audited, router.now());
  const result = buildResult(router, audited, { isOurs, isForgotten: forgotten.length > 0 });
  const evidence = reply.receiptNotHonoured ? extractEvidence(router, key, transcript) : undefined;
  let isNew = false;
  store.journal.append([...events, ...forgotten], () => {
    router.claims.settle(key, isOurs ? 'published' : 'unused');
    storeResult(router.now, store, result);
    store.decided.put(key, decisionProofOf(transcript), router.now());
    isNew = evidence !== undefined && store.evidence.put(key, evidence.receipt, evidence.message, router.now());
  });
  announceResult(router, result);
  log.info({ round, outcome, participants: result.published.signal.participant_count }, 'round verified');
  if (forgotten.length > 0) logForgottenRound(log, round);
  if (isNew) raiseAlarm(log, router.metrics, cluster, round);
}

export interface AbortParts extends BudgetGaugeParts, Pick<Node, 'log'> {
  readonly claims: ClaimSettler;
}

/** Requeues a round's observations and refunds its charge. Only a verified abort decision allows this. */
export function settleFromAbort(router: AbortParts, key: string, decision: Decision): void {
  const { store } = router;
  const { view, participations } = getRouterState(store);
  const { events } = settleAborted(getRouterState(store), key, decision, router.now());
  const participation = participations.get(key);
  if (!participation || events.length === 0) return;
  const round = answeredRound(view, participation);
  const verified = verifyDecision(round, decision);
  checkOneDecision(router.log, store, key, decision.body);
  const documents = namedView(view, round.config)?.documents;
  store.journal.append(events, () => {
    router.claims.settle(key, 'unused');
    if (documents) store.decided.put(key, proofOfRound(documents, round, verified), router.now());
  });
  announceAbort(router, verified.body);
}

function announceAbort(router: BudgetGaugeParts & Pick<Node, 'log'>, vote: VoteBody): void {
  updateBudgetGauges(router);
  const reason = vote.kind === 'abort' ? vote.reason : 'no_valid_proposal';
  router.metrics.roundFailed(
    reason === 'insufficient_participants' || reason === 'policy' ? reason : 'committee_unavailable',
  );
  router.log.info({ round: vote.round, reason }, 'round aborted; the observations will be used in the next round');
}

/**
 * Accepts a decision proof from any sender, so that a coordinator cannot tie up data and budget by hiding an abort.
 * Nothing changes if this function throws.
 * @throws SecaggError if the proof is invalid, or `duplicate` if it conflicts with an earlier decision
 */
export function acceptDecision(router: AbortParts, bytes: Uint8Array): AcceptedDecision {
  const { store, log } = router;
  const state = getRouterState(store);
  const proof = decisionProofMessage.decode(bytes);
  const { events, reply } = settleByProof(state, proof, router.now());
  const { key, decided } = reply;
  const { cluster, round, decision } = decided;
  const isNewAbort = decision.body.kind === 'abort' && events.length > 0;
  checkOneDecision(log, store, key, proof.decision.body);
  store.journal.append(events, () => {
    store.decided.put(key, proof, router.now());
    if (isNewAbort) router.claims.settle(key, 'unused');
  });
  if (isNewAbort) announceAbort(router, decision.body);
  else log.info({ round, decision: decision.body.kind }, 'received a round decision');
  const { outcome = 'undecided' } = state.participations.get(key) ?? {};
  return { cluster, round, decision: decision.body.kind, outcome: outcome === 'undecided' ? null : outcome };
}

/**
 * Checks that a round has only one decision, which holds because any two quorums share an honest member.
 * @throws SecaggError `duplicate` if a different decision was verified earlier. The round is then untrustworthy, and
 * its data stays claimed and its budget stays charged.
 */
export function checkOneDecision(log: Logger, store: RouterStore, key: string, body: Uint8Array): void {
  const held = store.decided.decisionBody(key);
  if (!held || isSameDecision(held, body)) return;
  log.error(ofRoundKey(key), 'quorums have signed two decisions on one round, so at least t members are corrupt');
  throw new SecaggError('duplicate', 'a different decision on this round has already been verified', { key });
}

/** Extracts from the transcript the evidence that a receipt was not honoured. */
function extractEvidence(
  router: Pick<SettlementParts, 'context' | 'log' | 'metrics' | 'store'>,
  key: string,
  transcript: Transcript,
) {
  const receipt = getRouterState(router.store).participations.get(key)?.receipt;
  if (!receipt) return undefined;
  try {
    const { standing } = inclusionProof(listOfTranscript(transcript), router.context.identity.id);
    return { receipt, message: buildReceiptEvidence(router.store, receipt, transcript, standing) };
  } catch (error) {
    if (!(error instanceof SecaggError)) throw error;
    // An unusable receipt must not prevent the round from being settled.
    router.metrics.receiptNotHonoured(ofRoundKey(key).cluster);
    router.log.error(
      { ...ofRoundKey(key), ...failureFields(error) },
      'the coordinator omitted a contribution that it had acknowledged, but its receipt is not valid evidence',
    );
    return undefined;
  }
}

/** Encodes evidence that a receipt was not honoured, and verifies it as a third party would. */
export function buildReceiptEvidence(
  store: RouterStore,
  receipt: Signed,
  proof: Omit<DecisionProof, 'v'>,
  standing: Standing,
) {
  const evidence = receiptEvidence(proof, receipt, standing);
  verifyReceiptEvidence(authorityOfRecord(getRouterState(store).view, proof), evidence);
  return evidence;
}

/** Reports an unhonoured receipt. Call this once per round, after the evidence is on disk. */
export function raiseAlarm(log: Logger, metrics: RouterNodeMetrics, cluster: string, round: number): void {
  metrics.receiptNotHonoured(cluster);
  log.error(
    { cluster, round },
    'the coordinator acknowledged this contribution, but the round was decided without it; see /v1/evidence for ' +
      'the proof',
  );
}
