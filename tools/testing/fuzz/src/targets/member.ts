/** Targets for the messages that a committee member receives from a malicious coordinator and from other members. */
import { roundOf } from '@secagg/protocol/internal/core/coordinator/state';
import { checkEpochTerms, verifyEpoch } from '@secagg/protocol/internal/core/epoch/verified-epoch';
import { answer, takeTransfers, transferSeeds } from '@secagg/protocol/internal/core/member/answer';
import { checkClosing, openViews } from '@secagg/protocol/internal/core/member/check-views';
import { signEpoch, takeSeat } from '@secagg/protocol/internal/core/member/epochs';
import { askedToAbort, decidedSet, voteAbort, voteReady } from '@secagg/protocol/internal/core/member/vote';
import { roundToAbort, verifyAnnouncement } from '@secagg/protocol/internal/core/round/verified-round';
import { type Bytes } from '@secagg/schema';
import { decodeCanonical, encodeCanonical } from '@secagg/schema/internal/codec/canonical-cbor';
import { epochCertificateMessage, epochMessage } from '@secagg/schema/internal/messages/epoch';
import {
  abortRequestMessage,
  closingMessage,
  decisionMessage,
  memberViewsMessage,
  proposalMessage,
  roundConfigMessage,
  transferMessage,
} from '@secagg/schema/internal/messages/round';
import { workMessage } from '@secagg/schema/internal/messages/work';
import { now, type Fixture } from '../fixture';
import { createInputs, plain } from './inputs';
import { asBytes, createTargetFactory, type Make, type Target } from './target';

const MEMBER = 3;

export function memberTargets(fixture: Fixture): Target[] {
  const { fleet, rounds } = fixture;
  const { coordinator, view } = fleet;
  const member = fixture.memberOf(MEMBER);
  const { state } = member;
  const round = (key: string) => roundOf(coordinator.state, key).verified;
  const { epoch } = round(rounds.published);
  const later = now + 1000;
  const { encoded, decoded, signed } = createInputs(fixture);
  const target = createTargetFactory(3, () => state);

  // Use a state in which the member has not voted yet. Otherwise it would only repeat its vote.
  const unvoted = {
    ...state,
    rounds: new Map([...state.rounds].filter(([key]) => key !== rounds.voting && key !== rounds.aborting)),
  };
  const voting = fixture.opened(rounds.voting, MEMBER);
  const answering = fixture.opened(rounds.answering, MEMBER);
  const helper = fixture.opened(rounds.answering, 0);
  const { decision, proposal } = roundOf(coordinator.state, rounds.answering);
  if (!decision || !proposal) throw new Error('expected the fixture round to be decided');
  const decided = decidedSet(helper, proposal.signed, decisionMessage.encode(decision.decision));
  const kemSecret = state.seats.get(epoch.body.epoch)?.secrets?.kemSecret as Bytes;

  return [
    target('verifyAnnouncement', signed(roundConfigMessage), (input) => verifyAnnouncement(view, epoch, input), 6),
    target('roundToAbort', signed(roundConfigMessage), (announcement) =>
      voteAbort(unvoted, roundToAbort(view, epoch, announcement, later), answering.member, 'policy'),
    ),
    target('askedToAbort', signed(abortRequestMessage, rounds.aborting), (request) =>
      askedToAbort(round(rounds.aborting), { request }, later),
    ),
    target('verifyEpoch', decoded(epochCertificateMessage), (certificate) => verifyEpoch(view, certificate, later)),
    target('checkEpochTerms', decoded(epochMessage), (terms) => checkEpochTerms(view, terms, later)),
    target('signEpoch', encoded(epochMessage), (input) => signEpoch(state, member, input, later)),
    target('takeSeat and other work', asBytes(plain(fixture, workMessage.type)), (input) => {
      for (const item of workMessage.decode(input).items)
        if (item.kind === 'seat') takeSeat(state, member, item, fixture.random, later);
    }),
    target('openViews', decoded(memberViewsMessage, rounds.checking), ({ views }) =>
      openViews(round(rounds.checking), answering.member, kemSecret, views),
    ),
    target('checkClosing', signed(closingMessage, rounds.voting), (closing) => checkClosing(voting, closing)),
    target('voteReady', signed(proposalMessage, rounds.voting), (input) => voteReady(unvoted, voting, input)),
    target('decidedSet', encoded(decisionMessage, rounds.answering), (input) =>
      decidedSet(helper, proposal.signed, input),
    ),
    target('takeTransfers', signed(transferMessage, rounds.answering), (transfer) =>
      // Copy the seeds, because `takeTransfers` adds to them and every input must start from the same state.
      takeTransfers(state, { ...answering, seeds: [...answering.seeds] }, decided.decision, [transfer]),
    ),
    target('transferSeeds and answer', asBytes(generateNeeds), serveNeeds, 1),
  ];

  function serveNeeds(input: Bytes): void {
    const { to, routers, wanted } = decodeCanonical(input) as { to: never; routers: never[]; wanted: never[] };
    answer(state, helper, decided, wanted);
    transferSeeds(fixture.memberOf(0).state, helper, decided, { to, routers }, fixture.random);
  }
}

/** Generates the transfer and answer requests of work items, within the ranges that their decoder accepts. */
const generateNeeds: Make = (draw) =>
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
