/** Targets for transcripts, proofs and evidence, which any party can submit. */
import { auditTranscript } from '@secagg/protocol';
import { verifyReceiptEvidence } from '@secagg/protocol/internal/accountability/evidence/receipt-not-honoured';
import { verifyEvidence } from '@secagg/protocol/internal/accountability/evidence/verify-evidence';
import { verifyAttestedOutcome } from '@secagg/protocol/internal/accountability/proofs/attested-outcome';
import { verifyDecisionProof } from '@secagg/protocol/internal/accountability/proofs/decision-proof';
import { verifyInclusionProof } from '@secagg/protocol/internal/accountability/proofs/inclusion-proof';
import { auditFiles } from '@secagg/protocol/internal/auditor/transcript-files';
import { verifyCohortRound } from '@secagg/protocol/internal/cohorts/cohort-sums';
import { roundOf } from '@secagg/protocol/internal/core/coordinator/state';
import { publishedResult } from '@secagg/protocol/internal/core/result/published-result';
import { type Bytes, type Transcript, transcriptMessage } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { evidenceMessage, receiptEvidenceMessage } from '@secagg/schema/internal/messages/evidence';
import { cohortRoundMessage } from '@secagg/schema/internal/messages/total';
import {
  attestedOutcomeMessage,
  decisionProofMessage,
  inclusionProofMessage,
} from '@secagg/schema/internal/messages/transcript';
import { mutateBytes } from '../mutate/bytes';
import { mutateMessage } from '../mutate/message';
import { type Fixture } from '../fixture';
import { createInputs } from './inputs';
import { asBytes, createTargetFactory, type Make, type Target } from './target';

export function proofTargets(fixture: Fixture): Target[] {
  const { fleet, rounds } = fixture;
  const { publicKey } = fleet.authority;
  const { verified: round } = roundOf(fleet.coordinator.state, rounds.published);
  const { encoded, decoded } = createInputs(fixture);
  const target = createTargetFactory(0.5);
  const audit = (transcript: Transcript) => {
    const audited = auditTranscript(publicKey, transcript);
    if (audited.kind === 'opened') publishedResult(audited);
  };
  return [
    target('auditTranscript', decoded(transcriptMessage), audit, 0.8),
    target('auditFiles', asBytes(files(fixture)), (input) =>
      auditFiles(new Map(decodeCanonical(input) as [string, Bytes][]), publicKey),
    ),
    target('verifyDecisionProof', encoded(decisionProofMessage), (input) => verifyDecisionProof(publicKey, input)),
    target('verifyInclusionProof', decoded(inclusionProofMessage), (proof) =>
      verifyInclusionProof(round, proof.router, proof),
    ),
    target('verifyAttestedOutcome', decoded(attestedOutcomeMessage), (input) => verifyAttestedOutcome(round, input)),
    target('verifyCohortRound', decoded(cohortRoundMessage), (input) => verifyCohortRound(publicKey, input)),
    target('verifyEvidence', encoded(evidenceMessage), (input) => verifyEvidence(publicKey, input)),
    target('verifyReceiptEvidence', encoded(receiptEvidenceMessage), (input) =>
      verifyReceiptEvidence(publicKey, input),
    ),
  ];
}

/** Generates a list of transcript files and their paths, with one file mutated, added or removed. */
function files(fixture: Fixture): Make {
  const paths = [...fixture.files.keys()];
  const surplus = ['', '..', 'contributions/x.header.cbor', 'reports/99.cbor', 'pieces/0-x', 'sums/-1', '__proto__'];
  const all = [...fixture.files.values()];
  return (draw) => {
    const changed = new Map(fixture.files);
    const path = draw.pick(paths);
    const bytes = fixture.files.get(path) as Bytes;
    const change = draw.below(20);
    if (change === 0) changed.delete(path);
    else if (change === 1) changed.set(draw.pick(surplus), bytes);
    else changed.set(path, path.endsWith('.cbor') ? mutateMessage(bytes, draw, all) : mutateBytes(bytes, draw, all));
    return encodeCanonical([...changed]);
  };
}
