import {
  createLayout,
  createSignedRoundLayout,
  planShareVariance,
  type Rows,
  sumRows,
} from '@secagg/fixtures/noisy-round';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { Exposure } from './exposure';
import { readRequestCounts } from '../worker/account/request-counts';

const START_MS = 1000;
const roundsExcluded = jest.fn();
const create = () =>
  new Exposure({ log: { warn: jest.fn() }, metrics: { roundsExcluded }, now: () => START_MS } as never);
const request = { model: 'a', task: 'x', success: true, latency_s: 1, quality: 1, cost_usd: 0.001, tokens: 100 };

describe.each([
  ['histograms', createSignedRoundLayout(['a:x'])],
  ['linear fields', createLayout(['a:x'], { cost: true })],
])('with %s', (_, layout) => {
  function describeRound(own: Rows[number], others: number) {
    const [exposure, random] = [create(), unsafeSeededRandom('exposure')];
    exposure.recordContribution(1, readRequestCounts(layout, sumRows(layout, [own], 0, random).sums));
    const total = sumRows(layout, [own, [request, others]], 6 * planShareVariance(layout, 5), random);
    exposure.recordResult({ round: 1 as never, round_time_ms: START_MS, layout }, true, total);
    return exposure.listProblems().map(({ detail }) => detail.split('requests of ')[1]);
  }

  it('names a pair that the node dominates', () => {
    expect(describeRound([request, 3000], 2000)).toEqual(['a:x']);
  });

  it('ignores a minority, and a count that noise hides', () => {
    expect([describeRound([request, 2000], 3000), describeRound([request, 20], 0)]).toEqual([[], []]);
  });

  it('names the measures that only this node omits', () => {
    const bare = { ...request, quality: undefined, cost_usd: undefined };
    expect(describeRound([bare, 2000], 9000)).toEqual(['a:x without quality, a:x without cost']);
  });
});

it.each([
  [250, 'a:x beyond the limit on scores', false],
  [249, 'a:x without quality', true],
])('advises a node with %i scores only what the limit of 250 allows', (scores, name, isAdvised) => {
  const pairs = { models: ['a'], maxRequests: 2500, quotas: true, maxScores: 250 };
  const layout = createSignedRoundLayout(['a:x'], createSignedLayout({ pairs }));
  const createRows = (scored: number, requests: number): Rows => [
    [request, scored],
    [{ ...request, quality: undefined }, requests - scored],
  ];
  const [exposure, random, own] = [create(), unsafeSeededRandom('limit'), createRows(scores, 2500)];
  exposure.recordContribution(1, readRequestCounts(layout, sumRows(layout, own, 0, random).sums));
  const total = sumRows(layout, [...own, ...createRows(1250, 3000)], 0, random);
  exposure.recordResult({ round: 1 as never, round_time_ms: START_MS, layout }, true, total);
  const [{ detail, remedies }] = exposure.listProblems();
  expect(detail.split('requests of ')[1]).toBe(name);
  expect(JSON.stringify(remedies).includes('report the same measures')).toBe(isAdvised);
});

it('logs only the round in which the node dominates a pair', () => {
  const [layout, warn, random] = [createLayout(['a:x']), jest.fn(), unsafeSeededRandom('log')];
  const exposure = new Exposure({ log: { warn }, metrics: { roundsExcluded }, now: () => START_MS } as never);
  const total = sumRows(layout, [[request, 100]], 0, random);
  exposure.recordContribution(1, readRequestCounts(layout, total.sums));
  exposure.recordResult({ round: 1 as never, round_time_ms: START_MS, layout }, true, total);
  expect(warn.mock.calls).toEqual([[{ round: 1 }, expect.not.stringContaining('a:x')]]);
});

it('does not name a pair that remained closed', () => {
  const pairs = { models: ['a'], maxRequests: 2500, minimum: { routers: 3, requests: 400 } };
  const layout = createSignedRoundLayout(['a:x'], createSignedLayout({ pairs }));
  const [exposure, random] = [create(), unsafeSeededRandom('closed')];
  exposure.recordContribution(1, readRequestCounts(layout, sumRows(layout, [[request, 2000]], 0, random).sums));
  exposure.recordResult({ round: 1 as never, round_time_ms: START_MS, layout }, true, sumRows(layout, [], 0, random));
  expect(exposure.listProblems()).toEqual([]);
});

it.each([
  ['two exclusions', '-+-+', START_MS, []],
  ['three exclusions', '-+-+-', START_MS, ['often_excluded']],
  ['exclusions before its start', '---', 0, []],
  ['old exclusions', `---${'+'.repeat(26)}`, START_MS, []],
])('judges %s', (_, pattern, timeMs, reasons) => {
  const exposure = create();
  for (const [round, sign] of pattern.split('').entries())
    exposure.recordResult(
      { round: round as never, round_time_ms: timeMs, layout: createLayout(['a:x']) },
      sign === '+',
    );
  expect(exposure.listProblems().map(({ reason }) => reason)).toEqual(reasons);
  if (reasons.length > 0) expect(roundsExcluded).toHaveBeenLastCalledWith(3);
});

it.each([
  [true, ['a:x without latency']],
  [false, []],
])('names requests without a latency only if they succeeded: %s', (success, names) => {
  const layout = createSignedRoundLayout(['a:x'], createSignedLayout({ pairs: { models: ['a'], maxRequests: 2500 } }));
  const [exposure, random] = [create(), unsafeSeededRandom('untimed')];
  const own: Rows = [[{ ...request, success, latency_s: undefined }, 2000]];
  exposure.recordContribution(1, readRequestCounts(layout, sumRows(layout, own, 0, random).sums));
  const total = sumRows(layout, [...own, [request, 9000]], 0, random);
  exposure.recordResult({ round: 1 as never, round_time_ms: START_MS, layout }, true, total);
  expect(exposure.listProblems().map(({ detail }) => detail.split('requests of ')[1])).toEqual(names);
});
