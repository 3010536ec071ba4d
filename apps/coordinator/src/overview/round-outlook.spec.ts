import { noEpoch } from '../conditions/fleet-conditions';
import { assessNextRound, type RouterState } from './round-outlook';

type State = Omit<RouterState, 'router'>;

const POLICY = { version: 7, changes: ['the threshold is 2 instead of 3'] };
const READY: State = { presence: 'connected' };
const STOPPED: State = { presence: 'missing' };
const AWAITED: State = { presence: 'awaited' };
const UNCONSENTED: State = { ...READY, decline: 'consent' };
const EXHAUSTED: State = { ...READY, decline: 'budget' };

/** Adds ready routers to the given ones, which are named a, b and so on. A round needs three. */
function assess(admitted: number, states: readonly State[], withNames = true) {
  const routers = Array.from({ length: admitted }, (_, i) => ({ router: 'abcdef'[i], ...(states.at(i) ?? READY) }));
  return assessNextRound({ policy: POLICY, needed: 3, routers, obstacles: [] }, withNames);
}

it.each<[string, number, State[], Record<string, string>]>([
  ['a fleet that was planned without a spare', 3, [], {}],
  ['the loss of one of two spares', 5, [STOPPED], { routers_missing: 'note' }],
  ['the loss of the last spare', 4, [STOPPED], { routers_missing: 'due' }],
  ['a spare that may still be reconnecting', 5, [STOPPED, AWAITED], { routers_missing: 'note' }],
  ['an exhausted spare', 5, [STOPPED, EXHAUSTED], { routers_missing: 'due', routers_exhausted: 'due' }],
  ['one missing consent', 4, [UNCONSENTED], { consent_missing: 'due' }],
  ['two missing consents', 4, [UNCONSENTED, UNCONSENTED], { consent_missing: 'broken' }],
  ['a stopped and a declining node', 4, [STOPPED, UNCONSENTED], { too_few_routers: 'broken', consent_missing: 'due' }],
  ['a stopped and an exhausted node', 4, [STOPPED, EXHAUSTED], { too_few_routers: 'broken' }],
  ['a new and an exhausted node', 4, [{ ...READY, isLate: true }, EXHAUSTED], { too_few_routers: 'broken' }],
  [
    'a node with two causes',
    4,
    [{ ...STOPPED, decline: 'consent' }],
    { routers_missing: 'due', consent_missing: 'due' },
  ],
])('rates %s', (_, admitted, states, severities) => {
  const { canSucceed, conditions } = assess(admitted, states);
  expect(Object.fromEntries(conditions.map(({ reason, severity }) => [reason, severity]))).toEqual(severities);
  expect(canSucceed).toBe(!Object.values(severities).includes('broken'));
});

it('names each cause of a shortage', () =>
  expect(assess(5, [EXHAUSTED, STOPPED, UNCONSENTED]).conditions[0].detail).toBe(
    'a round needs 3 routers, but 2 of 5 can contribute: 1 is not connected (b), 1 has not consented (c), ' +
      '1 has no privacy budget for it (a)',
  ));

it('hides the names from a reader who may not see the parties', () =>
  expect(assess(4, [STOPPED, UNCONSENTED], false).conditions.map(({ detail }) => detail)).toEqual([
    expect.stringMatching(/1 is not connected, 1 has not consented$/),
    expect.stringMatching(/every round$/),
  ]));

it('cannot succeed without a committee', () => {
  const routers = [{ router: 'a', ...READY }];
  const obstacles = [noEpoch({ missing: [], needed: 3 })];
  expect(assessNextRound({ policy: POLICY, needed: 1, routers, obstacles }, true).canSucceed).toBe(false);
});

it("names the weaker term and the members' command", () => {
  const [{ detail, remedies }] = assess(4, [UNCONSENTED]).conditions;
  expect(detail).toContain(POLICY.changes[0]);
  expect(remedies[0].command).toEqual(['privacy', 'accept', '7']);
});
