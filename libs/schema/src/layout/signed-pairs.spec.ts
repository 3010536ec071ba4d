import { buildSignedFields, createSignedLayout } from './signed-layout';
import { getPairLimit, listSignedKeys, signedPairsSchema, sumPairLimits } from './signed-pairs';

const pairs = { models: ['a', 'a-b'], tasks: ['code', 'general'], max_requests: 2500, proofs: true };
const listNames = (length: number): string[] => Array.from({ length }, (_, i) => `${1000 + i}`);

it('sorts the names, removes duplicates and adds the general task', () => {
  const layout = createSignedLayout({ pairs: { models: ['a-b', 'a', 'a'], tasks: ['code'], maxRequests: 2500 } });
  expect(layout.pairs).toEqual(pairs);
});

it.each([
  ['no models', { models: [] }],
  ['unsorted models', { models: ['b', 'a'] }],
  ['a repeated model', { models: ['a', 'a'] }],
  ['a line break', { models: ['a\nb'] }],
  ['a missing general task', { tasks: ['code'] }],
  ['a task with a colon', { tasks: ['a:b', 'general'] }],
  ['a reserved task', { tasks: ['general', 'secagg.watch'] }],
  ['a key of 201 characters', { models: ['m'.repeat(100)], tasks: ['general', 't'.repeat(100)] }],
  ['too many pairs', { models: listNames(256), tasks: [...listNames(256), 'general'] }],
  ['a limit of zero', { max_requests: 0 }],
  ['a limit above one million', { max_requests: 1_000_001 }],
])('rejects %s', (_, changes) => {
  expect(signedPairsSchema.safeParse({ ...pairs, ...changes }).success).toBe(false);
});

it('sorts whole keys if one model is a prefix of another', () => {
  expect(listSignedKeys(pairs)).toEqual(['a-b:code', 'a-b:general', 'a:code', 'a:general']);
});

it('limits a watched pair to 200 rows', () => {
  const keys = ['["a","b"]:secagg.watch', 'a:general'];
  const layout = { max_requests_per_router: 207, max_requests_per_pair: 7 };
  expect(keys.map((key) => getPairLimit(layout, key))).toEqual([200, 7]);
  expect(sumPairLimits(keys, 7)).toBe(207);
});

it('caps the sum of the limits at 2^30', () => {
  expect(sumPairLimits(listNames(2000), 1_000_000)).toBe(2 ** 30);
});

it('marks only the latency knots of signed pairs as covering successes', () => {
  const marked = [pairs, undefined].map((signed) =>
    buildSignedFields({ ...createSignedLayout(), pairs: signed })
      .filter((field) => field.successes_only)
      .map(({ name }) => name),
  );
  expect(marked).toEqual([new Array(18).fill('latency_knot'), []]);
});
