/**
 * Decision proofs let one party show a decision to another, who needs only the authority's public key to verify it
 * (docs/design/protocol.md, "Decision proof").
 */
import {
  type Bytes,
  type DecisionProof,
  type PartyId,
  type RoundConfig,
  SecaggError,
  type Signed,
} from '@secagg/schema';
import { checkBytes } from '@secagg/schema/internal/bytes';
import { voteBodyMessage } from '@secagg/schema/internal/messages/round';
import { decisionProofMessage } from '@secagg/schema/internal/messages/transcript';
import { sameDocument } from '../../core/wire/documents';
import { blameFleet, inPart } from '../../core/wire/transcript-part';
import { verifyEpoch } from '../../core/epoch/verified-epoch';
import { type FleetDocuments, type FleetView, verifyFleet } from '../../core/fleet/fleet-view';
import { type VerifiedDecision, verifyDecision } from '../../core/round/decision';
import {
  openAnnouncement,
  roundToAbort,
  type VerifiedRound,
  verifyAnnouncement,
} from '../../core/round/verified-round';

/** A verified round and the decision that a quorum reached on it. */
export interface DecidedRound {
  readonly fleet: string;
  readonly cluster: string;
  readonly round: number;
  readonly decision: VerifiedDecision;
  /** The members whose votes are in the proof. They form at least a quorum. */
  readonly decidedBy: readonly PartyId[];
  readonly verified: VerifiedRound;
}

/** Extracts a decision proof from any object that contains its fields, such as a transcript or evidence. */
export function decisionProofOf(parts: Omit<DecisionProof, 'v'>): DecisionProof {
  const { policy, roster, epoch_certificate, announcement, decision } = parts;
  return { v: 1, policy, roster, epoch_certificate, announcement, decision };
}

/** Builds a decision proof for a round that has been verified locally. */
export const proofOfRound = (
  documents: FleetDocuments,
  round: VerifiedRound,
  decision: VerifiedDecision,
): DecisionProof =>
  decisionProofOf({
    ...documents,
    epoch_certificate: round.epoch.certificate,
    announcement: round.announcement,
    decision: decision.decision,
  });

/**
 * Verifies an encoded decision proof using only the authority's public key.
 * @param authorityKey The fleet authority's Ed25519 public key, which is the only trusted input.
 * @throws A decoding error, or any error from {@link verifyDecidedRound}.
 */
export const verifyDecisionProof = (authorityKey: Bytes, bytes: Bytes): DecidedRound => {
  checkBytes('authorityKey', authorityKey);
  checkBytes('bytes', bytes);
  return verifyDecidedRound(authorityKey, decisionProofMessage.decode(bytes));
};

/**
 * Verifies the chain of trust from the fleet documents through the epoch certificate and the announcement to a quorum
 * of identical votes. A round that violates the policy is accepted only if it was aborted, because an abort decrypts
 * nothing.
 * @param known Previously verified fleet documents. If the proof carries the same documents, they are not verified
 * again.
 * @throws SecaggError `bad_signature`, `policy`, `wrong_epoch`, `no_decision` or an error from an underlying check.
 * `details.part` names the part that failed.
 */
export function verifyDecidedRound(
  authorityKey: Bytes,
  proof: Omit<DecisionProof, 'v'>,
  known?: FleetView,
): DecidedRound {
  checkBytes('authorityKey', authorityKey);
  const isKnown =
    known !== undefined &&
    sameDocument(proof.policy, known.documents.policy) &&
    sameDocument(proof.roster, known.documents.roster);
  const view = isKnown
    ? known
    : inPart(
        () => blameFleet(authorityKey, proof),
        () => verifyFleet(authorityKey, { policy: proof.policy, roster: proof.roster }),
      );
  const { round_time_ms } = inPart('announcement', () => openUnderDocuments(view, proof.announcement));
  const epoch = inPart('epoch_certificate', () => verifyEpoch(view, proof.epoch_certificate, round_time_ms));
  const { kind } = inPart('decision', () => voteBodyMessage.decode(proof.decision.body));
  const verified = inPart('announcement', () =>
    kind === 'abort'
      ? roundToAbort(view, epoch, proof.announcement, round_time_ms)
      : verifyAnnouncement(view, epoch, proof.announcement),
  );
  const decision = inPart('decision', () => verifyDecision(verified, proof.decision));
  const { fleet, cluster, round } = verified.config;
  const decidedBy = proof.decision.votes.map(({ member }) => epoch.body.members[member].id);
  return { fleet, cluster, round, decision, decidedBy, verified };
}

/**
 * Opens the announcement and checks that it names the proof's policy and roster, even if the round was aborted.
 * @throws SecaggError `policy` if it names other documents.
 */
function openUnderDocuments(view: FleetView, announcement: Signed): RoundConfig {
  const { fleet, policy, roster } = view;
  const config = openAnnouncement(view, announcement);
  if (config.fleet === fleet && config.policy_version === policy.version && config.roster_version === roster.version)
    return config;
  throw new SecaggError('policy', 'the round was announced under a different policy or roster', {
    round: config.round,
  });
}
