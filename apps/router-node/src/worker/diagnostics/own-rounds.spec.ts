/** Reviews rounds with the encoding and the noise of a recommended fleet of six. */
import {
  createLayout,
  createSignedRoundLayout,
  planShareVariance,
  type Rows,
  sumRows,
} from '@secagg/fixtures/noisy-round';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { type RewardObservation, type RoundLayout } from '@secagg/schema';
import { findPresence } from '@secagg/schema/internal/layout/presence';
import { type SignalReport } from '@secagg/schema/internal/layout/signal-report';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { type ContributedPair, listUsedPairs } from '../../store/observations/claims/contributed-pairs';
import { checkMeasureShares } from './measure-shares';
import { checkClosedPairs } from './own-rounds';

const KEYS = ['a:x', 'a:y', 'b:x', 'b:y'];
const minimum = { routers: 3, requests: 400 };
const pairs = { models: ['a', 'b'], maxRequests: 10_000, minimum };
const measures = ['success', 'latency', 'quality', 'cost', 'speed'];
const SIGNED = createSignedRoundLayout(KEYS, createSignedLayout({ pairs, measures }));
const bare: RewardObservation = { model: 'a', task: 'x', success: true, latency_s: 2 };
const scored = { ...bare, quality: 0.9 };
const priced = { ...bare, cost_usd: 0.0021, tokens: 1000 };
const noSignals = { getRound: () => undefined };
const random = unsafeSeededRandom('own rounds');

/** Repeats the same traffic in `count` rounds. */
function simulate(layout: RoundLayout, own: Rows, others: Rows, count = 1) {
  const part = listUsedPairs(layout, sumRows(layout, own, 0, random).sums);
  const variance = 6 * planShareVariance(layout, 5);
  const rounds = Array.from({ length: count }, (_, age): KnownRound => {
    const source = { ...sumRows(layout, [...own, ...others], variance, random), layout };
    const round = count - age;
    return { cluster: 'ab', round, timeMs: round, participants: 6, isOurs: true, isOfUse: true, layout, source };
  });
  return { rounds, contributed: { get: (_key: string): ContributedPair[] | undefined => part } };
}

function listShares(layout: RoundLayout, own: Rows, others: Rows, count = 1): string | undefined {
  const { rounds, contributed } = simulate(layout, own, [[bare, 9000], ...others], count);
  return checkMeasureShares(rounds, contributed).at(0)?.detail.split('published ')[1];
}

describe.each([
  ['histograms', SIGNED],
  ['linear fields', createLayout(KEYS, { cost: true })],
])('with %s', (_, layout) => {
  it('warns one of two routers that score a model', () => {
    expect(listShares(layout, [[scored, 1500]], [[scored, 1500]])).toBe('scores of a:x');
  });

  it('warns the only router that reports a price', () => {
    expect(listShares(layout, [[priced, 700]], [])).toBe('costs of a:x');
  });

  it('does not warn one of three routers that score a model', () => {
    expect(listShares(layout, [[scored, 1500]], [[scored, 3000]])).toBeUndefined();
  });

  it('warns about few scores only once combined rounds publish them', () => {
    expect(listShares(layout, [[scored, 80]], [])).toBeUndefined();
    expect(listShares(layout, [[scored, 80]], [], 28)).toBe('scores of a:x');
  });
});

it('warns the only router that reports a speed', () => {
  expect(listShares(SIGNED, [[{ ...bare, output_tokens: 500 }, 700]], [])).toBe('speeds of a:x');
});

it('warns a router whose price is the only one above the noise', () => {
  const scattered = Array.from({ length: 8 }, (_, i) => [{ ...priced, cost_usd: 0.000_016 * 2 ** i }, 20] as const);
  expect(listShares(SIGNED, [[{ ...priced, cost_usd: 0.064 }, 500]], scattered)).toBe('costs of a:x');
});

it('lists a lone measure before a busy pair', () => {
  const busy = { ...bare, model: 'b' };
  const own: Rows = [
    [scored, 900],
    [busy, 4500],
  ];
  expect(listShares(SIGNED, own, [[busy, 5500]])).toBe('scores of a:x; latencies and outcomes of b:x');
});

it('omits earlier rounds whose contribution is no longer stored', () => {
  const { rounds, contributed } = simulate(SIGNED, [[scored, 80]], [[bare, 9000]], 28);
  const get = (key: string) => (key === roundKey('ab', 28) ? contributed.get(key) : undefined);
  expect(checkMeasureShares(rounds, { get })).toEqual([]);
});

describe('when some pairs remain closed', () => {
  const own: Rows = [
    [bare, 700],
    [{ ...bare, task: 'y' }, 5],
    [{ ...scored, model: 'b' }, 2000],
  ];

  function close(keys: readonly string[]) {
    const simulated = simulate(SIGNED, own, [
      [bare, 9000],
      [{ ...bare, task: 'y' }, 9000],
    ]);
    const { source } = simulated.rounds[0];
    const width = SIGNED.fields.length;
    const isHidden = (i: number): boolean =>
      keys.includes(KEYS[Math.floor(i / width)]) && i % width !== findPresence(SIGNED.fields);
    if (source.kind === 'sums') source.sums.set(source.sums.map((sum, i) => (isHidden(i) ? 0 : sum)));
    return simulated;
  }

  it('names the closed model, and the closed task of an open model', () => {
    const { rounds, contributed } = close(['a:y', 'b:x', 'b:y']);
    expect(checkClosedPairs(rounds, contributed, noSignals, { minimum })).toMatchObject([
      {
        severity: 'note',
        detail: expect.stringMatching(/decrypt b, a:y, so.* 2,005 of this node's 2,705 requests/),
      },
    ]);
  });

  it('names only the task if other routers have opened the model', () => {
    const { rounds, contributed } = close(['b:x']);
    expect(checkClosedPairs(rounds, contributed, noSignals, { minimum })[0].detail).toContain('decrypt b:x, so');
  });

  it.each([
    ['a closed model', ['b:x', 'b:y'], noSignals, true],
    ['a closed task', ['b:x'], noSignals, true],
    ['signals', ['b:x', 'b:y'], { getRound: () => ({}) as SignalReport }, false],
  ])('points only to a table that exists: %s', (_, keys, signals, hasTable) => {
    const { rounds, contributed } = close(keys);
    const [note] = checkClosedPairs(rounds, contributed, signals, { minimum });
    expect(JSON.stringify(note).includes('Your own values')).toBe(hasTable);
  });

  it('ignores a closed pair that the node did not use', () => {
    const { rounds, contributed } = close(['b:y']);
    expect(checkClosedPairs(rounds, contributed, noSignals, { minimum })).toEqual([]);
  });

  it('does not report the measures of a closed pair as published', () => {
    const { rounds, contributed } = close(['b:x', 'b:y']);
    expect(checkMeasureShares(rounds, contributed)).toEqual([]);
  });
});
