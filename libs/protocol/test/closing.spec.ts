/**
 * A member reports once, and only on the contribution list that the coordinator signed when the round closed
 * (docs/design/protocol.md, "Checking and reporting").
 */
import { type MemberViews, type PartyId, type Signed } from '@secagg/schema';
import { type Closing, closingMessage, memberViewsMessage } from '@secagg/schema/internal/messages/round';
import { memberViews, signClosing } from '../src/core/coordinator/member-views';
import { acceptedContribution } from '../src/core/coordinator/round-helpers';
import { checkClosing } from '../src/core/member/check-views';
import { signDocument } from '../src/core/wire/documents';
import { type LocalCoordinator } from '../src/local/local-coordinator';
import { type LocalMember } from '../src/local/local-member';
import { getMemberIndex, openedBy, getViews } from './support/open-round';
import { catchCode, quietFleet, Scenario } from './support/scenario';

function closed() {
  const fleet = quietFleet(4, 2, 4);
  const scenario = new Scenario(fleet).contribute();
  const { coordinator } = fleet;
  coordinator.tick(scenario.closeMs);
  return { fleet, scenario, coordinator, member: fleet.members[0] };
}

/** Wraps the coordinator in a man-in-the-middle that alters the views sent to a member. */
function through(coordinator: LocalCoordinator, change: (shown: MemberViews) => MemberViews): LocalCoordinator {
  const front = Object.create(coordinator) as LocalCoordinator;
  front.views = (key, member) =>
    memberViewsMessage.encode(change(memberViewsMessage.decode(coordinator.views(key, member))));
  return front;
}

const getReport = ({ state }: LocalMember, { key }: Scenario) => state.rounds.get(key)?.report;
const work = (member: LocalMember, coordinator: LocalCoordinator, atMs: number) =>
  catchCode(() => member.work(coordinator, atMs));

it.each<[string, (shown: MemberViews) => MemberViews]>([
  ['a truncated list', ({ views, ...rest }) => ({ ...rest, views: views.slice(1) })],
  ['an empty list', (shown) => ({ ...shown, views: [] })],
  ['a truncated list without a closing', ({ views, closing: _, ...rest }) => ({ ...rest, views: views.slice(1) })],
  ['a list without a closing', ({ closing: _, ...rest }) => rest],
])('does not spend its report on %s', (_name, change) => {
  const { coordinator, scenario, member } = closed();
  work(member, through(coordinator, change), scenario.closeMs);
  expect(getReport(member, scenario)).toBeUndefined();
  expect(work(member, coordinator, scenario.closeMs)).toBeUndefined();
  expect(getReport(member, scenario)?.report.headers_root).toEqual(scenario.round.headersRoot);
  scenario.finish();
  expect(scenario.round.phase).toBe('published');
});

it("accepts only the coordinator's closing for this round and these contributions", () => {
  const { fleet, coordinator, scenario, member } = closed();
  const opened = openedBy(scenario, member);
  const signed = signClosing(scenario.round, coordinator.context);
  const closing = closingMessage.decode(signed.body);
  const { identity } = coordinator.context;
  const by = (change: Partial<Closing>, secretKey = identity.secretKey): Signed =>
    signDocument(closingMessage, closing.fleet, { ...closing, ...change }, secretKey);
  const rejectionCode = (other: Signed | undefined) => catchCode(() => checkClosing(opened, other));
  expect(rejectionCode(signed)).toBeUndefined();
  expect(rejectionCode(undefined)).toBe('bad_signature');
  expect(rejectionCode(by({}, fleet.routers[0].identity.secretKey))).toBe('bad_signature');
  expect(rejectionCode(by({ round: (closing.round + 1) as never }))).toBe('wrong_config');
  expect(rejectionCode(by({ config_hash: new Uint8Array(32) }))).toBe('wrong_config');
  expect(rejectionCode(by({ epoch_hash: new Uint8Array(32) }))).toBe('wrong_config');
  expect(rejectionCode(by({ headers_root: new Uint8Array(32) }))).toBe('bad_proposal');
  expect(rejectionCode(by({ count: closing.count - 1 }))).toBe('bad_proposal');
  const shorter = openedBy(scenario, member, getViews(scenario, member).slice(1));
  expect(catchCode(() => checkClosing(shorter, signed))).toBe('bad_proposal');
});

it('signs a closing only after the close, and always identically', () => {
  const { scenario, coordinator, member } = closed();
  const first = signClosing(scenario.round, coordinator.context);
  expect(signClosing(scenario.round, coordinator.context)).toEqual(first);
  expect(memberViewsMessage.decode(coordinator.views(scenario.key, getMemberIndex(scenario, member))).closing).toEqual(
    first,
  );
  const open = new Scenario(quietFleet(4, 2, 4));
  expect(catchCode(() => signClosing(open.round, open.fleet.coordinator.context))).toBe('stale_round');
});

it('encodes cached views identically to individually built views', () => {
  const { fleet, scenario, coordinator } = closed();
  const stored = coordinator.contributions(scenario.key);
  const getParts = (router: PartyId) => acceptedContribution(stored.get(router) as Uint8Array).contribution;
  const closing = signClosing(scenario.round, coordinator.context);
  for (const member of fleet.members) {
    const index = getMemberIndex(scenario, member);
    const views = memberViews(scenario.round, index, getParts);
    expect(views.views).toHaveLength(fleet.routers.length);
    expect(coordinator.views(scenario.key, index)).toEqual(memberViewsMessage.encode({ ...views, closing }));
  }
});
