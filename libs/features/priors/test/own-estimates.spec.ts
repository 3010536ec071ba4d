import { type RewardObservation, type RoundLayout } from '@secagg/schema';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { buildSignedFields, createSignedLayout } from '@secagg/schema/internal/layout/signed-layout';
import {
  addStatistics,
  indexPriors,
  noOwnStatistics,
  type OwnBucket,
  type Prior,
  priorOf,
  priorOptionsSchema,
  type RoundEvidence,
  statisticsOf,
  toSemanticRouter,
} from '../src';
import { catalogueOf } from '../src/catalogue';
import { summariseBeta } from '../src/combine';
import { priorSchema } from '../src/prior';
import { preferOwnEstimates } from '../src/own-estimates';

const KEY = 'm:general';
const options = priorOptionsSchema.parse({});
const fields = buildSignedFields(createSignedLayout({ pairs: { models: ['m'], maxRequests: 20_000 } }));
const layout = { keys: [KEY], fields, max_requests_per_router: 20_000 } as RoundLayout;
const FLEET = { success: 0.98, latency: 5, cost: 4e-6, quality: undefined as number | undefined };

/** Latencies and costs range evenly from half to one and a half times their mean. */
function createRequests(length: number, changes: Partial<typeof FLEET> = {}): RewardObservation[] {
  const { success, latency, cost, quality } = { ...FLEET, ...changes };
  return Array.from({ length }, (_, i) => {
    const factor = 0.55 + (i % 10) / 10;
    const values = { latency_s: latency * factor, tokens: 1000, cost_usd: 1000 * cost * factor, quality };
    return { model: 'm', task: 'general', success: i < success * length, ...values };
  });
}

const others = accumulate(layout, createRequests(12_500, { quality: 0.8 })).vector;

const createBuckets = (requests: readonly RewardObservation[], ageDays = 0): OwnBucket[] => {
  const statistics = requests.map(statisticsOf).reduce((a, b) => addStatistics(a, b), noOwnStatistics);
  return requests.length > 0 ? [{ timeMs: -ageDays * 86_400_000, statistics }] : [];
};

function computePrior(requests: readonly RewardObservation[], older: OwnBucket[] = [], sums = others): Prior {
  const source = { kind: 'sums', layout, sums, noiseVariance: (20 * fields[0].scale) ** 2 } as const;
  const rounds: RoundEvidence[] = [{ cluster: 'c', round: 1, timeMs: 0, participants: 6, epsilon: 0.5, source }];
  const own = [...older, ...createBuckets(requests)];
  const catalogue = catalogueOf([KEY], { rounds, own: () => own, nowMs: 0 }, options);
  return priorOf(KEY, { rounds, own, nowMs: 0, isListed: true, catalogue }, options);
}

describe('with 500 own requests', () => {
  it.each([0.5, 0.9, 0.95, 0.96, 0.97, 0.98, 0.99, 1])('covers an own success rate of %d', (success) => {
    const shown = summariseBeta(preferOwnEstimates(computePrior(createRequests(500, { success }))).success);
    expect(Math.abs(shown.mean - success)).toBeLessThan(2 * shown.standard_deviation);
  });

  it.each([0.1, 0.5, 0.9, 0.97, 1, 1.03, 1.1, 3])("covers %d times the fleet's latency and cost", (factor) => {
    const [latency, cost] = [factor * FLEET.latency, factor * FLEET.cost];
    const prior = preferOwnEstimates(computePrior(createRequests(500, { latency, cost })));
    for (const [shown, truth] of [[prior.latency_s, latency] as const, [prior.cost_usd_per_token, cost] as const])
      expect(Math.abs(Number(shown?.mean) - truth)).toBeLessThan(2 * Number(shown?.standard_deviation));
  });
});

describe('if only the latency differs', () => {
  const pooled = computePrior(createRequests(100, { latency: 2 }));
  const shown = preferOwnEstimates(pooled);

  it('replaces and names only that measure', () => {
    expect(shown).toMatchObject({ own_measures: ['latency'], latency_s: pooled.own?.latency_s });
    expect(shown).toMatchObject({ success: pooled.success, cost_usd_per_token: pooled.cost_usd_per_token });
    expect(shown.from).toBe('100 own requests, 1 round; only own requests for latency');
  });

  it('gives a client the original prior for ranking', () =>
    expect(indexPriors([priorSchema.parse(JSON.parse(JSON.stringify(shown)))]).get(KEY)).toEqual(pooled));
});

it("exports the gateway's own quality if its scores contradict the fleet's", () => {
  const prior = computePrior(createRequests(100, { quality: 0.7 }));
  const quality = { alpha: 450, beta: 50, ...summariseBeta({ alpha: 450, beta: 50 }) };
  const shown = preferOwnEstimates({ ...prior, quality });
  expect(shown.own_measures).toEqual(['quality']);
  expect(toSemanticRouter({ priors: [shown] }).file.categories[0].model_scores[0].score).toBeCloseTo(0.7, 1.7);
});

it.each([
  ['no own requests', []],
  ['a few slow requests', createRequests(5, { latency: 50 })],
  ['similar requests', createRequests(100, { latency: 5.3, success: 0.97 })],
])("retains the fleet's estimate with %s", (_, requests) => {
  const prior = computePrior(requests);
  expect(preferOwnEstimates(prior)).toBe(prior);
});

describe('if many own requests are past the age limit', () => {
  it("retains the fleet's current estimates without newer requests", () => {
    const prior = computePrior([], createBuckets(createRequests(5000, { latency: 2 }), 10));
    expect(preferOwnEstimates(prior).own_measures).toBeUndefined();
  });

  it('does not rely on a few newer requests', () => {
    const prior = computePrior(createRequests(5), createBuckets(createRequests(5000), 10));
    expect(preferOwnEstimates(prior).own_measures).toBeUndefined();
  });

  it('uses enough newer requests', () => {
    const prior = computePrior(createRequests(100, { latency: 2 }), createBuckets(createRequests(5000), 10));
    expect(preferOwnEstimates(prior).own_measures).toEqual(['latency']);
  });
});

describe('with 500 own requests of a rare kind', () => {
  const sumFleet = (changes: Partial<typeof FLEET>) => accumulate(layout, createRequests(12_500, changes)).vector;

  it('covers a success rate near zero', () => {
    const prior = computePrior(createRequests(500, { success: 0.01 }), [], sumFleet({ success: 0.03 }));
    const shown = summariseBeta(preferOwnEstimates(prior).success);
    expect(Math.abs(shown.mean - 0.01)).toBeLessThan(2 * shown.standard_deviation);
  });

  it('finds no contradiction if the model is free for every member', () => {
    const prior = computePrior(createRequests(500, { cost: 0 }), [], sumFleet({ cost: 0 }));
    expect(preferOwnEstimates(prior).own_measures).toBeUndefined();
  });

  it('shows almost no cost if the model is free only for the gateway', () => {
    const shown = preferOwnEstimates(computePrior(createRequests(500, { cost: 0 })));
    expect(shown.cost_usd_per_token?.mean).toBeLessThan(FLEET.cost / 100);
  });
});
