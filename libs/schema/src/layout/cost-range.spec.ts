import { gaussianFrom, hashSeed, uniform } from '@secagg/test-support/random';
import { estimateCost } from './cost-range';
import { decodeSums } from './decode';
import { type DisplayedValue, readDisplayedValue } from './displayed-values';
import { accumulate } from './encode';
import { KNOTS } from './histogram';
import { type RoundLayout } from './layout';
import { profileModels } from './model-profiles';
import { presentResult } from './present-result';
import { buildSignedFields, createSignedLayout } from './signed-layout';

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
  return { stored, round, served, shown, cost: 1e6 * shown?.value };
}

const contains = ({ low, high }: DisplayedValue, cost: number): boolean =>
  // Encoding rounds each request to a small part of a knot.
  1e6 * low <= 1.001 * cost && 0.999 * cost <= 1e6 * high;

describe('when one of six routers reports cents', () => {
  const honest = drawCosts(2, 0.2, 12_500);
  const costs = [...honest, ...drawCosts(200, 0.2, 2500)];

  it.each(['earlier', 'speed', 'minimum'] as const)('serves a range in the layout "%s"', (name) => {
    const { stored, served, shown } = present(costs, { name });
    expect(served.signal.reward_signals[KEY]).not.toHaveProperty('cost_efficiency');
    expect(served.withheld).toContainEqual({ key: KEY, measure: 'cost_efficiency', reason: 'range' });
    expect(served.details[KEY]).toMatchObject({
      cost_range: { low: shown.low, high: shown.high },
      cost_limit_usd_per_token: expect.closeTo(52e-6, 5),
    });
    expect(shown).toMatchObject({ is_range: true, value: stored.signal.reward_signals[KEY].cost_efficiency });
    expect([getMean(honest), getMean(costs)].map((cost) => contains(shown, cost))).toEqual([true, true]);
    expect(1e6 * shown.low).toBeGreaterThan(0.9 * getMean(honest));
    expect(1e6 * shown.high).toBeLessThan(1.4 * getMean(costs));
  });

  it("gives a model's pooled cost only as a range", () => {
    const { round } = present(costs);
    const [{ cost, estimates }] = profileModels([round, round], header);
    expect(cost).toBeUndefined();
    expect(estimates?.cost_efficiency).toMatchObject({ is_range: true, low: expect.closeTo(2e-6, 6) });
  });
});

// A member's cached calls in cents can remain below the limit, and then raise even the limited mean.
describe.each([0, 0.2, 0.5, 0.8])('when a share of %d of the calls is cached', (cached) => {
  it.each([1 / 20, 1 / 6, 1 / 3])('contains the true cost if a share of %d is in cents', (mistaken) => {
    for (const price of PRICES) {
      const draw = (length: number, factor: number): number[] =>
        Array.from({ length }, (_, i) => factor * price * (i < cached * length ? 1 : 20));
      const { shown } = present([...draw(600 * (1 - mistaken), 1), ...draw(600 * mistaken, 100)], { noise: 0 });
      expect(shown.is_range).toBe(true);
      expect(1e6 * shown.low).toBeLessThanOrEqual(1.001 * getMean(draw(600, 1)));
      expect(1e6 * shown.low).toBeGreaterThan(0.3 * getMean(draw(600, 1)));
    }
  });
});

describe.each([0.02, 0.2, 0.45])('when a share of %d of the requests misses the cache', (share) => {
  const mix = (cached: number, factor: number): number[] =>
    Array.from({ length: 1000 }, (_, i) => (i < 1000 * share ? factor * cached : cached));

  it('retains the mean if they cost 22 times as much', () => {
    for (const price of PRICES) {
      const { served } = present(mix(price, 22), { noise: 0 });
      expect((1e6 * served.signal.reward_signals[KEY].cost_efficiency!) / getMean(mix(price, 22))).toBeCloseTo(1, 3);
    }
  });

  it('contains the mean in a range if they cost 100 times as much', () => {
    for (const price of PRICES) {
      const { shown } = present(mix(price, 100), { noise: 0 });
      expect([shown.is_range, contains(shown, getMean(mix(price, 100)))]).toEqual([true, true]);
    }
  });
});

describe('when rare requests exceed the limit', () => {
  const mix = (count: number): number[] => [...drawCosts(1, 0, 10_000 - count), ...drawCosts(128, 0, count)];

  it('serves the plain mean within a tenth of the limited one', () => {
    const { shown, cost } = present(mix(7), { noise: 0 });
    expect(shown.is_range).toBeUndefined();
    expect(cost).toBeCloseTo(getMean(mix(7)), 3);
    expect(1e6 * shown.low).toBeCloseTo(1, 3);
  });

  it('serves a range beyond that tolerance', () => expect(present(mix(9), { noise: 0 }).shown.is_range).toBe(true));

  it('allows for the errors of the limited mean', () => {
    const rare = KNOTS.cost.map((knot) => ({ [1e-6]: 1000, [16e-6]: 100, [64e-6]: 6 })[knot] ?? 0);
    expect([0.1, 1.2].map((error) => estimateCost({ counts: rare, error })?.range !== undefined)).toEqual([
      true,
      false,
    ]);
  });
});

