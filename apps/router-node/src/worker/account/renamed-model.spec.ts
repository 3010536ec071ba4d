import { DAY_MS } from '@secagg/schema/internal';
import { findRenamedModel } from './renamed-model';

type Traffic = Record<string, number>;

const NAMES = { isListed: (model: string) => ['a', 'b'].includes(model), hasAlias: (model: string) => model === 'own' };

/** Each period lasts for a day, and the last one is the current period. */
const createPeriods = (days: readonly Traffic[]): Parameters<typeof findRenamedModel>[0] =>
  days.map((traffic, index) => ({
    sinceMs: index * DAY_MS,
    untilMs: (index + 1) * DAY_MS,
    models: Object.entries(traffic),
    outcomes: { published: Object.values(traffic).reduce((sum, requests) => sum + requests, 0) },
  }));

const findNames = (days: readonly Traffic[]): string | undefined =>
  findRenamedModel(createPeriods(days), [], NAMES)?.unlisted.join('');

/** Each word is a period, and each letter stands for 500 requests. */
const findNewName = (history: string): string | undefined =>
  findNames(history.split(' ').map((word) => Object.fromEntries(word.split('').map((model) => [model, 500]))));

it.each([
  ['a renaming', 'a x', 'x'],
  ['a renaming to several names', 'ap pxy', 'xy'],
  ['a rollback', 'a x a', undefined],
  ['a renaming after a rollback', 'a x a x', 'x'],
  ['the same changes in mid-period', 'a ax x ax a ax x', 'x'],
  ['the third run of a nightly job', 'a x a x a x', undefined],
  ['a private model that ran alongside', 'a ax ax ax x', undefined],
])('judges %s', (_, history, name) => expect(findNewName(history)).toBe(name));

it('does not add up private models that stay rare', () => {
  const rare = Object.fromEntries(Array.from({ length: 30 }, (_, index) => [`private-${index}`, 10]));
  expect(findNames([{ a: 500, ...rare }, rare])).toBeUndefined();
});

const repeat = (days: number, traffic: Traffic): Traffic[] => Array.from({ length: days }, () => traffic);
const migrate = (...counts: number[]): Traffic[] => counts.map((x) => ({ a: 1000 - x, x }));

describe('when traffic moves gradually', () => {
  const migration = migrate(0, 50, 300, 600, 850);
  const week = [...repeat(5, { a: 500, x: 5 }), { x: 300 }, { x: 700 }];

  it.each<[string, Traffic[], string | undefined]>([
    ['a complete migration', [...migration, ...migrate(950)], 'x'],
    ['a migration in progress', migration, undefined],
    ['a weekend during a migration', [...migration, { a: 30, x: 210 }], undefined],
    ['a rollback', [...migration, ...migrate(950, 0)], undefined],
    ['a model that was always in use', migrate(20, 300, 600, 850, 1000), undefined],
    ['a model that was only tried out', migrate(19, 300, 600, 850, 1000), 'x'],
    ['a move to a listed model', [...migration, { b: 1000, x: 900 }], undefined],
    ['a new private model that stays steady', [{ a: 1000 }, ...repeat(3, { a: 1000, x: 900 }), { x: 999 }], undefined],
    ['the third run of a weekly job', [...week, ...week, ...week], undefined],
    ['too few requests for the old name', [{ a: 199 }, { a: 100, x: 100 }, { x: 300 }], undefined],
    ['too few requests for the new name', [{ a: 200 }, { a: 100, x: 20 }, { x: 199 }], undefined],
    ['just enough requests', [{ a: 200 }, { a: 100, x: 20 }, { x: 200 }], 'x'],
    ['the replacement of a private model', [{ p: 1000 }, { p: 500, x: 300 }, { x: 1000 }], undefined],
    ['a successor that stops too', [...migration, ...migrate(1000), { y: 3000 }], 'yx'],
  ])('judges %s', (_, days, names) => expect(findNames(days)).toBe(names));
});

it('does not consider a private model new once its history has expired', () => {
  const week = (listed: number): Traffic[] => [...repeat(5, { a: listed, x: 900 }), ...repeat(2, { a: listed })];
  const history = [300, 300, 0, 0, 0, 0, 0].flatMap(week);
  for (let day = 1; day <= history.length; day++)
    expect([day, findNames(history.slice(Math.max(0, day - 29), day))]).toEqual([day, undefined]);
});

it('ignores the successor of a name that has an alias', () => {
  expect(findNames([{ a: 500 }, { own: 500 }, { own: 500 }, { y: 500 }])).toBe('own');
});

it('forgets a replaced successor once its requests have expired', () => {
  const stored = [{ listed: 'a', unlisted: ['x', 'y'], sinceMs: 0 }];
  expect(findRenamedModel(createPeriods([{ y: 300 }]), stored, NAMES)).toMatchObject({
    unlisted: ['y'],
    requests: 300,
  });
});
