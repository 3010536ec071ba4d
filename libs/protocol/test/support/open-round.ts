/**
 * Returns a member's index in the epoch. The helpers in this file open a closed round with a member's secrets,
 * bypassing its own safeguards.
 */
import { type MemberIndex } from '@secagg/schema';
import { decisionMessage, type MemberView, memberViewsMessage } from '@secagg/schema/internal/messages/round';
import { openViews, type OpenedViews } from '../../src/core/member/check-views';
import { decidedSet } from '../../src/core/member/vote';
import { type LocalMember } from '../../src/local/local-member';
import { type Scenario } from './scenario';

export const getMemberIndex = (scenario: Scenario, member: LocalMember): MemberIndex =>
  scenario.round.verified.epoch.body.members.findIndex((entry) => entry.id === member.identity.id) as MemberIndex;

export const getViews = (scenario: Scenario, member: LocalMember): MemberView[] =>
  memberViewsMessage.decode(scenario.fleet.coordinator.views(scenario.key, getMemberIndex(scenario, member))).views;

/**
 * Opens a member's boxes.
 * @param views The contributions to open. Defaults to the full list.
 */
export function openedBy(scenario: Scenario, member: LocalMember, views = getViews(scenario, member)): OpenedViews {
  const secrets = member.state.seats.get(scenario.config.epoch)?.secrets;
  if (!secrets) throw new Error('the member has no seat');
  return openViews(scenario.round.verified, getMemberIndex(scenario, member), secrets.kemSecret, views);
}

export function decidedBy(scenario: Scenario, opened: OpenedViews): ReturnType<typeof decidedSet> {
  const { proposal, decision } = scenario.round;
  if (!proposal || !decision) throw new Error('the round is not decided');
  return decidedSet(opened, proposal.signed, decisionMessage.encode(decision.decision));
}
