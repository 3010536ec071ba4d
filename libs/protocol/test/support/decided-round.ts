/** A decided round of a 2-of-4 committee, with the keys that are needed to sign altered copies of its messages. */
import { type Message, type Signed } from '@secagg/schema';
import { memberViewsMessage, proposalMessage } from '@secagg/schema/internal/messages/round';
import { signDocument } from '../../src/core/wire/documents';
import { getVoteSecret } from './malicious-member';
import { decidedBy, getMemberIndex, openedBy } from './open-round';
import { quietFleet, Scenario } from './scenario';

/** For each field that binds a statement to its round, a valid value of another round. */
export const OTHER_BINDINGS = Object.entries({
  fleet: 'other',
  cluster: 'cd'.repeat(32),
  round: 99,
  epoch_hash: new Uint8Array(32),
  config_hash: new Uint8Array(32),
});

/** Signs a copy of a message in which some fields differ. */
export const signChanged = <T>(message: Message<T>, { body }: Pick<Signed, 'body'>, changes: object, key: Uint8Array) =>
  signDocument(message, 'local', { ...message.decode(body), ...changes }, key);

export function createDecidedRound() {
  const scenario = new Scenario(quietFleet(4, 2, 4)).contribute();
  const { coordinator, members } = scenario.fleet;
  coordinator.tick(scenario.closeMs);
  const lists = members.map((member) =>
    memberViewsMessage.decode(coordinator.views(scenario.key, getMemberIndex(scenario, member))),
  );
  const open = (member: number, views = lists[member].views) => openedBy(scenario, members[member], views);
  const opened = open(0);
  const decided = decidedBy(scenario.finish(), opened);
  const proposal = scenario.round.proposal!.signed;
  return {
    scenario,
    round: opened.round,
    lists,
    open,
    opened,
    decided,
    proposal,
    reports: proposalMessage.decode(proposal.body).reports,
    coordinatorKey: coordinator.context.identity.secretKey,
    voteKeys: members.map(getVoteSecret),
  };
}
