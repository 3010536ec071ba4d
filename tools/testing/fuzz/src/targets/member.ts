/** Targets for the messages that a committee member receives from a malicious coordinator and from other members. */
import {
  answer,
  askedToAbort,
  checkClosing,
  checkEpochTerms,
  decidedSet,
  openViews,
  roundOf,
  roundToAbort,
  signEpoch,
  takeSeat,
  takeTransfers,
  transferSeeds,
  verifyAnnouncement,
  verifyEpoch,
  voteAbort,
  voteReady,
} from '@secagg/protocol';
import {
  type Bytes,
  abortRequestMessage,
  closingMessage,
  decodeCanonical,
  decisionMessage,
  encodeCanonical,
  epochCertificateMessage,
  epochMessage,
  memberViewsMessage,
  proposalMessage,
  roundConfigMessage,
  type Signed,
  signedMessage,
  transferMessage,
  type WorkItem,
  workMessage,
} from '@secagg/schema';
import { mutateMessage } from '../mutate/message';
import { now, transferFor, type Fixture } from '../fixture';
import { CRUDE, type Make, plain, signed } from './inputs';
import { type Target, createTargetFactory } from './target';

const MEMBER = 3;

export function memberTargets(fixture: Fixture): Target[] {
  const { fleet, rounds } = fixture;
  const { coordinator, view } = fleet;
  const member = fixture.memberOf(MEMBER);
  const { state } = member;
  const coordinatorKey = coordinator.context.identity.secretKey;
  const round = (key: string) => roundOf(coordinator.state, key).verified;
  const { epoch } = round(rounds.published);
  const later = now + 1000;
  const target = createTargetFactory(() => state, 3);

  // Use a state in which the member has not voted yet. Otherwise it would only repeat its vote.
  const unvoted = {
    ...state,
    rounds: new Map([...state.rounds].filter(([key]) => key !== rounds.voting && key !== rounds.aborting)),
  };
  const voting = fixture.opened(rounds.voting, MEMBER);
  const answering = fixture.opened(rounds.answering, MEMBER);
  const helper = fixture.opened(rounds.answering, 0);
  const decision = roundOf(coordinator.state, rounds.answering).decision;
  const proposal = roundOf(coordinator.state, rounds.answering).proposal?.signed as Signed;
  if (!decision) throw new Error('expected the fixture round to be decided');
  const decided = decidedSet(helper, proposal, decisionMessage.encode(decision.decision));
  const kemSecret = state.seats.get(epoch.body.epoch)?.secrets?.kemSecret as Bytes;
  const passed = signedMessage.encode(transferFor(fixture, 0, MEMBER));

  return [
    target(
      'verifyAnnouncement',
      signed(fixture, roundConfigMessage, () => coordinatorKey),
      (input) => verifyAnnouncement(view, epoch, signedMessage.decode(input)),
      6,
    ),
    target(
      'roundToAbort',
      signed(fixture, roundConfigMessage, () => coordinatorKey),
      (input) => {
        const aborted = roundToAbort(view, epoch, signedMessage.decode(input), later);
        voteAbort(unvoted, aborted, answering.member, 'policy');
      },
    ),
    target(
      'askedToAbort',
      signed(fixture, abortRequestMessage, () => coordinatorKey, rounds.aborting),
      (input) => askedToAbort(round(rounds.aborting), { request: signedMessage.decode(input) }, later),
    ),
    target('verifyEpoch', plain(fixture, epochCertificateMessage.type), (input) =>
      verifyEpoch(view, epochCertificateMessage.decode(input), later),
    ),
    target('checkEpochTerms', plain(fixture, epochMessage.type), (input) =>
      checkEpochTerms(view, epochMessage.decode(input), later),
    ),
    target('signEpoch', plain(fixture, epochMessage.type), (input) => signEpoch(state, member, input, later)),
    target(
      'takeSeat and other work',
      plain(fixture, workMessage.type),
      (input) => handleItems(workMessage.decode(input).items),
      3,
    ),
    target(
      'openViews',
      plain(fixture, memberViewsMessage.type, rounds.checking),
      (input) => openViews(round(rounds.checking), answering.member, kemSecret, memberViewsMessage.decode(input).views),
      3,
    ),
    target(
      'checkClosing',
      signed(fixture, closingMessage, () => coordinatorKey, rounds.voting),
      (input) => checkClosing(voting, signedMessage.decode(input)),
    ),
    target(
      'voteReady',
      signed(fixture, proposalMessage, () => coordinatorKey, rounds.voting),
      (input) => voteReady(unvoted, voting, signedMessage.decode(input)),
    ),
    target('decidedSet', plain(fixture, decisionMessage.type, rounds.answering), (input) =>
      decidedSet(helper, proposal, input),
    ),
    target('takeTransfers', transferInputs(fixture, passed), (input) => {
      // Copy the seeds, because `takeTransfers` adds to them and every input must start from the same state.
      takeTransfers(state, { ...answering, seeds: [...answering.seeds] }, decided.decision, [
        signedMessage.decode(input),
      ]);
    }),
    target(
      'transferSeeds and answer',
      needs(),
      (input) => {
        const { to, routers, wanted } = decodeCanonical(input) as { to: never; routers: never[]; wanted: never[] };
        answer(state, helper, decided, wanted);
        transferSeeds(fixture.memberOf(0).state, helper, decided, { to, routers }, fixture.random);
      },
      1,
    ),
  ];

  function handleItems(items: readonly WorkItem[]): void {
    for (const item of items) if (item.kind === 'seat') takeSeat(state, member, item, fixture.random, later);
  }
}

function transferInputs(fixture: Fixture, valid: Bytes): Make {
  const resigned = signed(
    fixture,
    transferMessage,
    (body) => fixture.voteSecrets[transferMessage.decode(body).from],
    fixture.rounds.answering,
  );
  return (draw) => (draw.chance(0.3) ? mutateMessage(valid, draw, [], CRUDE) : resigned(draw));
}

/** Generates the transfer and answer requests of work items, within the ranges that their decoder accepts. */
function needs(): Make {
  return (draw) =>
    encodeCanonical({
      to: draw.below(30),
      routers: Array.from({ length: 1 + draw.below(4) }, () =>
        draw.pick(['router-0', 'router-1', 'nobody', 'constructor']),
      ),
      wanted: Array.from({ length: draw.below(6) }, () => ({
        group: draw.pick([0, 1, 1023]),
        piece: draw.pick([1, 2, 4, 8, 15, 2 ** 30 - 1]),
      })),
    });
}
