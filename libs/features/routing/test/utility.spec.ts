import { addStatistics, indexPriors, noOwnStatistics, priorOf, priorOptionsSchema, statisticsOf } from '@secagg/priors';
import { catalogueOf } from '@secagg/priors/internal/catalogue';
import { type RouteRequest } from '../src';
import { Gateway } from './gateway';

const prices = {
  large: { input_usd_per_token: 2.5e-6, output_usd_per_token: 1e-5 },
  mini: { input_usd_per_token: 1.5e-7, output_usd_per_token: 6e-7 },
};
const request = { candidates: ['large', 'mini'], prices, default_model: 'large', input_tokens: 10 };

type Outcome = Partial<Parameters<typeof statisticsOf>[0]> & { calls?: number };

/** Returns a gateway that has seen calls (100 by default) with the given outcome for each pair. The default task is `code`. */
function createGateway(models: Record<string, Outcome>, scoredShare?: number) {
  const gateway = new Gateway(1, { scoredShare });
  const [options, { nowMs }] = [priorOptionsSchema.parse({}), gateway];
  const own = (key: string) => {
    const { calls = 100, ...outcome } = models[key.replace(/:code$/, '')];
    const one = statisticsOf({ success: true, latency_s: 1, ...outcome });
    return [{ timeMs: nowMs, statistics: addStatistics(noOwnStatistics, one, calls) }];
  };
  const keys = Object.keys(models).map((name) => (name.includes(':') ? name : `${name}:code`));
  const catalogue = catalogueOf(keys, { rounds: [], own, nowMs }, options);
  gateway.priors = indexPriors(
    keys.map((key) => priorOf(key, { rounds: [], own: own(key), nowMs, isListed: true, catalogue }, options)),
  );
  return gateway;
}
const scored = (large: number, mini: number, share?: number) =>
  createGateway({ large: { quality: large }, mini: { quality: mini } }, share);
const routeMany = (gateway: Gateway, fields: Partial<RouteRequest>, length = 200) =>
  Array.from({ length }, () => gateway.route({ ...request, ...fields }));

describe('with scores', () => {
  it('prefers the cheaper of two equally good models', () => {
    expect(scored(0.9, 0.9).route(request)).toMatchObject({ best: 'mini', reason: 'ranked' });
  });

  it('pays for a model that is much better', () => {
    expect(scored(0.9, 0.3).route({ ...request, default_model: 'mini' }).best).toBe('large');
  });

  it('follows the dial', () => {
    const choose = (prefer: RouteRequest['prefer']) => scored(0.9, 0.82).route({ ...request, prefer }).best;
    expect([choose('quality'), choose('cost')]).toEqual(['large', 'mini']);
  });

  it('never treats a missing price as free', () => {
    const { best, ranking } = scored(0.9, 0.9).route({
      ...request,
      default_model: undefined,
      prices: { mini: prices.mini },
    });
    expect([best, ranking[1].expected_cost_usd]).toEqual(['mini', null]);
  });

  it('ignores prices if the request has weights', () => {
    expect(scored(0.9, 0.89).route({ ...request, default_model: 'mini', weights: { quality: 1 } }).best).toBe('large');
  });
});

describe('without scores', () => {
  it('stays on an expensive default model', () => {
    expect(createGateway({ large: {}, mini: {} }).route(request)).toMatchObject({ best: 'large', reason: 'default' });
  });

  it('predicts the cost from the observed length of answers', () => {
    const gateway = createGateway({ large: { output_tokens: 2000 }, mini: { output_tokens: 100 } });
    expect(gateway.route(request).ranking[0].expected_cost_usd).toBeCloseTo(0.02, 2);
    expect(gateway.route({ ...request, max_output_tokens: 10 }).ranking[0].expected_cost_usd).toBeCloseTo(1.25e-4, 9);
  });
});

describe('when only some models have scores', () => {
  const expensive = {
    ...request,
    prices: { ...prices, large: { input_usd_per_token: 1.5e-5, output_usd_per_token: 7.5e-5 } },
    prefer: 'cost' as const,
  };

  it.each([
    ['a model that is not a candidate', { large: {}, mini: {}, other: { quality: 0.9 } }],
    ['the default model', { large: { quality: 0.9 }, mini: {} }],
    ['another task of the cheaper model', { large: {}, mini: {}, 'mini:writing': { quality: 0.9 } }],
    ['the default model, and the alternative is unknown', { large: { quality: 0.9 } }],
  ])('keeps the default if the scores are for %s', (_, models) => {
    expect(createGateway(models).route(expensive)).toMatchObject({ best: 'large', reason: 'default' });
  });

  it.each([
    [7, 'large'],
    [19, 'large'],
    [20, 'mini'],
  ])('after %d perfect scores of a cheaper model, chooses %s', (calls, model) => {
    expect(createGateway({ large: { quality: 0.7 }, mini: { quality: 1, calls } }).route(expensive).best).toBe(model);
  });

  it('does not wait for scores under a ceiling below 1', () => {
    const { priors } = createGateway({ large: { quality: 0.7 }, mini: { quality: 1, calls: 7 } });
    const gateway = Object.assign(new Gateway(1, { maxCostRatio: 0.5 }), { priors });
    routeMany(gateway, expensive);
    expect(gateway.pipeline.ceiling?.costWeight).toBe(1);
  });

  it('leaves a failing default model for a reliable unscored one', () => {
    expect(createGateway({ large: { quality: 0.9, success: false }, mini: {} }).route(request).best).toBe('mini');
  });

  it('prefers a scored model to an unknown one without a default', () => {
    const gateway = createGateway({ large: { quality: 0.9 } });
    expect(gateway.route({ candidates: ['unknown', 'large'] }).best).toBe('large');
  });

  it('ranks unscored candidates by success if no prices are given', () => {
    const gateway = createGateway({ large: {}, mini: {}, other: { quality: 0.9 } });
    const { ranking } = gateway.route({ candidates: ['unknown', 'large'] });
    expect(ranking[0]).toMatchObject({ model: 'large', score: ranking[0].success, expected_quality: null });
  });
});

describe('exploration', () => {
  const candidates = ['large', 'mini', 'new'];

  it('tries an unscored model, but only on scored requests', () => {
    const answers = routeMany(scored(0.6, 0.6), { candidates, can_score: true }, 2000);
    const requested = answers.filter((answer) => answer.score_requested);
    expect(Math.abs(requested.length - 100)).toBeLessThan(35);
    expect(requested.filter(({ best, reason }) => best === 'new' && reason === 'explore').length).toBeGreaterThan(10);
    expect(new Set(answers.filter((answer) => !answer.score_requested).map(({ best }) => best)).size).toBe(1);
  });

  it('selects models independently of the size of the prompt', () => {
    const explore = (size: number) =>
      routeMany(scored(0.9, 0.88, 1), { can_score: true, input_tokens: size }).map(({ best }) => best);
    expect(explore(1)).toEqual(explore(100_000));
  });

  it.each([{ session: 's' }, { first_turn: false }, { continues: ['unknown'] }])(
    'never moves the conversation %j',
    (conversation) => {
      const answers = routeMany(scored(0.6, 0.6, 1), { candidates, can_score: true, conversation });
      expect(new Set(answers.map(({ best }) => best)).size).toBe(1);
    },
  );
});
