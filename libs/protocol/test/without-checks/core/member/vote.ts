/** With `abort.signed` disabled, a member accepts unsigned abort requests. */
import { type AbortReason } from '@secagg/schema';
import { abortRequestMessage } from '@secagg/schema/internal/messages/round';
import { type WorkItem } from '@secagg/schema/internal/messages/work';
import { ensure, openUnder, reject, under } from '../../../../src/core/checks/check';
import { checkInRound, getCoordinator } from '../../../../src/core/round/statements';
import { type VerifiedRound } from '../../../../src/core/round/verified-round';

export function askedToAbort(
  round: VerifiedRound,
  { request }: Pick<Extract<WorkItem, { kind: 'abort' }>, 'request'>,
  nowMs: number,
): AbortReason {
  const { view, config } = round;
  const at = { party: config.coordinator, round: config.round };
  if (!request) {
    reject('abort.signed', 'bad_signature', 'the abort request is not signed by the coordinator', at);
    return 'no_valid_proposal';
  }
  const verifiedRequest = openUnder('abort.signed', abortRequestMessage, config.fleet, request, getCoordinator(round));
  under('abort.signed', () => checkInRound(round, verifiedRequest, config.coordinator));
  const isPast = verifiedRequest.at_ms <= nowMs + view.policy.clock_tolerance_ms;
  ensure('round.times', isPast, 'policy', 'the abort request is dated in the future', at);
  return verifiedRequest.reason;
}
