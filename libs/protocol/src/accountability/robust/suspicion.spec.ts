import { uniform } from '@secagg/test-support/random';
import { evolveSuspicion, noSuspicion, suspects, type SuspicionEvent, type SuspicionState } from './cluster-record';

const random = uniform(4);
const name = (i: number): string => `r${i}`;

/**
 * Assigns routers to random groups. A group is flagged if a malicious router in it cheats in this round, or by false
 * alarm.
 */
function round(
  number: number,
  routers: number,
  groups: number,
  liars: ReadonlyMap<string, number>,
  falseAlarms: number,
): SuspicionEvent {
  const members = Array.from({ length: groups }, (): string[] => []);
  for (let i = 0; i < routers; i++) members[Math.floor(groups * random())].push(name(i));
  return {
    type: 'groups-scored',
    round: number,
    groups: members.map((groupRouters) => ({
      routers: groupRouters,
      flagged: random() < falseAlarms || groupRouters.some((router) => random() < (liars.get(router) ?? 0)),
    })),
  };
}

function after(
  rounds: number,
  liars: ReadonlyMap<string, number>,
  falseAlarms: number,
  onRound?: (state: SuspicionState) => void,
): SuspicionState {
  let state = noSuspicion();
  for (let i = 1; i <= rounds; i++) {
    state = evolveSuspicion(state, round(i, 55, 11, liars, falseAlarms));
    onRound?.(state);
  }
  return state;
}

const names = (state: SuspicionState): string[] =>
  suspects(state)
    .map(({ router }) => router)
    .sort();

it('identifies exactly the persistently malicious routers within 30 rounds', () => {
  const liars = new Map([3, 14, 25, 36, 47].map((i) => [name(i), 1]));
  for (let repetition = 0; repetition < 20; repetition++)
    expect(names(after(30, liars, 0.03))).toEqual([...liars.keys()].sort());
});

it('eventually identifies a router that cheats in half of the rounds', () => {
  const liars = new Map([[name(7), 0.5]]);
  expect(names(after(200, liars, 0.03))).toEqual([name(7)]);
});

it('rarely suspects an honest router even when evaluated after every round', () => {
  let named = 0;
  for (let repetition = 0; repetition < 150; repetition++) {
    let ever = false;
    const liars = new Map([
      [name(1), 1],
      [name(2), 1],
    ]);
    after(60, liars, 0.05, (state) => {
      ever ||= suspects(state).some(({ router }) => !liars.has(router));
    });
    named += Number(ever);
  }
  // The error probability allows 1.5 on average, and the bound is very conservative.
  expect(named).toBeLessThanOrEqual(3);
});

it('counts rounds, flags and expected flags without mutating its input', () => {
  const before = noSuspicion();
  const event: SuspicionEvent = {
    type: 'groups-scored',
    round: 1,
    groups: [
      { flagged: true, routers: ['a'] },
      { flagged: false, routers: ['b', 'c', 'd'] },
    ],
  };
  const state = evolveSuspicion(evolveSuspicion(before, event), {
    ...event,
    round: 2,
    groups: [{ flagged: false, routers: ['a', 'b'] }],
  });
  expect(before).toEqual({ rounds: 0, routers: {} });
  expect(state.routers).toEqual({
    a: { rounds: 2, flagged: 1, expected: 0.25 },
    b: { rounds: 2, flagged: 0, expected: 0.25 },
    c: { rounds: 1, flagged: 0, expected: 0.25 },
    d: { rounds: 1, flagged: 0, expected: 0.25 },
  });
  expect(JSON.parse(JSON.stringify(state))).toEqual(state);
});

it('reports no suspects before `minRounds` or when all groups are flagged', () => {
  const always: SuspicionEvent = {
    type: 'groups-scored',
    round: 1,
    groups: [
      { flagged: true, routers: ['liar'] },
      { flagged: false, routers: Array.from({ length: 50 }, (_, i) => name(i)) },
    ],
  };
  let state = noSuspicion();
  for (let i = 0; i < 9; i++) state = evolveSuspicion(state, always);
  expect(suspects(state)).toEqual([]);
  expect(suspects(state, { minRounds: 5 }).map(({ router }) => router)).toEqual(['liar']);
  let all = noSuspicion();
  for (let i = 0; i < 50; i++)
    all = evolveSuspicion(all, { ...always, groups: always.groups.map((group) => ({ ...group, flagged: true })) });
  expect(suspects(all)).toEqual([]);
});

it('accepts `constructor` as a router id', () => {
  const { routers } = evolveSuspicion(noSuspicion(), {
    type: 'groups-scored',
    round: 1,
    groups: [{ flagged: true, routers: ['constructor', 'a'] }],
  });
  expect(routers.constructor).toEqual({ rounds: 1, flagged: 1, expected: 1 });
});

it('ignores a round without opened groups', () => {
  expect(evolveSuspicion(noSuspicion(), { type: 'groups-scored', round: 1, groups: [] })).toEqual(noSuspicion());
});
