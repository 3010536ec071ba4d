/**
 * Settles a router's participation in a round, and its charge (docs/design/protocol.md, "Publishing and auditing",
 * "Attested outcome" and "Deciding").
 */
import { decideCorrection, decideRelease } from '@secagg/dp-noise/internal/ledger/decide';
import {
  type AttestedOutcome,
  type Bytes,
  type Decision,
  type DecisionProof,
  SecaggError,
  type Transcript,
} from '@secagg/schema';
import { roundConfigMessage } from '@secagg/schema/internal/messages/round';
import { DAY_MS } from '@secagg/schema/internal/time-units';
import { verifyAttestedOutcome } from '../../accountability/proofs/attested-outcome';
import { type DecidedRound, verifyDecidedRound } from '../../accountability/proofs/decision-proof';
import { type VerifiedInclusion } from '../../accountability/proofs/inclusion-proof';
import { auditTranscript } from '../../auditor/audit-round';
import { ensure } from '../checks/check';
import { deriveEpoch } from '../epoch/verified-epoch';
import { type FleetView } from '../fleet/fleet-view';
import { authorityOfRecord } from '../fleet/update-fleet';
import { type AuditedRound, type OpenedSums } from '../result/audited-round';
import { type Step } from '../role';
import { chargeKey } from '../round/budget';
import { verifyDecision } from '../round/decision';
import { chargeEndMs, worstCaseUnits } from '../round/privacy';
import { deriveRound, roundKey, type VerifiedRound } from '../round/verified-round';
import { sameBytes } from '../wire/documents';
import { isHonoured } from '../../accountability/evidence/receipt-not-honoured';
import { type Participation, type RoundOutcome, type RouterEvent, type RouterState } from './state';

export interface SettledRound {
  readonly outcome: 'included' | 'left_out';
  readonly audited: AuditedRound;
  /**
   * Whether the router has a receipt for a contribution that the transcript does not list, which is evidence against
   * the coordinator.
   */
  readonly receiptNotHonoured: boolean;
}

/**
 * Verifies the full transcript of a published round and settles this router's participation. The charge is corrected to
 * the actual cost, or refunded if the contribution was left out.
 *
 * @param audit The result of auditing this transcript, if it was already computed.
 * @throws SecaggError if the transcript does not verify. Nothing is settled in that case.
 */
export function settlePublished(
  state: RouterState,
  key: string,
  transcript: Transcript,
  nowMs: number,
  audit?: AuditedRound,
): Step<RouterEvent, SettledRound> {
  const participation = participationOf(state, key);
  const sameRound = sameBytes(transcript.announcement.body, participation.announcement.body);
  const problem = 'the published round has a different configuration from the one this router contributed to';
  ensure('transcript.same_round', sameRound, 'wrong_config', problem);
  const audited = audit ?? auditTranscript(authorityOfRecord(state.view, transcript), transcript);
  if (audited.kind !== 'opened') throw new SecaggError('no_decision', 'the published round was aborted');
  const isOwn = (hash: Bytes): boolean => sameBytes(hash, participation.headerHash);
  const included = audited.set.groups.some(({ members }) => members.some(({ hash }) => isOwn(hash)));
  const listed = transcript.contributions.some(({ header }) => isOwn(audited.hashOf(header)));
  const outcome = included ? 'included' : 'left_out';
  const events = settle(state, key, audited.round, outcome, included ? audited.cost.units : undefined, nowMs);
  return { events, reply: { outcome, audited, receiptNotHonoured: !isHonoured(participation.receipt, listed) } };
}

/**
 * Settles a round from an attested outcome and this router's inclusion proof, which must already be verified. This
 * works only for a router in the decided set. A router that was left out must read the full transcript.
 *
 * @throws SecaggError `bad_proof` if the contribution is not in the opened set, or any error from
 * `verifyAttestedOutcome`. Nothing is settled in that case.
 */
export function settleAttested(
  state: RouterState,
  key: string,
  attested: AttestedOutcome,
  { decision, standing }: VerifiedInclusion,
  nowMs: number,
): Step<RouterEvent, OpenedSums> {
  const participation = participationOf(state, key);
  const opened = verifyAttestedOutcome(answeredRound(state.view, participation), attested, decision);
  const isIn =
    standing.kind === 'included' &&
    sameBytes(standing.headerHash, participation.headerHash) &&
    sameBytes(decision.hash, opened.decision.hash);
  if (!isIn)
    throw new SecaggError('bad_proof', 'the proof does not show this contribution in the opened set', opened.round.at);
  return { events: settle(state, key, opened.round, 'included', opened.cost.units, nowMs), reply: opened };
}

/**
 * Settles a round as aborted, which returns its observations and refunds the charge. Requires an abort decision signed
 * by a quorum.
 */
