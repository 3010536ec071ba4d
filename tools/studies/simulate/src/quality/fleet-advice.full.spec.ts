import { createAdvisedPriors, type PairData } from './advised-priors';
import { uniform } from '@secagg/test-support/random';
import { type FleetAdvice, type RouteRequest, routeRequestSchema } from '@secagg/routing';
import { scoreCandidates } from '@secagg/routing/internal/score/scoring';

type Models = Record<string, { own?: PairData; fleet: PairData }>;

function score(models: Models, advice: FleetAdvice, fields: Partial<RouteRequest> = {}) {
  const { priors } = createAdvisedPriors(
    Object.fromEntries(Object.entries(models).map(([model, data]) => [`${model}:t`, data])),
  );
  const candidates = Object.keys(models);
  const request = routeRequestSchema.parse({ task: 't', candidates, default_model: 'usual', ...fields });
  return scoreCandidates(request, (model) => priors.get(`${model}:t`), uniform(1), advice);
}
const order = (...args: Parameters<typeof score>): string[] => score(...args).ranking.map(({ model }) => model);
const choose = (...args: Parameters<typeof score>): string => order(...args)[0];

describe('when the fleet promotes a model', () => {
  const promote = (own?: PairData): Models => ({
    usual: { own: { requests: 100, quality: 0.75 }, fleet: { requests: 1e5, quality: 0.72 } },
    promoted: { own, fleet: { requests: 1e5, quality: 0.8 } },
  });

  it('accepts the model if the own scores are about equal', () => {
    expect(choose(promote({ requests: 30, quality: 0.74 }), 'verify')).toBe('promoted');
  });

  it.each([
    ['are lower', { requests: 30, quality: 0.63 }],
    ['are too few', { requests: 9, quality: 0.75 }],
    ['are absent', undefined],
  ])('rejects the model only with verify if its own scores %s', (_, own) => {
    expect([choose(promote(own), 'verify'), choose(promote(own), 'follow')]).toEqual(['usual', 'promoted']);
  });

  it('ignores its scores in a custom score with verify', () => {
    const [models, fields] = [promote({ requests: 30, quality: 0.63 }), { worth: { quality_usd: 1 } }];
    expect([choose(models, 'verify', fields), choose(models, 'follow', fields)]).toEqual(['usual', 'promoted']);
  });

  it('stays on the default model with verify if nothing is scored locally', () => {
    const models = { ...promote(), usual: { own: { requests: 100 }, fleet: { requests: 1e5, quality: 0.5 } } };
    expect([choose(models, 'verify'), choose(models, 'follow')]).toEqual(['usual', 'promoted']);
  });
});

describe('when the fleet agrees on the best model, but not on the others', () => {
  const create = (second: number, third: number): Models => ({
    usual: { own: { requests: 200, quality: 0.9 }, fleet: { requests: 1e5, quality: 0.9 } },
    second: { own: { requests: 15, quality: 0.8 }, fleet: { requests: 1e5, quality: second } },
    third: { own: { requests: 15, quality: 0.6 }, fleet: { requests: 1e5, quality: third } },
  });

  it('orders the fallbacks by the own scores with verify', () => {
    expect(order(create(0.65, 0.75), 'follow')).toEqual(['usual', 'third', 'second']);
    expect(order(create(0.65, 0.75), 'verify')).toEqual(['usual', 'second', 'third']);
  });

  it('explores independently of the fleet with verify', () => {
    const draw = (models: Models) => {
      const { explore } = score(models, 'verify');
      return Array.from({ length: 50 }, () => explore?.()[0].model);
    };
    expect(new Set(draw(create(0.65, 0.75))).size).toBeGreaterThan(1);
    expect(draw(create(0.65, 0.75))).toEqual(draw(create(0.85, 0.5)));
    const listMeans = (models: Models) =>
      score(models, 'verify')
        .listProspects?.()
        .map(({ mean }) => mean);
    expect(listMeans(create(0.65, 0.75))).toEqual(listMeans(create(0.85, 0.5)));
  });
});

describe.each(['verify', 'follow'] as const)('with %s, a model that works for this gateway', (advice) => {
  it.each([undefined, 0.8])('survives false failures (own quality: %s)', (quality) => {
    const models = {
      usual: { own: { requests: 200, quality }, fleet: { requests: 1e5, success: 0.3, quality } },
      other: { own: { requests: 200, quality }, fleet: { requests: 1e5, quality } },
    };
    expect(choose(models, advice)).toBe('usual');
  });

  it('survives false costs', () => {
    const own = { requests: 200, quality: 0.8, usdPerToken: 1e-6 };
    const models = {
      usual: { own, fleet: { ...own, requests: 1e5, usdPerToken: 9e-5 } },
      other: { own, fleet: { ...own, requests: 1e5 } },
    };
    expect(choose(models, advice)).toBe('usual');
  });
});

it('lets false failures take away an untried default model only with follow', () => {
  const models = { usual: { fleet: { requests: 1e5, success: 0.3 } }, other: { fleet: { requests: 1e5 } } };
  expect([choose(models, 'verify'), choose(models, 'follow')]).toEqual(['usual', 'other']);
});

it('uses the success rates of the fleet for untried models with verify', () => {
  const models = { bad: { fleet: { requests: 1e3, success: 0.3 } }, good: { fleet: { requests: 1e3 } } };
  expect(choose(models, 'verify')).toBe('good');
});
