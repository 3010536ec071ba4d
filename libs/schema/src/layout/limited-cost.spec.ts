import { gaussianFrom, hashSeed, uniform } from '@secagg/test-support/random';
import { decodeSums } from './decode';
import { type DisplayedValue, readDisplayedValue } from './displayed-values';
import { accumulate } from './encode';
import { KNOTS } from './histogram';
import { type RoundLayout } from './layout';
import { estimateLimitedMean } from './limited-mean';
import { profileModels } from './model-profiles';
import { presentResult } from './present-result';
import { buildSignedFields, createSignedLayout } from './signed-layout';
import { computeTotalErrors } from './total-errors';

const KEY = 'm:general';
const PAIRS = { models: ['m'], maxRequests: 2500 };
const LAYOUTS = {
  earlier: createSignedLayout({ pairs: PAIRS }),
  speed: createSignedLayout({ measures: ['success', 'cost', 'speed'], pairs: PAIRS }),
  minimum: createSignedLayout({ pairs: { ...PAIRS, minimum: { routers: 3, requests: 400 } } }),
};
const header = { aggregation_round: 1, cluster_hash: '', timestamp: '', participant_count: 6 };
const normal = gaussianFrom(uniform(hashSeed('limited cost')));

/** All costs in this spec are in USD per million tokens. */
const drawCosts = (median: number, spread: number, length: number): number[] =>
  Array.from({ length }, () => median * Math.exp(spread * normal()));
const getMean = (values: readonly number[]): number => values.reduce((sum, value) => sum + value) / values.length;
/** The positions of a price between two knots. */
const PRICES = Array.from({ length: 16 }, (_, i) => 0.125 * 2 ** (i / 16));

function present(
  costs: readonly number[],
  { name = 'speed', noise = 30 }: { name?: keyof typeof LAYOUTS; noise?: number } = {},
) {
  const layout = { keys: [KEY], fields: buildSignedFields(LAYOUTS[name]), max_requests_per_router: 1e5 } as RoundLayout;
  const rows = costs.map((cost_usd) => ({
    model: 'm',
    task: 'general',
    success: true,
    latency_s: 1,
    tokens: 1e6,
    cost_usd,
  }));
  const deviation = noise * layout.fields[0].scale;
  const sums = accumulate(layout, rows).vector.map((sum) => sum + Math.round(deviation * normal()));
  const source = { kind: 'sums', sums, noiseVariance: deviation ** 2 } as const;
  const stored = { ...decodeSums(layout, sums, { ...source, header }), privacy: { unit: 'request' } };
  const round = { round: 1, timeMs: 0, participants: 6, layout, source };
  const served = presentResult(stored, [round]);
  const shown = readDisplayedValue(served, KEY, 'cost_efficiency') as DisplayedValue;
  return { stored, round, served, shown, cost: 1e6 * shown.value };
}

describe('when one of six routers reports cents', () => {
  const honest = drawCosts(2, 0.2, 12_500);
  const costs = [...honest, ...drawCosts(200, 0.2, 2500)];

  it.each(['speed', 'minimum'] as const)('limits and marks the mean of a layout with %s', (name) => {
    const { stored, served, shown, cost } = present(costs, { name });
    const signed = stored.signal.reward_signals[KEY].cost_efficiency;
    expect(signed).toBeGreaterThan(30e-6);
    expect(Math.abs(cost / getMean(honest) - 1)).toBeLessThan(0.03);
    expect(served.signal.reward_signals[KEY].cost_efficiency).toBe(shown.value);
    expect(shown.high / shown.low).toBeLessThan(1.2);
    expect(shown.unlimited).toBe(signed);
    expect(served.details[KEY].clamped).toContain('cost_efficiency');
    expect(served.details[KEY].cost_limit_usd_per_token).toBeCloseTo(52e-6, 5);
  });

  it("limits and marks a model's pooled mean", () => {
    const { round } = present(costs);
    const [{ cost, estimates }] = profileModels([round, round], header);
    expect(cost?.value).toBeCloseTo(2.04e-6, 7);
    expect(estimates?.cost_efficiency.unlimited).toBeGreaterThan(30e-6);
  });

  it('compares models without the spread of the omitted costs', () => {
    const { served, round } = present(costs);
    const errors = computeTotalErrors(served, round.layout, new Map([[KEY, round.source]]));
    expect(errors.get(KEY)?.cost_efficiency).toBeLessThan(0.1e-6);
  });

  it('retains the mean of an earlier layout', () => {
    const { stored, served, shown } = present(costs, { name: 'earlier' });
    expect(served.signal).toEqual(stored.signal);
    expect(shown.unlimited).toBeUndefined();
  });
});

