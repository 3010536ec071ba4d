/** Targets for proofs and evidence, which any party can submit. Inputs are mutated or spliced from other proofs. */
import {
  roundOf,
  verifyAttestedOutcome,
  verifyCohortRound,
  verifyDecisionProof,
  verifyEvidence,
  verifyInclusionProof,
  verifyReceiptEvidence,
} from '@secagg/protocol';
import {
  attestedOutcomeMessage,
  cohortRoundMessage,
  decisionProofMessage,
  evidenceMessage,
  inclusionProofMessage,
  type Message,
  receiptEvidenceMessage,
} from '@secagg/schema';
import { mutateMessage } from '../mutate/message';
import { getMessages, type Fixture } from '../fixture';
import { CRUDE } from './inputs';
import { type Target } from './target';

export function proofTargets(fixture: Fixture): Target[] {
  const { fleet, rounds } = fixture;
  const { publicKey } = fleet.authority;
  const { verified: round } = roundOf(fleet.coordinator.state, rounds.published);
  const checks: readonly (readonly [name: string, message: Pick<Message<unknown>, 'type'>, run: Target['run']])[] = [
    ['verifyDecisionProof', decisionProofMessage, (input) => void verifyDecisionProof(publicKey, input)],
    [
      'verifyInclusionProof',
      inclusionProofMessage,
      (input) => {
        const proof = inclusionProofMessage.decode(input);
        verifyInclusionProof(round, proof.router, proof);
      },
    ],
    [
      'verifyAttestedOutcome',
      attestedOutcomeMessage,
      (input) => void verifyAttestedOutcome(round, attestedOutcomeMessage.decode(input)),
    ],
    [
      'verifyCohortRound',
      cohortRoundMessage,
      (input) => void verifyCohortRound(publicKey, cohortRoundMessage.decode(input)),
    ],
    ['verifyEvidence', evidenceMessage, (input) => void verifyEvidence(publicKey, input)],
    ['verifyReceiptEvidence', receiptEvidenceMessage, (input) => void verifyReceiptEvidence(publicKey, input)],
  ];
  const others = checks.flatMap(([, { type }]) => getMessages(fixture, type));
  return checks.map(([name, { type }, run]) => {
    const seeds = getMessages(fixture, type);
    return { name, weight: 0.5, make: (draw) => mutateMessage(draw.pick(seeds), draw, others, CRUDE), run };
  });
}
