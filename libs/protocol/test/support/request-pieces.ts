/** Requests all pieces of a member, as a malicious coordinator would. */
import { type AnswerBody, type Decision, type Transcript, transcriptMessage } from '@secagg/schema';
import { epochCertificateMessage } from '@secagg/schema/internal/messages/epoch';
import { answerBodyMessage, decisionMessage } from '@secagg/schema/internal/messages/round';
import { type WorkItem, workMessage } from '@secagg/schema/internal/messages/work';
import { checkOf } from '../../src/core/checks/check';
import { type CommitteeDesk } from '../../src/local/local-member';
import { type MinimumRound } from './minimum-round';

export const readPresence = ({ fleet, key }: MinimumRound): Transcript =>
  transcriptMessage.decode(fleet.coordinator.presence(key));

/**
 * Returns the member's answer or the failed check.
 * @param claimed the number of completed openings that the coordinator reports together with `presence`
 */
export function askForAll(
  round: MinimumRound,
  member: number,
  presence?: Transcript,
  claimed = 1,
): AnswerBody | string | undefined {
  const { fleet, key, closeMs } = round;
  const { verified, proposal, decision } = round.round;
  let answer: AnswerBody | undefined;
  const item = {
    kind: 'answer',
    cluster: verified.config.cluster,
    round: verified.config.round,
    announcement: verified.announcement,
    proposal: proposal?.signed,
    decision: decisionMessage.encode(decision?.decision as Decision),
    pieces: verified.epoch.pieces.map((piece) => ({ group: 0, piece })),
    transfers: [],
    ...(presence && { presence_opened: true }),
    ...(claimed > 1 && { counts_opened: true }),
  } as WorkItem;
  const work = { items: [item], epoch_certificates: [epochCertificateMessage.encode(verified.epoch.certificate)] };
  const desk: Partial<CommitteeDesk> = {
    work: () => workMessage.encode(work),
    views: (_, index) => fleet.coordinator.views(key, index),
    presence: () => transcriptMessage.encode(presence as Transcript),
    takeAnswer: (_, bytes) => void (answer = answerBodyMessage.decode(bytes)),
  };
  fleet.members[member].forget(key);
  try {
    fleet.members[member].work(desk as CommitteeDesk, closeMs);
  } catch (error) {
    return checkOf(error) ?? String(error);
  }
  return answer;
}
