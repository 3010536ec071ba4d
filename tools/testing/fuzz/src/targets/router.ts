/** Targets for the messages that a router receives from a malicious coordinator. */
import { checkRound, receiveQuarantine, receiveReceipt, settleAborted, settlePublished } from '@secagg/protocol';
import {
  type Bytes,
  decisionMessage,
  openRoundMessage,
  quarantineMessage,
  receiptMessage,
  roundConfigMessage,
  SecaggError,
  signedMessage,
  transcriptMessage,
} from '@secagg/schema';
import { mutateMessage } from '../mutate/message';
import { envelope, getMessages, now, type Fixture } from '../fixture';
import { CRUDE, type Make, plain, signed } from './inputs';
import { type Target, createTargetFactory } from './target';
import { transcripts } from './transcripts';

export function routerTargets(fixture: Fixture): Target[] {
  const { fleet, rounds } = fixture;
  const key = fleet.coordinator.context.identity.secretKey;
  // The last router has not contributed to any round, whereas the third has contributed to every well-attended round.
  const [fresh, busy] = [fleet.routers[fleet.routers.length - 1], fleet.routers[2]];
  const ofFresh = createTargetFactory(() => fresh.state, 4);
  const ofBusy = createTargetFactory(() => busy.state, 4);
  return [
    ofFresh(
      'checkRound',
      openRounds(fixture, key),
      (input) => checkRound(fresh.state, fresh, openRoundMessage.decode(input), now),
      8,
    ),
    ofBusy(
      'receiveReceipt',
      signed(fixture, receiptMessage, () => key, rounds.collecting),
      (input) => receiveReceipt(busy.state, busy, rounds.collecting, signedMessage.decode(input)),
    ),
    ofBusy(
      'receiveQuarantine',
      signed(fixture, quarantineMessage, () => key, rounds.collecting),
      (input) => {
        const notice = Buffer.from(input).toString('base64');
        const { events } = receiveQuarantine(busy.state, busy, rounds.collecting, notice);
        // An invalid notice is silently ignored, so count it as a rejection here.
        if (events.length === 0) throw new SecaggError('bad_signature', 'the quarantine notice was ignored');
      },
    ),
    ofBusy(
      'settlePublished',
      transcripts(fixture),
      (input) => settlePublished(busy.state, rounds.published, transcriptMessage.decode(input), now),
      0.5,
    ),
    ofBusy('settleAborted', plain(fixture, decisionMessage.type), (input) =>
      settleAborted(busy.state, rounds.checking, decisionMessage.decode(input), now),
    ),
  ];
}

export function openRounds(fixture: Fixture, coordinatorKey: Bytes): Make {
  const seeds = getMessages(fixture, openRoundMessage.type);
  const bodies = getMessages(fixture, roundConfigMessage.type);
  return (draw) => {
    const seed = draw.pick(seeds);
    if (draw.chance(0.2)) return mutateMessage(seed, draw, seeds, CRUDE);
    const open = openRoundMessage.decode(seed);
    const announcement = envelope(
      roundConfigMessage.type,
      fixture.fleet.view.fleet,
      mutateMessage(open.announcement.body, draw, bodies, CRUDE),
      coordinatorKey,
    );
    return openRoundMessage.encode({ ...open, announcement });
  };
}
