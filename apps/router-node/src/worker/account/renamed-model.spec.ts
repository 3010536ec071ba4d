import { DAY_MS } from '@secagg/schema/internal/time-units';
import { findRenamedModel, hasMostRequests } from './renamed-model';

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
  ['a second successor', 'a x x y', 'xy'],
  ['a move from the successor to a listed model', 'a x x b', 'x'],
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
    ['a weekend after a migration', [...migration, ...migrate(1000), { x: 100 }], 'x'],
    ['a private model that starts just before a stop', [{ a: 1000 }, { a: 150, x: 900 }, { x: 999 }], undefined],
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

describe('when the account has stored a renaming', () => {
  const stored = [{ listed: 'a', unlisted: ['x'], sinceMs: DAY_MS }];

  it.each<[Traffic[], string | undefined]>([
    [[{ x: 1000 }, { a: 99, x: 1000 }], 'x'],
    [[{ x: 1000 }, {}, { a: 100, x: 1000 }], undefined],
    [[{ x: 1000 }, {}, { a: 99, x: 1000 }], 'x'],
    [[{ a: 19, x: 30 }], 'x'],
    [[{ a: 20, x: 30 }], undefined],
    [[{ b: 30 }], undefined],
    [
      [
        { b: 300, x: 900 },
        { b: 300, x: 900 },
        { y: 300, x: 900 },
      ],
      'xy',
    ],
  ])('judges the later traffic %j', (days, names) => {
    const periods = createPeriods([{ a: 150, x: 150 }, ...days]);
    expect(findRenamedModel(periods, stored, NAMES)?.unlisted.join('')).toBe(names);
  });
});

describe('the share of the unlisted names', () => {
  it.each<[string, Traffic[], boolean]>([
    ['is not most at exactly half', [{ b: 500, x: 500 }], false],
    ['includes the seventh day', [{ x: 700 }, ...repeat(6, { b: 100 }), {}], true],
    ['omits the eighth day', [{ x: 9000 }, ...repeat(7, { b: 100 }), {}], false],
    ['outlasts a silent gateway', [{ x: 700 }, ...repeat(10, {}), { b: 100 }], true],
  ])('%s', (_, days, isMost) => expect(hasMostRequests(['x'], createPeriods(days), NAMES.isListed)).toBe(isMost));

  it.each([
    ['discarded unlisted requests', { unlisted: 4000, published: 100, unsampled: 1899 }, true],
    ['discarded listed requests', { unlisted: 4000, published: 100, unsampled: 1900 }, false],
  ])('counts %s', (_, outcomes, isMost) => {
    const [period] = createPeriods([{ b: 100, x: 300, p: 100 }]);
    expect(hasMostRequests(['x'], [{ ...period, outcomes }], NAMES.isListed)).toBe(isMost);
  });

  it('excludes the unlisted tasks of a listed model', () => {
    const [period] = createPeriods([{ b: 900, x: 100 }]);
    expect(hasMostRequests(['x'], [{ ...period, outcomes: { unlisted: 1000 } }], NAMES.isListed)).toBe(false);
  });

  it('includes a week with a period that has only listed requests', () => {
    const [busy, quiet] = createPeriods([{ x: 900 }, { b: 100 }]);
    const sampled = { ...quiet, outcomes: { published: 100, unsampled: 100 } };
    expect(hasMostRequests(['x'], [busy, sampled], NAMES.isListed)).toBe(true);
  });
});

it.each([
  [1, 21, 'x'],
  [6, 22, undefined],
  [7, 22, 'x'],
])('judges a renaming with %i days before it and %i after it', (before, after, name) => {
  const periods = createPeriods([...repeat(100, {}), ...repeat(before, { a: 500 }), ...repeat(after, { x: 500 })]);
  expect(findRenamedModel(periods.slice(100), [], NAMES)?.unlisted.join('')).toBe(name);
});

it('counts only the requests since the listed model stopped', () => {
  const periods = createPeriods(migrate(0, 300, 600, 1000));
  expect(findRenamedModel(periods, [], NAMES)).toMatchObject({ listed: 'a', sinceMs: 3 * DAY_MS, requests: 1000 });
});

it('forgets a stored successor that the fleet now lists', () => {
  const periods = createPeriods([{ b: 500 }]);
  expect(findRenamedModel(periods, [{ listed: 'a', unlisted: ['b'], sinceMs: 0 }], NAMES)).toBeUndefined();
  const stored = [{ listed: 'a', unlisted: ['b', 'x'], sinceMs: 0 }];
  expect(findRenamedModel(createPeriods([{ b: 500, x: 500 }]), stored, NAMES)?.unlisted).toEqual(['x']);
});
