import { type Contender, selectComparable, selectLeaders } from './leaders';

const listRounds = (first: number, last: number): Set<number> =>
  new Set(Array.from({ length: last - first + 1 }, (_, i) => first + i));

const create = (key: string, value: number, error: number, margin = 2 * error): Contender => ({
  key,
  shown: { value, low: value - margin, high: value + margin },
  error,
  rounds: listRounds(1, 28),
});
const listLeaders = (contenders: readonly Contender[], isLowest = false): string[] =>
  selectLeaders(contenders, isLowest).map(({ key }) => key);

// The errors 3 and 4 combine to 5. By `scipy.stats.norm.isf(0.01 / (m * (m - 1)))`, the limit is 2.5758 of these for two
// models, and 2.9352 for three. A gap is therefore clear from 12.88 and from 14.68.
describe('with errors of 3 and 4', () => {
  const leader = create('a', 100, 3);

  it.each([
    [12.8, []],
    [12.9, ['a']],
  ])('selects from two models with a gap of %d', (gap, keys) =>
    expect(listLeaders([leader, create('b', 100 - gap, 4)])).toEqual(keys),
  );

  it.each([
    [14.6, ['a', 'b']],
    [14.7, ['a']],
  ])('selects from three models with a gap of %d', (gap, keys) =>
    expect(listLeaders([leader, create('b', 100 - gap, 4), create('c', 0, 4)])).toEqual(keys),
  );

  it('selects the lowest value if asked', () => expect(listLeaders([leader, create('b', 50, 4)], true)).toEqual(['b']));
});

it('does not let an uncertain leader hide a clear difference', () =>
  expect(listLeaders([create('quiet', 99, 5), create('a', 98, 0.1), create('b', 93, 0.1)])).toEqual(['quiet', 'a']));

it.each([
  [4.9, []],
  [5.1, ['a']],
])('compares a gap of %d with displayed margins of 3 and 4', (gap, keys) =>
  expect(listLeaders([create('a', 100, 0.1, 3), create('b', 100 - gap, 0.1, 4)])).toEqual(keys),
);

it('selects nothing from a single model', () => expect(listLeaders([create('a', 1, 0)])).toEqual([]));

describe('when pairs cover different rounds', () => {
  const select = (...ranges: [number, number][]): number[] =>
    selectComparable(ranges.map((range, index) => ({ index, rounds: listRounds(...range) }))).map(({ index }) => index);

  it('accepts 26 of 28 rounds, but not 25', () => {
    expect(select([1, 28], [3, 28])).toEqual([0, 1]);
    expect(select([1, 28], [4, 28])).toEqual([]);
  });

  it('rejects equally many rounds at other times', () => expect(select([1, 14], [15, 28])).toEqual([]));

  it('compares two new models without the old one', () => expect(select([1, 28], [22, 28], [22, 28])).toEqual([1, 2]));

  it('prefers the group with the most rounds in total', () =>
    expect(select([22, 28], [22, 28], [22, 28], [1, 28], [1, 28])).toEqual([3, 4]));
});
