/** Checks the note and its numbers with the encoding and the noise of a recommended fleet of six. */
import { type Condition } from '@secagg/conditions/condition';
import { createSignedRoundLayout, planShareVariance, type Rows, sumRows } from '@secagg/fixtures/noisy-round';
import { type KnownRound } from '@secagg/node-feature/core-types';
import { applyMinimums } from '@secagg/protocol/internal/core/round/openings';
import { addRounds, decodeTotals, type PoolableRound } from '@secagg/schema/internal/layout/pool-rounds';
import { isMeasureClosed } from '@secagg/schema/internal/layout/presence';
import { presentResult } from '@secagg/schema/internal/layout/present-result';
import { type SignalReport } from '@secagg/schema/internal/layout/signal-report';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { listUsedPairs } from '../../store/observations/claims/contributed-pairs';
import { type ScoreLimits } from './contribution-conditions';
import { checkSparseScores } from './sparse-scores';

const CLUSTER = 'ab'.repeat(8);
const HEADER = { aggregation_round: 1, cluster_hash: CLUSTER, participant_count: 6, timestamp: '2026-01-01T00:00:00Z' };
const LIMITS = { requests: 2500, quota: 12_500, scoresPerPair: 250 };
const pairs = { models: ['a'], maxRequests: LIMITS.requests, quotas: true, minimum: { routers: 3, requests: 400 } };
const measures = ['success', 'latency', 'quality', 'cost', 'speed'];
const createLayout = (maxScores: number) =>
  createSignedRoundLayout(['a:general'], createSignedLayout({ pairs: { ...pairs, maxScores }, measures }));
const layout = createLayout(250);
const variance = 6 * planShareVariance(layout, 5);
const bare = { model: 'a', task: 'general', success: true, latency_s: 2 };
const random = unsafeSeededRandom('sparse scores');

const createRows = (scores: number): Rows => [
  [{ ...bare, quality: 1 }, scores],
  [bare, LIMITS.requests - scores],
];

function createRound(rows: Rows): KnownRound & PoolableRound {
  const source = { ...sumRows(layout, rows, variance, random), layout };
  return { cluster: CLUSTER, round: 1, timeMs: 1, participants: 6, isOurs: true, isOfUse: true, layout, source };
}

interface Situation extends Partial<ScoreLimits> {
  readonly scores?: number;
  readonly otherScores?: number;
  readonly signals?: SignalReport;
  readonly isClosed?: boolean;
}

function check({ scores = 60, otherScores = 0, signals, isClosed, ...limits }: Situation = {}): Condition[] {
  const own = listUsedPairs(layout, sumRows(layout, createRows(scores), 0, random).sums);
  const round = createRound([...createRows(scores), ...createRows(otherScores)]);
  if (isClosed) round.source.sums.fill(0);
  return checkSparseScores([round], { get: () => own }, { getRound: () => signals }, { ...LIMITS, ...limits });
}

it('names the pair, its scores and the number that a round needs', () => {
  const detail = expect.stringMatching(/quality of a:general, .* about 183 scores .* at most 60$/);
  expect(check()).toMatchObject([{ reason: 'scores_too_few', severity: 'note', detail }]);
});

it.each<[Situation, RegExp]>([
  [{}, /Last week.*score 1\.5% (?!.*scoresPerPair to)/],
  [{ quota: 5952 }, /score 3\.1% /],
  [{ scoresPerPair: 0 }, /score 7\.4% .*to 1\.5%, set scoresPerPair to 183/],
  [{ quota: undefined }, /score 7\.4% (?!.*scoresPerPair to)/],
  [{ requests: 150 }, /^[^%]*ask more members(?!.*--max-scores)/],
])('adapts its advice to the limits %p', (limits, advice) => {
  expect(JSON.stringify(check(limits)[0].remedies)).toMatch(advice);
});

it('names the limit on scores if it is below the number that a round needs', () => {
  const own = listUsedPairs(layout, sumRows(layout, createRows(10), 0, random).sums);
  const round = { ...createRound(createRows(60)), layout: createLayout(10) };
  const [{ detail, remedies }] = checkSparseScores([round], { get: () => own }, { getRound: () => undefined }, LIMITS);
  expect(detail).toMatch(/the policy limits this node to 10$/);
  expect(JSON.stringify(remedies)).toContain('raise --max-scores-per-pair from 10');
});

