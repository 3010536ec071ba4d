/** Targets for the coordinator's message handlers. Each uses a round in the phase that expects its message. */
import {
  receiveAnswer,
  receiveContribution,
  receiveEnrolment,
  receiveEpochSignature,
  receiveReport,
  receiveSeat,
  receiveTransfer,
  receiveVote,
  takeFreshness,
  updateFleet,
} from '@secagg/protocol';
import {
  answerBodyMessage,
  answerMessage,
  type Bytes,
  enrolmentRequestMessage,
  epochSignatureMessage,
  fleetDocumentsMessage,
  freshnessMessage,
  freshnessProofMessage,
  policyMessage,
  reportMessage,
  rosterMessage,
  seatMessage,
  signedMessage,
  transferMessage,
  voteBodyMessage,
  voteMessage,
} from '@secagg/schema';
import { mutateMessage } from '../mutate/message';
import { envelope, getMessages, now, type Fixture } from '../fixture';
import { contributions, CRUDE, type Make, plain, signed } from './inputs';
import { type Target, createTargetFactory } from './target';

export function coordinatorTargets(fixture: Fixture): Target[] {
  const { fleet, rounds, voteSecrets } = fixture;
  const { coordinator, authority } = fleet;
  const { state, context } = coordinator;
  const ofMember = (index: number | undefined) => voteSecrets[index ?? 0] ?? voteSecrets[0];
  const identities = new Map(fleet.routers.map(({ identity }) => [identity.id as string, identity.secretKey]));
  const target = createTargetFactory(() => state, 4);
  const later = now + 1000;
  return [
    target(
      'receiveContribution',
      contributions(fixture),
      (input) => receiveContribution(state, context, rounds.collecting, input),
      8,
    ),
    target(
      'receiveReport',
      signed(fixture, reportMessage, (body) => ofMember(reportMessage.decode(body).member), rounds.checking),
      (input) => receiveReport(state, rounds.checking, signedMessage.decode(input)),
    ),
    target('receiveVote', votes(fixture, rounds.voting), (input) =>
      receiveVote(state, rounds.voting, voteMessage.decode(input), later),
    ),
    target('receiveVote (abort)', votes(fixture, rounds.aborting), (input) =>
      receiveVote(state, rounds.aborting, voteMessage.decode(input), later),
    ),
    target(
      'receiveTransfer',
      signed(fixture, transferMessage, (body) => ofMember(transferMessage.decode(body).from), rounds.answering),
      (input) => receiveTransfer(state, rounds.answering, signedMessage.decode(input)),
    ),
    target('receiveAnswer', answers(fixture), (input) => receiveAnswer(state, rounds.answering, input, later)),
    target(
      'receiveSeat',
      signed(fixture, seatMessage, (body) => identities.get(seatMessage.decode(body).member) as Bytes),
      (input) => receiveSeat(state, signedMessage.decode(input), later),
    ),
    target('receiveEpochSignature', plain(fixture, epochSignatureMessage.type), (input) =>
      receiveEpochSignature(state, epochSignatureMessage.decode(input), later),
    ),
    target('updateFleet', fleetDocuments(fixture, authority.secretKey), (input) =>
      updateFleet(state.view, fleetDocumentsMessage.decode(input)),
    ),
    target('receiveEnrolment', plain(fixture, enrolmentRequestMessage.type), (input) =>
      receiveEnrolment(state, input, later),
    ),
    target('takeFreshness', statements(fixture, authority.secretKey), (input) =>
      takeFreshness(state, freshnessProofMessage.decode(input), later),
    ),
  ];
}

function votes(fixture: Fixture, key: string): Make {
  const { fleet, voteSecrets } = fixture;
  const seeds = getMessages(fixture, voteMessage.type, key);
  const bodies = getMessages(fixture, voteBodyMessage.type);
  return (draw) => {
    const seed = draw.pick(seeds);
    if (draw.chance(0.2)) return mutateMessage(seed, draw, seeds, CRUDE);
    const { body, member } = voteMessage.decode(seed);
    const changed = mutateMessage(body, draw, bodies, CRUDE);
    return voteMessage.encode({
      ...envelope(voteBodyMessage.type, fleet.view.fleet, changed.subarray(0, 100_000), voteSecrets[member]),
      member,
    });
  };
}

function answers(fixture: Fixture): Make {
  const seeds = getMessages(fixture, answerBodyMessage.type, fixture.rounds.answering);
  const bodies = getMessages(fixture, answerMessage.type);
  return (draw) => {
    const seed = draw.pick(seeds);
    if (draw.chance(0.4)) return mutateMessage(seed, draw, seeds, CRUDE);
    const { answer, pieces } = answerBodyMessage.decode(seed);
    const key = fixture.voteSecrets[answerMessage.decode(answer.body).member];
    return answerBodyMessage.encode({
      answer: envelope(
        answerMessage.type,
        fixture.fleet.view.fleet,
        mutateMessage(answer.body, draw, bodies, CRUDE),
        key,
      ),
      pieces,
    });
  };
}

/**
 * Mutates fleet documents and re-signs them as the authority, because the fleet must also survive operator mistakes.
 */
function fleetDocuments(fixture: Fixture, authorityKey: Bytes): Make {
  const seeds = getMessages(fixture, fleetDocumentsMessage.type);
  const policies = getMessages(fixture, policyMessage.type);
  const { fleet, documents } = fixture.fleet.view;
  return (draw) => {
    if (draw.chance(0.2)) return mutateMessage(draw.pick(seeds), draw, policies, CRUDE);
    const part = draw.chance(0.5) ? 'policy' : 'roster';
    const type = part === 'policy' ? policyMessage.type : rosterMessage.type;
    return fleetDocumentsMessage.encode({
      ...documents,
      [part]: envelope(type, fleet, mutateMessage(documents[part].body, draw, policies, CRUDE), authorityKey),
    });
  };
}

/** Mutates freshness statements and re-signs them as the authority. */
function statements(fixture: Fixture, authorityKey: Bytes): Make {
  const seeds = getMessages(fixture, freshnessProofMessage.type);
  const bodies = getMessages(fixture, freshnessMessage.type);
  const { fleet } = fixture.fleet.view;
  return (draw) => {
    const seed = draw.pick(seeds);
    if (draw.chance(0.3)) return mutateMessage(seed, draw, seeds, CRUDE);
    const body = mutateMessage(draw.pick(bodies), draw, bodies, CRUDE);
    return freshnessProofMessage.encode({ statement: envelope(freshnessMessage.type, fleet, body, authorityKey) });
  };
}
