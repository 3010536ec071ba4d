/** Violates one rule of a header, report, vote or decision at a time, in messages that have valid signatures. */
import { type Decision, type MemberIndex } from '@secagg/schema';
import { headerMessage, type Receipt, reportMessage, voteBodyMessage } from '@secagg/schema/internal/messages/round';
import {
  checkEnoughGroups,
  checkHeader,
  checkOrder,
  checkReporters,
  deriveSet,
  openReport,
  verifyDecision,
  verifyVote,
} from '../src/core/round/decision';
import { isToRouter } from '../src/core/round/statements';
import { roundBinding } from '../src/core/round/verified-round';
import { createDecidedRound, OTHER_BINDINGS, signChanged } from './support/decided-round';
import { catchCode } from './support/scenario';
import { flip } from './support/tamper';

const { scenario, round, opened, decided, reports, voteKeys } = createDecidedRound();
const { headers, root } = opened;
const routers = headers.map(({ header }) => header.router);
const withConfig = (changes: object) => ({ ...round, config: { ...round.config, ...changes } });

describe('a header', () => {
  const [{ signed, header }] = headers;
  const check = (changes: object, key = scenario.fleet.routers[0].identity.secretKey) =>
    checkHeader(round.view, round, signChanged(headerMessage, signed, changes, key));

  it.each(OTHER_BINDINGS)('is rejected with another %s', (field, value) => {
    expect(() => check({ [field]: value })).toThrow('for a different');
  });

  it.each([
    ['group', { group: 1 }, 'wrong_group'],
    ['number of boxes', { box_digests: header.box_digests.slice(1) }, 'invalid'],
    ['kind of proof', { proof: { part_digests: [root, root, root], share_digests: [root] } }, 'invalid'],
    ['router', { router: routers[1] }, 'bad_signature'],
  ])('is rejected with another %s', (_, changes, code) => expect(catchCode(() => check(changes))).toBe(code));

  it('is rejected from outside the cluster', () => {
    const policy = { ...round.policy, members: routers.slice(1) };
    expect(() => checkHeader(round.view, { ...round, policy }, signed)).toThrow('not a member');
  });

  it('is rejected beyond the maximum of participants', () => {
    const check = (max_participants: number) => catchCode(() => checkOrder(routers, withConfig({ max_participants })));
    expect([4, 3].map(check)).toEqual([undefined, 'round_full']);
  });

  it.each([0, 1])('of router %d cannot follow that of router 1', (router) => {
    expect(catchCode(() => checkOrder([routers[1], routers[router]], round))).toBe('duplicate');
  });
});

describe('a report', () => {
  const check = (changes: object, count = 4) =>
    catchCode(() => openReport(round, root, count, signChanged(reportMessage, reports[0], changes, voteKeys[0])));

  it.each(OTHER_BINDINGS)('is rejected with another %s', (field, value) => {
    expect(check({ [field]: value })).toBe('wrong_config');
  });

  it.each([
    ['another author', { member: 1 }, 'bad_signature'],
    ['an author without a seat', { member: 4 }, 'no_seat'],
    ['another count', { count: 3 }, 'bad_proposal'],
    ['another root', { headers_root: flip(root) }, 'bad_proposal'],
    ['a longer bitmap', { usable: Uint8Array.of(15, 0) }, 'invalid'],
    ['a dispute without proofs', { disputes: [{ index: 0, seeds: root }] }, 'invalid'],
    ['a padding bit', { usable: Uint8Array.of(31) }, 'not_canonical'],
  ])('is rejected with %s', (_, changes, code) => expect(check(changes)).toBe(code));

  it('can fill its last byte', () => expect(check({ count: 8, usable: Uint8Array.of(255) }, 8)).toBeUndefined());

  it.each([0, 1])('of member %d cannot follow that of member 1', (member) => {
    const list = [0, 1, member].map((index) => reportMessage.decode(reports[index].body));
    expect(() => checkReporters(round, list)).toThrow('distinct members');
  });
});

describe('the set', () => {
  const report = reportMessage.decode(reports[0].body);
  /** One report too few marks the first contribution as usable. */
  const marks = Array.from({ length: round.epoch.usableThreshold }, (_, member) => ({
    ...report,
    usable: Uint8Array.of(member === 0 ? 0b1110 : 0b1111),
  }));
  const derive = (min_participants_per_group: number) =>
    deriveSet(withConfig({ min_participants_per_group }), headers, marks);

  it('omits a contribution that too few members can use', () => {
    expect(derive(3)).toEqual({
      groups: [{ group: 0, members: headers.slice(1) }],
      excluded: [{ router: routers[0], reason: 'unusable' }],
    });
  });

  it('counts only usable contributions towards the minimum', () => {
    expect(catchCode(() => checkEnoughGroups(round, derive(4)))).toBe('insufficient_participants');
  });

  it('needs more than half of the groups', () => {
    expect(catchCode(() => checkEnoughGroups(withConfig({ groups: 2 }), derive(3)))).toBe('insufficient_participants');
  });
});

describe('a decision', () => {
  const { decision } = decided.decision;
  const [first, second, third] = decision.votes;
  const check = (votes: Decision['votes']) => verifyDecision(round, { ...decision, votes });
  const reason = 'policy' as const;

  it('needs no more than a quorum', () => expect(check([first, second, third]).hash).toEqual(decided.decision.hash));

  it.each([
    ['too few votes', [first, second], 'quorum'],
    ['a repeated vote', [first, second, third, third], 'same member'],
    ['a forged first vote', [{ ...first, signature: third.signature }, second, third], 'not signed by'],
    ['a forged last vote', [first, second, { ...third, signature: first.signature }], 'not signed by'],
    ['a vote without a seat', [first, second, { ...third, member: 4 as MemberIndex }], 'not from a member'],
    ['a reason in a ready vote', [first, second, { ...third, reason }], 'only votes for an abort'],
    ['a body that no member signed', decision.votes.map((vote) => ({ ...vote, reason })), 'no member signed'],
  ])('is rejected with %s', (_, votes, problem) => expect(() => check(votes)).toThrow(problem));

  it.each(OTHER_BINDINGS)('cannot use a vote with another %s', (field, value) => {
    const vote = { ...first, ...signChanged(voteBodyMessage, decision, { [field]: value }, voteKeys[first.member]) };
    expect(catchCode(() => verifyVote(round, vote))).toBe('wrong_config');
  });
});

describe('a receipt', () => {
  const { coordinator } = round.config;
  const receipt: Receipt = { ...roundBinding(round), coordinator, router: routers[0], header_hash: root };
  const others = [...OTHER_BINDINGS.filter(([field]) => field !== 'epoch_hash'), ['coordinator', 'other'] as const];

  it.each(others)('is bound to its %s', (field, value) => {
    expect(isToRouter(receipt, round)).toBe(true);
    expect(isToRouter({ ...receipt, [field]: value }, round)).toBe(false);
  });
});