it.each([
  ['free', 0],
  ['below half of the first knot', 0.005],
])('applies no limit if the median is %s', (_, cheap) => {
  const { served, shown } = present([...drawCosts(cheap, 0, 9000), ...drawCosts(100, 0.2, 1000)]);
  expect(contains(shown, 10)).toBe(true);
  expect(served.details[KEY].cost_range).toBeUndefined();
});

it('finds a range if a minority of the requests is free', () => {
  const { shown } = present([...drawCosts(0, 0, 4000), ...drawCosts(2, 0, 4000), ...drawCosts(400, 0, 2000)]);
  expect(1e6 * shown.low).toBeCloseTo(0.9, 0);
});

describe('when almost half of the requests are free', () => {
  it('retains the mean of cached and plain calls', () => {
    for (const price of PRICES) {
      const costs = [...drawCosts(0, 0, 450), ...drawCosts(price, 0, 300), ...drawCosts(20 * price, 0, 250)];
      expect(present(costs, { noise: 0 }).served.details[KEY].cost_range).toBeUndefined();
    }
  });

  it('does not put the median at a knot that has only noise', () => {
    const counts = KNOTS.cost.map((knot, i) => (knot === 2e-6 ? 3060 : ([2940, 130][i] ?? 0)));
    expect(estimateCost({ counts, error: 50 })?.range).toBeUndefined();
  });
});

it('serves no false cost that counts as far more than the limit', () => {
  for (const factor of PRICES.map((price) => 128 * price)) {
    const { served } = present([...drawCosts(1.1, 0, 975), ...drawCosts(factor * 1.1, 0, 25)], { noise: 0 });
    expect((1e6 * (served.signal.reward_signals[KEY].cost_efficiency ?? 0)) / 1.1).toBeLessThan(
      1.1 * (0.975 + 0.025 * 24.5),
    );
  }
});

it('covers the mean of heavy tails', () => {
  const isCovered = Array.from({ length: 30 }, (_, i) => {
    const costs = drawCosts(2 ** (i / 10) / 8, 1 + (i % 3) / 4, 15_000);
    return Number(contains(present(costs, { noise: 1 }).shown, getMean(costs)));
  });
  expect(getMean(isCovered)).toBeGreaterThanOrEqual(0.9);
});

describe('when the noise could hide the requests that miss the cache', () => {
  // These costs are halfway between two knots, and a knot's standard error is about 60 requests.
  const mix = (length: number): number[] => [...drawCosts(0.25, 0, 0.8 * length), ...drawCosts(24, 0, 0.2 * length)];
  const noise = 45;

  it.each([500, 1500, 2200, 3000])('does not serve the cached cost for %i requests', (length) => {
    const runs = Array.from({ length: 60 }, () => present(mix(length), { noise }).served.signal.reward_signals[KEY]);
    expect(runs.filter((entry) => entry.cost_efficiency !== undefined).length).toBeLessThan(6);
  });

  it('displays a lower bound for a quiet pair', () => {
    const { served, shown } = present(drawCosts(2, 0, 1000), { noise });
    expect(served.withheld).toContainEqual({ key: KEY, measure: 'cost_efficiency', reason: 'lower_bound' });
    expect(shown).toMatchObject({ low: expect.closeTo(1.3e-6, 6), high: Infinity, isWithheld: false });
  });

  it('gives the range of a quiet pair no upper end', () => {
    const { shown } = present([...drawCosts(0.125, 0, 900), ...drawCosts(8, 0, 500)], { noise });
    expect(shown).toMatchObject({ low: expect.closeTo(0.1e-6, 6.5), high: Infinity });
  });

  // Otherwise, a paid model could be marked as the cheapest.
  it('displays the lower bound of a quiet free model', () =>
    expect(present(drawCosts(0, 0, 1200), { noise }).shown).toMatchObject({
      low: 0,
      high: Infinity,
      isWithheld: false,
    }));

  it('serves the cost of a steady pair with 2,200 requests', () =>
    expect(present(drawCosts(2, 0, 2200), { noise }).served.signal.reward_signals[KEY].cost_efficiency).toBeCloseTo(
      2e-6,
      6.5,
    ));
});

describe('with exact counts at a few knots', () => {
  const estimate = (error: number, byKnot: Record<number, number>) =>
    estimateCost({ counts: KNOTS.cost.map((knot) => byKnot[1e6 * knot] ?? 0), error });

  it('has no estimate if no knot stands out', () => expect(estimate(50, { 1: 200 })).toBeUndefined());

  it('finds a peak that is divided between two knots', () =>
    expect(estimate(50, { 1: 4000, 64: 130, 128: 130 })?.plain).toMatchObject({ count: 4260, highestKnot: 128e-6 }));

  it("lowers a range's end by the margin of the limited mean", () =>
    // That mean has a standard error of 50 / 4000 × 2.
    expect(estimate(50, { 1: 4000, 256: 400 })?.range?.low).toBeCloseTo(0.95e-6, 9));

  it('retains the part of a knot above the limit that the knot below explains', () => {
    // The limit is about 25, so 1,000 requests at 16 explain under 2,500 at 32.
    const [explained, excessive] = [1000, 4000].map((count) => estimate(0, { 1: 100_000, 16: 1000, 32: count }));
    expect(explained).toMatchObject({ standardError: expect.closeTo(0, 12) });
    expect([explained?.range, excessive?.range]).toEqual([undefined, expect.anything()]);
  });
});
