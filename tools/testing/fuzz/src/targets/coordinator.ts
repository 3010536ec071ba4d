/** Targets for the coordinator's message handlers. Each uses a round in the phase that expects its message. */
import { receiveReport, receiveVote } from '@secagg/protocol/internal/core/coordinator/decide-round';
import { receiveEnrolment } from '@secagg/protocol/internal/core/coordinator/enrolments';
import { receiveEpochSignature, receiveSeat } from '@secagg/protocol/internal/core/coordinator/epochs';
import { receiveAnswer, receiveTransfer } from '@secagg/protocol/internal/core/coordinator/open-sums';
import { receiveContribution } from '@secagg/protocol/internal/core/coordinator/receive-contribution';
import { takeFreshness } from '@secagg/protocol/internal/core/fleet/freshness';
import { updateFleet } from '@secagg/protocol/internal/core/fleet/update-fleet';
import { type Bytes } from '@secagg/schema';
import { epochSignatureMessage, seatMessage } from '@secagg/schema/internal/messages/epoch';
import { enrolmentRequestMessage, fleetDocumentsMessage } from '@secagg/schema/internal/messages/fleet';
import { freshnessProofMessage } from '@secagg/schema/internal/messages/freshness';
import { answerBodyMessage, reportMessage, transferMessage, voteMessage } from '@secagg/schema/internal/messages/round';
import { now, type Fixture } from '../fixture';
import { contributions, createInputs } from './inputs';
import { asBytes, createTargetFactory, type Target } from './target';

export function coordinatorTargets(fixture: Fixture): Target[] {
  const { collecting, checking, voting, aborting, answering } = fixture.rounds;
  const { state, context } = fixture.fleet.coordinator;
  const { encoded, decoded, signed } = createInputs(fixture);
  const target = createTargetFactory(4, () => state);
  const later = now + 1000;
  const contribute = (input: Bytes) => receiveContribution(state, context, collecting, input);
  return [
    target('receiveContribution', asBytes(contributions(fixture)), contribute, 8),
    target('receiveReport', signed(reportMessage, checking), (report) => receiveReport(state, checking, report)),
    target('receiveVote', decoded(voteMessage, voting), (vote) => receiveVote(state, voting, vote, later)),
    target('receiveVote (abort)', decoded(voteMessage, aborting), (vote) => receiveVote(state, aborting, vote, later)),
    target('receiveTransfer', signed(transferMessage, answering), (input) => receiveTransfer(state, answering, input)),
    target('receiveAnswer', encoded(answerBodyMessage, answering), (input) =>
      receiveAnswer(state, answering, input, later),
    ),
    target('receiveSeat', signed(seatMessage), (seat) => receiveSeat(state, seat, later)),
    target('receiveEpochSignature', decoded(epochSignatureMessage), (input) =>
      receiveEpochSignature(state, input, later),
    ),
    // The authority signs mutated documents too, because the fleet must also survive an operator's mistakes.
    target('updateFleet', decoded(fleetDocumentsMessage), (documents) => updateFleet(state.view, documents)),
    target('receiveEnrolment', encoded(enrolmentRequestMessage), (input) => receiveEnrolment(state, input, later)),
    target('takeFreshness', decoded(freshnessProofMessage), (proof) => takeFreshness(state, proof, later)),
  ];
}
