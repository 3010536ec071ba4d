import { createSignedRoundLayout, planShareVariance, type Rows, sumRows } from '@secagg/fixtures/noisy-round';
import { roundKey } from '@secagg/protocol/internal/core/round/verified-round';
import { locateGatedMeasures } from '@secagg/schema/internal/layout/presence';
import { createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { listUsedPairs } from '../../store/observations/claims/contributed-pairs';
import { checkMeasureShares } from './measure-shares';

const CLUSTER = 'ab'.repeat(8);
const random = unsafeSeededRandom('measure shares');
const bare = { model: 'a', task: 'general', success: true, latency_s: 2 };
const createRows = (scores: number, requests: number): Rows => [
  [{ ...bare, quality: 1 }, scores],
  [bare, requests - scores],
];

/** Five other routers have 250 scores each. */
function createRound(round: number, maxScores: number | undefined, scores: number, measures?: object) {
  const minimum = { routers: 3, requests: 400, measures };
  const signed = createSignedLayout({ pairs: { models: ['a'], maxRequests: 2500, quotas: true, maxScores, minimum } });
  const layout = createSignedRoundLayout(['a:general'], signed);
  const own = createRows(scores, 2500);
  const total = sumRows(layout, [...own, ...createRows(1250, 12_500)], 6 * planShareVariance(layout, 5), random);
  const header = { cluster: CLUSTER, round, timeMs: round, participants: 6, isOurs: true, isOfUse: true };
  const pairs = listUsedPairs(layout, sumRows(layout, own, 0, random).sums);
  return { ...header, layout, source: { ...total, layout }, pairs };
}

it('ignores a closed measure, and adds rounds from before its minimum', () => {
  const rounds = [...[4, 3, 2].map((round) => createRound(round, 250, 250, {})), createRound(1, 250, 250)];
  const [{ offsets }] = locateGatedMeasures(rounds[0].layout.fields);
  for (const { source } of rounds.slice(0, 3)) for (const offset of offsets) source.sums[offset] = 0;
  const pairs = new Map(rounds.map((round) => [roundKey(CLUSTER, round.round), round.pairs]));
  expect(checkMeasureShares(rounds, pairs)).toEqual([]);
});

it.each([
  [1200, ['dominates_measure']],
  [900, []],
])('adds earlier rounds with %i scores to the first one with a limit on scores', (scores, reasons) => {
  const rounds = [createRound(4, 250, 250), ...[3, 2, 1].map((round) => createRound(round, undefined, scores))];
  const pairs = new Map(rounds.map((round) => [roundKey(CLUSTER, round.round), round.pairs]));
  expect(checkMeasureShares(rounds, pairs).map(({ reason }) => reason)).toEqual(reasons);
});