export function settleAborted(
  state: RouterState,
  key: string,
  decision: Decision,
  nowMs: number,
): Step<RouterEvent, undefined> {
  const participation = participationOf(state, key);
  if (isSettled(participation)) return { events: [], reply: undefined };
  const round = answeredRound(state.view, participation);
  const isAbort = verifyDecision(round, decision).body.kind === 'abort';
  ensure('decision.kind', isAbort, 'no_decision', 'the decision is not an abort', round.at);
  return { events: settle(state, key, round, 'aborted', undefined, nowMs), reply: undefined };
}

export interface ProvenDecision {
  /** The round key of the participation. */
  readonly key: string;
  readonly decided: DecidedRound;
}

/**
 * Applies a decision proof, from any source, for a round that this router contributed to. An abort returns the
 * observations and refunds the charge. After a `ready` decision both remain spent, and only the transcript can show
 * that the router was left out.
 * @throws SecaggError `no_round` if the router did not contribute to the round, `wrong_config` if the proof is for
 * another configuration, `duplicate` if the round was already settled by the opposite decision, or any error from
 * {@link verifyDecidedRound}. The state is unchanged on error.
 */
export function settleByProof(
  state: RouterState,
  proof: DecisionProof,
  nowMs: number,
): Step<RouterEvent, ProvenDecision> {
  // Run the cheap checks first, because any client can submit a proof.
  const claimed = roundConfigMessage.decode(proof.announcement.body);
  const key = roundKey(claimed.cluster, claimed.round);
  const participation = state.participations.get(key);
  if (!participation)
    throw new SecaggError('no_round', 'this router did not take part in the round', { round: claimed.round });
  // Verify against the round that this router contributed to, because the proof may describe another configuration
  // under older documents.
  const answered = answeredRound(state.view, participation);
  const { body } = verifyDecision(answered, proof.decision);
  const decided = verifyDecidedRound(state.view.authorityKey, proof, answered.view);
  const { outcome } = participation;
  const isAbort = body.kind === 'abort';
  if (isSettled(participation) && (outcome === 'aborted') !== isAbort) {
    const how = isAbort ? 'abort' : 'opening';
    const problem = `conflicting decisions: the round is already settled, and not by an ${how}`;
    throw new SecaggError('duplicate', problem, answered.at);
  }
  const events = isAbort ? settleAborted(state, key, proof.decision, nowMs).events : openingShown(participation, key);
  return { events, reply: { key, decided } };
}

/** How long coordinators retain transcripts by default. */
const TRANSCRIPT_RETENTION_MS = 30 * DAY_MS;

/**
 * Gives up on a round whose outcome was never received. The charge remains and leaves the ledger's window like any
 * other. The round's observations may have been published, so the caller must discard them.
 *
 * Returns no events if the round already has an outcome or one may still arrive. After a `ready` decision, an outcome
 * may arrive for as long as the transcript is retained.
 * @returns The round's charge, in units of 2^-40 rho.
 */
export function settleUndecided(state: RouterState, key: string, nowMs: number): Step<RouterEvent, number> {
  const participation = state.participations.get(key);
  if (!participation || participation.outcome !== undefined) return { events: [], reply: 0 };
  const endMs = chargeEndMs(deriveEpoch(participation.epochCertificate).body);
  if (nowMs <= endMs + (participation.isOpened ? TRANSCRIPT_RETENTION_MS : 0)) return { events: [], reply: 0 };
  const charged = worstCaseUnits(roundConfigMessage.decode(participation.announcement.body));
  return { events: [{ type: 'round-settled', key, outcome: 'undecided' }], reply: charged };
}

/** Returns whether a participation is final. `undecided` is not, because a late outcome still replaces it. */
const isSettled = ({ outcome }: Participation): boolean => outcome !== undefined && outcome !== 'undecided';

/** Rebuilds the verified round that this router contributed to. */
export const answeredRound = (view: FleetView, participation: Participation): VerifiedRound =>
  deriveRound(view, deriveEpoch(participation.epochCertificate), participation.announcement);

/**
 * Records that a quorum decided to open the round. Returns no events if that is already known or the round has an
 * outcome.
 */
export const openingShown = ({ outcome, isOpened }: Participation, key: string): RouterEvent[] =>
  outcome || isOpened ? [] : [{ type: 'opening-shown', key }];

export function participationOf(state: RouterState, key: string): Participation {
  const participation = state.participations.get(key);
  if (!participation) throw new SecaggError('no_round', 'this router did not take part in the round');
  return participation;
}

/**
 * Returns the event that settles this router's participation, or no event if it is already settled.
 * @param units The round's actual cost. If undefined, none of this router's data was opened and the charge is refunded.
 */
function settle(
  state: RouterState,
  key: string,
  round: VerifiedRound,
  outcome: RoundOutcome,
  units: number | undefined,
  nowMs: number,
): RouterEvent[] {
  if (isSettled(participationOf(state, key))) return [];
  const settlement =
    units === undefined
      ? decideRelease(state.ledger, chargeKey(round), nowMs)
      : decideCorrection(state.ledger, chargeKey(round), units, nowMs);
  const ledger = settlement.outcome === 'settled' ? { ledger: settlement.event } : {};
  return [{ type: 'round-settled', key, outcome, ...ledger }];
}
