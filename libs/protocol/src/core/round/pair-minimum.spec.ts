import { listRanges } from '@secagg/crypto/internal/verified-inputs/pair-ranges';
import { epsilonToRho, rhoToBudgetUnits } from '@secagg/dp-noise';
import { type RoundConfig, type RoundLayout } from '@secagg/schema';
import { findPresence } from '@secagg/schema/internal/layout/presence';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import { type SignedPairs } from '@secagg/schema/internal/layout/signed-pairs';
import { applyMinimums, getOpening } from './openings';
import { listOpenPairs, planPairMinimum } from './pair-minimum';

const SCALE = 12_800;
const CAP = 400;

function buildRound(routers: number, numerator: number, denominator = 1): Pick<RoundConfig, 'layout' | 'privacy'> {
  const minimum = { routers, requests: CAP };
  const signed = createSignedLayout({ pairs: { models: ['m'], maxRequests: 2500, minimum } });
  const layout: RoundLayout = {
    keys: ['m:general', 'm:secagg.judge'],
    fields: buildSignedFields(signed),
    max_requests_per_router: 2700,
    max_requests_per_pair: 2500,
    pair_minimum: minimum,
    max_participants: 1000,
    word_bits: 48,
  };
  const privacy = { noise_variance_numerator: numerator, noise_variance_denominator: denominator };
  return { layout, privacy: privacy as RoundConfig['privacy'] };
}

function isOpen(round: ReturnType<typeof buildRound>, size: number, presence: number): boolean {
  const { keys, fields } = round.layout;
  const sums = new Float64Array(keys.length * fields.length);
  sums[findPresence(fields)] = presence;
  return listOpenPairs(round, size, sums)[0];
}

describe('the rule', () => {
  // The thresholds were computed with Python's math.isqrt, from the formula in the specification.
  it.each([
    [3, 6, 0, 1, 10_240_015],
    [2, 6, 30_000_000_001, 1, 8_549_132],
    [3, 6, 30_000_000_001, 1, 13_669_132],
    [4, 40, 1_999_999, 65536, 15_360_290],
    [100, 1000, 4_503_599_627_370_496, 4, 37_634_562_059],
    [3, 999999, 4_503_599_627_370_495, 7, 101_722_902_620],
  ])('opens above the exact threshold for k = %i, N = %i and a variance of %i/%i', (k, size, num, den, threshold) => {
    const round = buildRound(k, num, den);
    expect([threshold, threshold + 1].map((presence) => isOpen(round, size, presence))).toEqual([false, true]);
  });

  it('always opens a watched pair', () => {
    const round = buildRound(3, 1e10);
    expect(listOpenPairs(round, 6, new Float64Array(2 * round.layout.fields.length))).toEqual([false, true]);
  });

  it.each([3, 4, 9])('stays closed for one router and k - 2 maximal liars, with k = %i', (k) => {
    for (const deviation of [0, 1, 77, 173_461, 2 ** 24]) {
      const round = buildRound(k, deviation ** 2);
      const { low, high } = listRanges(round.layout, 10 * deviation)[0][findPresence(round.layout.fields)];
      // All digits are 15, and the last one has the weight that the specification gives it.
      const lowerDigits = 16 ** ((high - low).toString(16).length - 1) - 1;
      const claimed = low + lowerDigits + 15 * Math.ceil((high - low - lowerDigits) / 15);
      expect(isOpen(round, 16, CAP * SCALE + (k - 2) * claimed + 4 * deviation * 4)).toBe(false);
    }
  });
});