it.each([
  [60, 2],
  [250, 1],
])('asks for other members if a minimum closed a quality with %i own scores', (scores, remedies) => {
  const minimum = { ...pairs.minimum, measures: {} };
  const signed = createSignedLayout({ pairs: { ...pairs, minimum, maxScores: 250 }, measures });
  const gated = createSignedRoundLayout(['a:general'], signed);
  const own = listUsedPairs(gated, sumRows(gated, createRows(scores), 0, random).sums);
  const round = {
    ...createRound([]),
    layout: gated,
    source: { ...sumRows(gated, createRows(0), 0, random), noiseVariance: variance, layout: gated },
  };
  const [condition] = checkSparseScores([round], { get: () => own }, { getRound: () => undefined }, LIMITS, {
    minimum: signed.pairs?.minimum,
  });
  expect(condition.detail).toMatch(/about 355 scores per pair from at least two routers/);
  expect(condition.remedies).toHaveLength(remedies);
  expect(JSON.stringify(condition.remedies)).not.toMatch(/alone|--max-scores|Last week/);
});

it.each<[string, Situation]>([
  ['other routers supply enough scores', { otherScores: 500 }],
  ['the gateway scores nothing', { scores: 0 }],
  ['the pair is below its limit', { requests: 2501 }],
  ['the pair stayed encrypted', { isClosed: true }],
  ['the node contributed signals', { signals: {} as SignalReport }],
])('has no note if %s', (_, situation) => {
  expect(check(situation)).toEqual([]);
});

it.each([
  [183, 1],
  [37, 28],
])('usually publishes quality with %i scores in each of %i rounds', (scores, length) => {
  const trials = Array.from({ length: 40 }, () => {
    const rounds = Array.from({ length }, () => createRound(createRows(scores)));
    const decoded = decodeTotals(layout, addRounds(rounds), HEADER);
    return presentResult({ ...decoded, privacy: { unit: 'request' } }, rounds).signal.reward_signals['a:general'];
  });
  expect(trials.filter((entry) => entry.quality_score !== undefined).length).toBeGreaterThanOrEqual(36);
});

describe('in a fleet that carries totals', () => {
  const signed = createSignedLayout({
    pairs: { ...pairs, minimum: { ...pairs.minimum, measures: {} }, maxScores: 250, carry: true },
    measures,
  });
  const gated = createSignedRoundLayout(['a:general'], signed);
  const sum = (rows: Rows) => sumRows(gated, rows, 0, random);

  function checkSpan(sent: Rows, period: Rows, spans?: KnownRound['spans']): Condition[] {
    const own = listUsedPairs(gated, sum(sent).sums, sum(period).sums);
    const source = { ...sum(createRows(0)), noiseVariance: variance, layout: gated };
    const round = { ...createRound([]), layout: gated, source, spans };
    const context = { minimum: signed.pairs?.minimum, isRetained: true };
    return checkSparseScores([round], { get: () => own }, { getRound: () => undefined }, LIMITS, context);
  }

  it('states the number of scores above which the committee decrypts', () => {
    const needed = Number(/about (\d+) scores/.exec(checkSpan(createRows(20), createRows(20))[0].detail)?.[1]);
    const terms = {
      layout: { ...gated, pair_minimum: signed.pairs?.minimum },
      privacy: { noise_variance_numerator: Math.round(variance / 6), noise_variance_denominator: 1 },
    };
    const isClosedWith = (scores: number): boolean => {
      const { sums } = sum(createRows(scores));
      applyMinimums(terms, 6, sums);
      return isMeasureClosed(gated, sums, 0, 'quality');
    };
    expect([needed - 1, needed].map(isClosedWith)).toEqual([true, false]);
  });

  it('advises waiting for scores that have another attempt', () => {
    const [{ detail, remedies }] = checkSpan(createRows(20), createRows(20));
    expect(detail).toMatch(/at most 20; the node carries its scores to a later round$/);
    expect(remedies[0].text).toMatch(/^wait for/);
  });

  it('asks for more scores after their span has stayed closed', () => {
    const [{ detail, remedies }] = checkSpan(createRows(140), createRows(20), { 'a:general': { scores: 0 } });
    expect(detail).toMatch(/at most 140, including the carried scores$/);
    expect(JSON.stringify(remedies)).not.toContain('wait');
  });

  it('does not mistake a span at the limit for a busy period', () => {
    expect(checkSpan(createRows(140), [[bare, 400]], { 'a:general': { requests: 0, scores: 0 } })).toEqual([]);
  });
});
