import { indexPriors, type Prior, priorOptionsSchema, type PublishedPriors, type RoundEvidence } from '@secagg/priors';
import { sampleNormal } from '@secagg/priors/internal/prior';
import { tabulateTrial } from '@secagg/priors/internal/trial/draw';
import { computePublishedPriors } from '@secagg/priors/internal/trial/published-priors';
import { uniform } from '@secagg/test-support/random';
import { accumulate } from '@secagg/schema/internal/layout/encode';
import { defaultFields, QUALITY_FIELD_OPTIONS } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { type RouteRequest, routeRequestSchema } from '../src';
import { createPriors, Gateway } from './gateway';

const options = priorOptionsSchema.parse({});
const MODELS = ['first', 'second', 'third'];

/** Returns a round without noise in which each model has this mean score. */
function createRound(qualities: Record<string, number>, scores = 100): RoundEvidence {
  const keys = Object.keys(qualities)
    .map((model) => `${model}:code`)
    .sort();
  const layout = {
    keys,
    fields: defaultFields(QUALITY_FIELD_OPTIONS),
    max_requests_per_router: 100_000,
    max_participants: 6,
    word_bits: 48,
  };
  const rows = Object.entries(qualities).flatMap(([model, quality]) =>
    Array.from({ length: scores }, () => ({ model, task: 'code', success: true, latency_s: 1, quality })),
  );
  const sums = Float64Array.from(accumulate(layout, rows).vector);
  const source = { kind: 'sums', layout, sums, noiseVariance: 0 } as const;
  return { cluster: 'eu', round: 1, timeMs: Date.UTC(2026, 0, 1), participants: 6, source };
}

const round = createRound({ first: 0.5, second: 0.9, third: 0.5 });
const published = computePublishedPriors([round], options);
const parse = (fields: Partial<RouteRequest> = {}) =>
  routeRequestSchema.parse({ task: 'code', candidates: MODELS, can_score: true, ...fields });
const decide = (gateway: Gateway, fields: Partial<RouteRequest> = {}) =>
  gateway.pipeline.decide(parse(fields), gateway.context, published);

// @ts-expect-error Private priors must never have the type that the trial accepts.
void ({ byKey: new Gateway().priors } satisfies PublishedPriors);

describe("the trial's probabilities", () => {
  it.each([
    [1, 1],
    [2, 0.625],
    [3, 0.5],
    [12, 0.3125],
  ])('give the clear leader of %d models a share of %d', (count, share) => {
    const candidates = Array.from({ length: count }, (_, i) => `model-${i}`);
    const qualities = Object.fromEntries(candidates.map((model, i) => [model, i === 0 ? 0.95 : 0.1]));
    const table = tabulateTrial(parse({ candidates }), computePublishedPriors([createRound(qualities, 1000)], options));
    expect(table[0]).toBeCloseTo(share, 3);
    expect(table.reduce((a, b) => a + b)).toBeCloseTo(1, 12);
  });

  it('match simulated Thompson sampling below the cap', () => {
    const candidates = Array.from({ length: 12 }, (_, i) => `model-${i}`);
    const qualities = Object.fromEntries(candidates.map((model, i) => [model, 0.6 + i / 150]));
    const priors = computePublishedPriors([createRound(qualities)], options);
    const beliefs = candidates.map(
      (model) => priors.byKey.get(`${model}:code`)?.quality as NonNullable<Prior['quality']>,
    );
    const [random, wins] = [uniform(1), candidates.map(() => 0)];
    for (let i = 0; i < 20_000; i++) {
      const draws = beliefs.map(
        ({ mean, standard_deviation: sd }) => mean + 1.5 * Math.hypot(sd, 0.02) * sampleNormal(random),
      );
      wins[draws.indexOf(Math.max(...draws))] += 1 / 20_000;
    }
    const errors = tabulateTrial(parse({ candidates }), priors).map((share, i) => Math.abs(share - wins[i]));
    expect(Math.max(...errors)).toBeLessThan(0.01);
  });

  it('favour the cheaper models before the first round', () => {
    const prices = { third: { input_usd_per_token: 1e-3, output_usd_per_token: 1e-3 } };
    const cheap = { input_usd_per_token: 1e-6, output_usd_per_token: 1e-6 };
    const request = parse({ prices: { ...prices, first: cheap, second: cheap } });
    const [first, second, third] = tabulateTrial(request, computePublishedPriors([], options));
    expect([first, second, third]).toEqual([5 / 12, 5 / 12, 1 / 6].map((share) => expect.closeTo(share, 3) as number));
  });

  it("ignore the node's own part of a round", () => {
    const { sums } = createRound({ first: 0.1, second: 1, third: 0.1 }, 50).source as { sums: Float64Array };
    const withOwn = { ...round, source: { ...round.source, own: sums } } as RoundEvidence;
    expect(computePublishedPriors([withOwn], options)).toEqual(published);
  });
});

