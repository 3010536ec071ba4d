import { type ListedRound } from '@secagg/coordinator-api/coordinator/replies';
import { listFirstSteps } from './first-result';

type Facts = Parameters<typeof listFirstSteps>[0];

const plan = (kind: string): Facts['planned'] => ({ plan: {}, trigger: { kind } }) as Facts['planned'];
const publish = (keys: number): ListedRound => ({ round: 1, finished_at: '', result: { keys } }) as ListedRound;

const listSteps = (facts: Partial<Facts>): ReturnType<typeof listFirstSteps> =>
  listFirstSteps({
    policy: { cluster: 'ab' } as Facts['policy'],
    planned: plan('manual'),
    canStart: true,
    isBlocked: false,
    latest: undefined,
    published: undefined,
    trafficCommands: [],
    ...facts,
  });

it('asks for traffic before a round', () =>
  expect(listSteps({ trafficCommands: ['node traffic.mjs'] })).toEqual([
    { text: expect.stringMatching(/^report traffic/), examples: ['node traffic.mjs'] },
    { text: 'start a round', command: ['round', 'start', '--cluster', 'ab', '--wait'] },
  ]));

it('asks for signals if the cluster accepts only those', () =>
  expect(listSteps({ policy: { layout: { input: 'signals' } } as Facts['policy'] })?.[0].text).toMatch(
    /^send reward signals/,
  ));

it.each<[string, Partial<Facts>, string]>([
  ['rounds are scheduled', { planned: plan('interval') }, 'status'],
  ['a start would be rejected', { canStart: false }, 'status'],
  ['one is in progress', { latest: { ...publish(0), finished_at: null } }, 'round status --cluster ab --round 1'],
])('suggests no new round if %s', (_, facts, command) =>
  expect(listSteps(facts)?.[1].command?.join(' ')).toBe(command),
);

it('repeats the steps after a round without values', () =>
  expect(listSteps({ published: publish(0) })).toEqual(listSteps({})));

it.each<[string, Partial<Facts>]>([
  ['a result is usable', { published: publish(1) }],
  ['a problem blocks the cluster', { isBlocked: true }],
  ['the cluster has no plan', { planned: undefined }],
])('has no steps if %s', (_, facts) => expect(listSteps(facts)).toBeUndefined());
