/** Targets for the messages that a router receives from a malicious coordinator. */
import { checkRound, receiveQuarantine } from '@secagg/protocol/internal/core/router/check-round';
import { receiveReceipt } from '@secagg/protocol/internal/core/router/contribute';
import { settleAborted, settlePublished } from '@secagg/protocol/internal/core/router/settle';
import { SecaggError, type Transcript, transcriptMessage } from '@secagg/schema';
import { decisionMessage, quarantineMessage, receiptMessage } from '@secagg/schema/internal/messages/round';
import { openRoundMessage } from '@secagg/schema/internal/messages/work';
import { now, type Fixture } from '../fixture';
import { createInputs } from './inputs';
import { asBytes, createTargetFactory, type Target } from './target';

export function routerTargets(fixture: Fixture): Target[] {
  const { fleet, rounds } = fixture;
  const { decoded, signed } = createInputs(fixture);
  // The last router has not contributed to any round, whereas the third has contributed to every well-attended round.
  const fresh = fleet.routers[fleet.routers.length - 1];
  const busy = fleet.routers[2];
  const ofFresh = createTargetFactory(8, () => fresh.state);
  const ofBusy = createTargetFactory(4, () => busy.state);
  const settle = (transcript: Transcript) => settlePublished(busy.state, rounds.published, transcript, now);
  return [
    ofFresh('checkRound', decoded(openRoundMessage), (open) => checkRound(fresh.state, fresh, open, now)),
    ofBusy('receiveReceipt', signed(receiptMessage, rounds.collecting), (receipt) =>
      receiveReceipt(busy.state, busy, rounds.collecting, receipt),
    ),
    ofBusy('receiveQuarantine', asBytes(signed(quarantineMessage, rounds.collecting).make), (input) => {
      const { events } = receiveQuarantine(busy.state, busy, rounds.collecting, Buffer.from(input).toString('base64'));
      // An invalid notice is silently ignored, so count it as a rejection here.
      if (events.length === 0) throw new SecaggError('bad_signature', 'the quarantine notice was ignored');
    }),
    ofBusy('settlePublished', decoded(transcriptMessage, rounds.published), settle, 0.5),
    ofBusy('settleAborted', decoded(decisionMessage), (decision) =>
      settleAborted(busy.state, rounds.checking, decision, now),
    ),
  ];
}