describe('the trial', () => {
  it('has 2.5% of the eligible requests, and all are scored', () => {
    const gateway = new Gateway();
    const drawn = Array.from({ length: 8000 }, () => decide(gateway)).filter(
      ({ trialCoin }) => trialCoin !== undefined,
    );
    expect(Math.abs(drawn.length - 200)).toBeLessThan(45);
    expect(drawn.every(({ answer, trialCoin = 1 }) => answer.score_requested && trialCoin < 0.025)).toBe(true);
  });

  it('draws the same models whatever the priors, breakers and conversations', () => {
    const [plain, other] = [new Gateway(1, { scoredShare: 1 }), new Gateway(1, { scoredShare: 1 })];
    other.priors = indexPriors([...createPriors('third', 0.99), ...createPriors('second', 0.5)]);
    other.report('second', 'account', {}, 5);
    other.route({ conversation: { session: 'running' } });
    const listDraws = ({ pipeline, context }: Gateway) =>
      Array.from({ length: 200 }, (_, seed) => {
        const request = parse({ conversation: { session: 'running', first_turn: true } });
        const { answer, trialCoin } = pipeline.decide(request, { ...context, random: uniform(seed) }, published);
        return trialCoin === undefined ? 'private' : answer.best;
      });
    const draws = listDraws(plain);
    expect(new Set(draws)).toEqual(new Set([...MODELS, 'private']));
    expect(listDraws(other)).toEqual(draws);
  });

  it('does not move a running conversation', () => {
    const gateway = new Gateway(1, { scoredShare: 1 });
    gateway.route({ conversation: { session: 'running' } });
    for (let i = 0; i < 30; i++) {
      decide(gateway, { conversation: { session: 'running', first_turn: true } });
      expect(gateway.route({ conversation: { session: 'running' } }).best).toBe('first');
    }
  });

  it.each<[string, Partial<RouteRequest>]>([
    ['cannot be scored', { can_score: false }],
    ['is a shadow request', { taken: 'first' }],
    ['is a later turn', { conversation: { opening: 'hello', first_turn: false } }],
    ['continues a response', { conversation: { continues: ['response'], first_turn: true } }],
    ['may be a later turn', { conversation: { session: 'unknown' } }],
    ['defines its own score', { weights: { success: 1 } }],
  ])('excludes a request that %s', (_, fields) => {
    const gateway = new Gateway(1, { scoredShare: 1 });
    for (let i = 0; i < 20; i++)
      expect(decide(gateway, fields)).toMatchObject({ isEligible: false, trialCoin: undefined });
  });
});

describe('the draw of a scored request', () => {
  it('selects each model as often as its stated probability', () => {
    const gateway = new Gateway(1, { scoredShare: 1 });
    const all = Array.from({ length: 3000 }, () => decide(gateway, { default_model: 'third' }));
    const decisions = all.filter(({ answer }) => answer.reason !== 'probe');
    expect(decisions.length).toBeGreaterThan(2990);
    expect(decisions.every(({ answer, draw }) => draw?.options[draw.drawn].model === answer.best)).toBe(true);
    MODELS.forEach((model, i) => {
      const share = decisions.filter(({ answer }) => answer.best === model).length / decisions.length;
      expect(Math.abs(share - (decisions[0].draw?.probabilities[i] ?? NaN))).toBeLessThan(0.025);
    });
  });

  it('reserves a share for a hopeless default model', () => {
    const gateway = new Gateway(1, { scoredShare: 1 });
    gateway.priors = indexPriors([...createPriors('first', 0.99), ...createPriors('third', 0.01)]);
    const { draw } = gateway.pipeline.decide(parse({ default_model: 'third' }), gateway.context, undefined);
    expect(draw).toMatchObject({ routed: 0, baseline: 2 });
    expect(draw?.probabilities[2]).toBeCloseTo(0.2, 6);
  });

  it('compares nothing while the default model is down', () => {
    const gateway = new Gateway(1, { scoredShare: 1 });
    gateway.report('third', 'account', {}, 5);
    expect(decide(gateway, { default_model: 'third' }).draw).toBeUndefined();
  });
});