describe.each([0.02, 1 / 3, 0.45])('when a share of %d of the requests misses the cache', (share) => {
  const mix = (cached: number, factor: number): number[] =>
    Array.from({ length: 1000 }, (_, i) => (i < 1000 * share ? factor * cached : cached));

  it('retains the mean if they cost 22 times as much', () => {
    for (const price of PRICES) {
      const { shown, cost } = present(mix(price, 22), { noise: 0 });
      expect(cost / getMean(mix(price, 22))).toBeCloseTo(1, 3);
      expect(shown.unlimited).toBeUndefined();
    }
  });

  it('marks the mean if they cost 50 times as much', () => {
    for (const price of PRICES) {
      const { unlimited = NaN } = present(mix(price, 50), { noise: 0 }).shown;
      expect((1e6 * unlimited) / getMean(mix(price, 50))).toBeCloseTo(1, 3);
    }
  });
});

it.each([
  ['free', 0],
  ['below half of the first knot', 0.007],
])('applies no limit if the median is %s', (_, cheap) => {
  const { stored, served } = present([...drawCosts(cheap, 0, 9900), ...drawCosts(100, 0.2, 500)]);
  expect(served.signal).toEqual(stored.signal);
  expect(served.details[KEY].cost_limit_usd_per_token).toBeUndefined();
});

it('allows for the plain mean in a comparison if nearly half is omitted', () => {
  const { served, round, shown } = present([...drawCosts(1, 0, 5200), ...drawCosts(256, 0, 4800)]);
  const error = computeTotalErrors(served, round.layout, new Map([[KEY, round.source]])).get(KEY)?.cost_efficiency;
  expect(shown.value).toBeLessThan(1.1e-6);
  expect(error! / (shown.unlimited! - shown.value)).toBeCloseTo(0.5, 2);
});

it('adds no margin if a gap separates the omitted costs from the others', () => {
  for (const price of PRICES) {
    const honest = [...drawCosts(price, 0, 9000), ...drawCosts(12 * price, 0, 1000)];
    const [before, after] = [honest, [...honest, ...drawCosts(400 * price, 0, 100)]].map(
      (costs) => present(costs, { noise: 1 }).shown,
    );
    expect(after.unlimited).toBeDefined();
    expect((after.high - after.low) / (before.high - before.low)).toBeCloseTo(1, 1);
  }
});

it('limits the mean if a minority of the requests is free', () => {
  const { cost } = present([...drawCosts(0, 0, 4000), ...drawCosts(2, 0, 4000), ...drawCosts(400, 0, 2000)]);
  expect(cost).toBeCloseTo(1, 1);
});

describe('when almost half of the requests are free', () => {
  it('retains the mean of cached and plain calls', () => {
    for (const price of PRICES) {
      const costs = [...drawCosts(0, 0, 450), ...drawCosts(price, 0, 300), ...drawCosts(20 * price, 0, 250)];
      expect(present(costs, { noise: 0 }).cost / getMean(costs)).toBeCloseTo(1, 3);
    }
  });

  it('does not put the median at a knot that has only noise', () => {
    const counts = KNOTS.cost.map((knot, i) => (knot === 2e-6 ? 3060 : ([2940, 130][i] ?? 0)));
    expect(estimateLimitedMean('cost', { counts, error: 50 })).toBeUndefined();
  });
});

it('lets no false cost count as more than the limit', () => {
  for (const factor of PRICES.map((price) => 128 * price)) {
    const { cost } = present([...drawCosts(1.1, 0, 975), ...drawCosts(factor * 1.1, 0, 25)], { noise: 0 });
    expect(cost / 1.1).toBeLessThan(0.975 + 0.025 * 24.5);
  }
});

it('covers the mean of the costs below the limit in heavy tails', () => {
  const isCovered = Array.from({ length: 30 }, (_, i) => {
    const median = 2 ** (i / 10);
    const costs = drawCosts(median, 1.5 + (i % 3) / 4, 15_000);
    const { low, high } = present(costs, { noise: 5 }).shown;
    const truth = 1e-6 * getMean(costs.filter((cost) => cost <= 24 * median));
    expect(high / low).toBeLessThan(3);
    return Number(low <= truth && truth <= high);
  });
  expect(getMean(isCovered)).toBeGreaterThanOrEqual(0.9);
});
