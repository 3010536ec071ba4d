/**
 * Evidence that a coordinator accepted a contribution but omitted it from the list that it showed to the committee.
 *
 * A receipt commits the coordinator to show the contribution to every member once the round closes. The contribution
 * need not end up in the decided set, because members may report it as unusable or its group may be too small, but it
 * must appear in the list. An aborted round has no list, so it proves nothing. The coordinator is therefore guilty if
 * the reports behind a `ready` decision cover a list that has no contribution from the router, or has a different one
 * than the receipt acknowledges.
 */
import {
  type Bytes,
  type DecisionProof,
  type InclusionProof,
  type PartyId,
  SecaggError,
  type Signed,
} from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { type ReceiptEvidence, receiptEvidenceMessage } from '@secagg/schema/internal/messages/evidence';
import { type Receipt, receiptMessage } from '@secagg/schema/internal/messages/round';
import { getCoordinator, isToRouter } from '../../core/round/statements';
import { type VerifiedRound } from '../../core/round/verified-round';
import { openDocument, sameBytes } from '../../core/wire/documents';
import { inPart } from '../../core/wire/transcript-part';
import { type DecidedRound, decisionProofOf, verifyDecidedRound } from '../proofs/decision-proof';
import { verifyStanding } from '../proofs/inclusion-proof';

export interface ReceiptNotHonoured extends DecidedRound {
  readonly router: PartyId;
  /** The coordinator that the evidence convicts. */
  readonly coordinator: PartyId;
  /**
   * `absent` if the list has no contribution from the router; `replaced` if it has one that differs from the
   * acknowledged contribution.
   */
  readonly how: 'absent' | 'replaced';
}

/**
 * Encodes receipt evidence without validating it. Use {@link verifyReceiptEvidence} to check that it proves
 * misbehaviour.
 */
export const receiptEvidence = (
  proof: Omit<DecisionProof, 'v'>,
  receipt: Signed,
  standing: InclusionProof['standing'],
): Bytes =>
  receiptEvidenceMessage.encode({
    kind: 'receipt-not-honoured',
    ...decisionProofOf(proof),
    receipt,
    standing,
  } satisfies ReceiptEvidence);

/**
 * Verifies receipt evidence using only the authority's public key.
 * @throws SecaggError `bad_proof` if the receipt was honoured (the contribution is in the list, whether or not it is in
 * the set), `wrong_config` if the receipt is for another round, or any error from {@link verifyDecidedRound} or {@link
 * verifyStanding}.
 */
export function verifyReceiptEvidence(authorityKey: Bytes, bytes: Bytes): ReceiptNotHonoured {
  checkBytes('authorityKey', authorityKey);
  checkBytes('bytes', bytes);
  const evidence = receiptEvidenceMessage.decode(bytes);
  const decided = verifyDecidedRound(authorityKey, evidence);
  const receipt = inPart('receipt', () => openReceipt(decided.verified, evidence.receipt));
  const { router, coordinator } = receipt;
  const standing = inPart('standing', () =>
    verifyStanding(decided.verified, decided.decision, router, evidence.standing),
  );
  if (standing.kind !== 'absent' && sameBytes(standing.headerHash, receipt.header_hash)) {
    const isIn = standing.kind === 'included';
    const what = isIn
      ? 'the contribution is in the decided set'
      : `the contribution is listed but was left out as ${standing.reason}`;
    const at = { party: router, ...decided.verified.at, part: 'standing' };
    throw new SecaggError('bad_proof', `the receipt for ${router} was honoured: ${what}`, at);
  }
  return { ...decided, router, coordinator, how: standing.kind === 'absent' ? 'absent' : 'replaced' };
}

/**
 * Verifies that a receipt is for this round configuration and was signed by the coordinator that announced the round.
 * @throws SecaggError `bad_signature` or `wrong_config`.
 */
function openReceipt(round: VerifiedRound, signed: Signed): Receipt {
  const { key, id: party } = getCoordinator(round);
  const receipt = openDocument(receiptMessage, round.config.fleet, signed, key, party);
  if (!isToRouter(receipt, round))
    throw new SecaggError('wrong_config', 'the receipt is for a different round', { party, ...round.at });
  return receipt;
}

/**
 * Returns whether the coordinator honoured a receipt, or true if there is no receipt.
 * @param isListed Whether the contribution appears in the round's list of contributions.
 */
export const isHonoured = (receipt: Signed | undefined, isListed: boolean): boolean =>
  receipt === undefined || isListed;
