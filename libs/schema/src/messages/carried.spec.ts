import * as fc from 'fast-check';
import { buildSignedFields, createSignedLayout } from '../layout/signed-layout';
import { type Carried, findCarriedProblem } from './carried';
import { formatRoundList, parseRoundList, ROUND_LIST } from './round-list';

function createLayout(options: { carry?: boolean; measures?: string[] } = {}) {
  const { carry = true, measures = ['success', 'quality'] } = options;
  const minimum = { routers: 3, requests: 400, measures: {} };
  const signed = createSignedLayout({
    measures,
    pairs: { models: ['m'], maxRequests: 2500, quotas: true, minimum, carry },
  });
  return { keys: ['["m","n"]:secagg.watch', 'm:general', 'n:general'], fields: buildSignedFields(signed) };
}

const listRounds = (...rounds: [number, number][]) => rounds.map(([round, start]) => ({ round, start_ms: start }));
const listKeys = (...keys: [number, number, number][]) =>
  keys.map(([key, requests, scores]) => ({ key, requests, scores }));

function check(carried: object = {}, round: object = {}): string | undefined {
  const valid = { rounds: listRounds([3, 100], [5, 200]), keys: listKeys([1, 2, 0], [2, 0, 2]) };
  const config = { round: 6, start_ms: 300, layout: createLayout(), ...round };
  return findCarriedProblem({ ...config, carried: { ...valid, ...carried } as Carried });
}

describe('what an announcement carries', () => {
  it('may be requests, scores or both', () =>
    expect([check(), check({ keys: listKeys([1, 1, 2], [2, 2, 2]) })]).toEqual([undefined, undefined]));

  it.each<[string, object, object, string]>([
    ['needs a period', {}, { start_ms: undefined }, 'requires start_ms'],
    ['needs the term', {}, { layout: createLayout({ carry: false }) }, 'a field with carries'],
    ['names no round twice', { rounds: listRounds([3, 100], [3, 200]) }, {}, 'earlier rounds'],
    ['excludes the round itself', {}, { round: 5 }, 'earlier rounds'],
    ['starts before the period', {}, { start_ms: 200 }, 'earlier rounds'],
    ['names no key twice', { keys: listKeys([1, 1, 0], [1, 0, 1]) }, {}, 'signed keys'],
    ['excludes watched pairs', { keys: listKeys([0, 1, 0]) }, {}, 'signed keys'],
    ['excludes unknown keys', { keys: listKeys([3, 1, 0]) }, {}, 'signed keys'],
    ['has no empty entry', { keys: listKeys([1, 0, 0]) }, {}, 'must carry'],
    ['has no more requests than rounds', { keys: listKeys([1, 3, 0]) }, {}, 'must carry'],
    ['has no more scores than rounds', { keys: listKeys([1, 0, 3]) }, {}, 'must carry'],
    ['has no shorter span of scores than of requests', { keys: listKeys([1, 2, 1]) }, {}, 'must carry'],
    ['has no scores without quality', {}, { layout: createLayout({ measures: ['success'] }) }, 'must carry'],
  ])('%s', (_, carried, round, problem) => expect(check(carried, round)).toContain(problem));
});

describe('a list of retained rounds', () => {
  it('joins consecutive numbers', () => expect(formatRoundList([11, 3, 4, 5])).toBe('3-5,11'));

  it('names exactly its rounds', async () => {
    const rounds = fc.uniqueArray(fc.integer({ min: 1, max: 600 }), { minLength: 1, maxLength: 256, size: 'max' });
    await fc.assert(
      fc.asyncProperty(rounds, async (numbers) => {
        const text = formatRoundList(numbers);
        const listed = parseRoundList(text).flatMap(([a, b]) => Array.from({ length: b - a + 1 }, (_, i) => a + i));
        expect([ROUND_LIST.test(text), listed]).toEqual([true, numbers.toSorted((a, b) => a - b)]);
      }),
    );
  });

  it.each(['', '1,', '1-2-3', '-1', '1 ,2', Array(257).fill(1).join()])('is not %.10j', (text) => {
    expect(ROUND_LIST.test(text)).toBe(false);
  });
});