describe('the rule for a measure', () => {
  const minimum = { routers: 3, requests: CAP, measures: { quality: 250 } };
  const pairs = { models: ['m'], maxRequests: 2500, minimum, quotas: true, maxScores: 250 };
  const fields = buildSignedFields(createSignedLayout({ measures: ['success', 'quality'], pairs }));
  const base = buildRound(3, 30_000_000_001);
  const round = { ...base, layout: { ...base.layout, fields, pair_minimum: minimum } };
  // The fields are samples, successes, quality, quality_samples and presence. The second key is watched.
  const createSums = (scores: number) => Float64Array.of(1, 2, 3, scores, 1e9, 0, 0, 4, 5, 0);

  // The threshold was computed with Python's math.isqrt, from the formula in the specification.
  it.each([
    [7_239_807, [1, 2, 0, 0, 1e9]],
    [7_239_808, [1, 2, 3, 7_239_808, 1e9]],
  ])('publishes the watched pair and the open words for a count of %i', (scores, published) => {
    const sums = createSums(scores);
    applyMinimums(round, 6, sums);
    expect([...sums]).toEqual([...published, 0, 0, 4, 5, 0]);
  });

  it.each([
    [0, '0000100001'],
    [1, '0001100001'],
    [2, '1111111111'],
  ])('reveals only the words that are due after %i openings', (completed, words) => {
    const sum = { size: 6, values: createSums(1e9) };
    const { revealed } = getOpening({ config: round as RoundConfig }, { hash: new Uint8Array(32) }, completed, sum);
    expect(revealed?.join('')).toBe(words);
  });
});

describe('planPairMinimum', () => {
  function plan({ k = 3, epsilon = 0.5, limit = 2500, routers = 6, participants = 5, plannedEpsilon = 8 }) {
    const toUnits = (value: number): number => rhoToBudgetUnits(epsilonToRho(value, 1e-6));
    const layout = createSignedLayout({ pairs: { models: ['m'], maxRequests: limit } });
    const cluster = {
      layout: { ...layout, pairs: layout.pairs as SignedPairs },
      min_participants_per_group: participants,
      min_assumed_colluders: 2,
      max_round_rho_units: toUnits(epsilon),
      budget_rho_units: toUnits(8),
    };
    return planPairMinimum(cluster, k, { routers, costUnits: toUnits(plannedEpsilon) });
  }

  /** One router's noise in requests, for a squared sensitivity of 7.375, plus 9% for the counts of quality and cost. */
  const getNoise = (epsilon: number, honest: number): number =>
    Math.sqrt((1.09 * 7.375) / (2 * epsilonToRho(epsilon, 1e-6) * honest));

  it('needs about 1,120 requests in a fleet of six without quotas', () => {
    expect(plan({})).toEqual({
      minimum: { routers: 3, requests: 421, measures: { quality: 459, cost: 513 }, hides_counts: true },
      neededRequests: 1124,
      neededValues: { quality: 689, cost: 770 },
      lowestCap: 351,
      problem: undefined,
    });
  });

  it.each([
    [3, 0.25, 6, 5],
    [4, 0.5, 7, 6],
    [5, 0.1, 40, 30],
  ])('follows the noise for k = %i at epsilon %d', (k, epsilon, routers, participants) => {
    const expected = getNoise(epsilon, participants - 2) * (10 * (k - 2) + 8 * Math.sqrt(routers));
    const { requests } = plan({ k, epsilon, routers, participants }).minimum;
    // The sampler rounds the variance up, and the counts' scales are rounded down.
    expect(requests).toBeGreaterThanOrEqual(0.9999 * expected);
    expect(requests).toBeLessThan(1.001 * expected + 1);
  });

  it('gives each measure a cap of eight deviations of its count', () => {
    const deviation = (share: number) => getNoise(0.5, 3) * Math.sqrt(6 / (share * 7.375));
    const { quality = 0, cost = 0 } = plan({}).minimum.measures ?? {};
    expect([quality / deviation(0.05), cost / deviation(0.04)]).toEqual([expect.closeTo(8, 1), expect.closeTo(8, 1)]);
  });

  it('bounds the caps of the measures by 100 and the limit', () => {
    expect(plan({ epsilon: 8 }).minimum.measures).toEqual({ quality: 100, cost: 100 });
    expect(plan({ limit: 450 }).minimum.measures).toEqual({ quality: 450, cost: 450 });
  });

  it('uses the planned cost if it is below the signed limit', () => {
    expect(plan({ epsilon: 1, plannedEpsilon: 0.25 })).toEqual(plan({ epsilon: 0.25 }));
  });

  it('never falls below 400 unless the limit does', () => {
    expect([2500, 350].map((limit) => plan({ epsilon: 2, limit }).minimum.requests)).toEqual([400, 350]);
  });

  it.each([
    ['the limit per pair is 300', { limit: 300 }],
    ['the cluster has only 6 routers', { k: 7 }],
  ])('reports that %s', (problem, options) => expect(plan(options).problem).toContain(problem));
});
