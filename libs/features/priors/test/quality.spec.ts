import { QUALITY_FIELD_OPTIONS, defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { gaussianFrom, uniform } from '@secagg/test-support/random';
import { indexPriors, priorOptionsSchema, rank, rankRequestSchema } from '../src';
import { type CataloguedRound, publishedPriors } from '../src/pack';
import { betaCdf } from '../src/special';
import { HOUR_MS, NOW_MS } from './simulated-fleet';

const options = priorOptionsSchema.parse({});
const fields = defaultFields(QUALITY_FIELD_OPTIONS);
const [MODELS, TASKS] = [[...'abcdefgh'], [...'wxyz']];
const layout = { keys: MODELS.flatMap((model) => TASKS.map((task) => `${model}:${task}`)), fields };
/** About the noise of a default round, in units. */
const NOISE = 13 * 65_536;

/** @param scores the number of scores and their expected value, for each key */
function createRound(
  round: number,
  scores: readonly (readonly [number, number])[],
  random: () => number,
): CataloguedRound {
  const gaussian = gaussianFrom(random);
  const sums = scores.flatMap(([count, mean]) => {
    const correct = Array.from({ length: count }).filter(() => random() < mean).length;
    return fields.map(({ name, scale, centre_units: centre }) => {
      return (name === 'quality' ? correct : count) * scale - count * centre + NOISE * gaussian();
    });
  });
  const source = { kind: 'sums', layout, sums: Float64Array.from(sums), noiseVariance: NOISE ** 2 } as const;
  return { cluster: 'c', round, timeMs: NOW_MS - round * 6 * HOUR_MS, participants: 40, layout, source };
}

const createRounds = (scores: Parameters<typeof createRound>[1], random: () => number): CataloguedRound[] =>
  Array.from({ length: 6 }, (_, round) => createRound(round, scores, random));

it('covers the true quality with its 90% intervals', () => {
  const random = uniform(1);
  const gaussian = gaussianFrom(random);
  const places = Array.from({ length: 15 }).flatMap(() => {
    const [byModel, byTask] = [MODELS.map(() => 0.09 * gaussian()), TASKS.map(() => 0.1 * gaussian())];
    const truth = byModel.flatMap((a) =>
      byTask.map((b) => Math.min(0.97, Math.max(0.03, 0.65 + a + b + 0.07 * gaussian()))),
    );
    const scores = truth.map((mean) => [[0, 5, 30, 150][Math.floor(4 * random())], mean] as const);
    const priors = publishedPriors(createRounds(scores, random), NOW_MS, options);
    return priors.map(({ quality }, i) => (quality ? betaCdf(truth[i], quality.alpha, quality.beta) : -1));
  });
  const coverage = places.filter((place) => Math.abs(place - 0.5) <= 0.45).length / places.length;
  expect(coverage).toBeGreaterThan(0.85);
  expect(coverage).toBeLessThan(0.96);
});

it('reports no quality if the rounds contain only noise', () => {
  const rounds = createRounds(
    layout.keys.map(() => [0, 0]),
    uniform(2),
  );
  expect(publishedPriors(rounds, NOW_MS, options).filter(({ quality }) => quality)).toEqual([]);
});

it('predicts an unscored pair from the other tasks of its model', () => {
  const scores = layout.keys.map((key) => [key === 'a:w' ? 0 : 200, key.startsWith('a') ? 0.9 : 0.5] as const);
  expect(publishedPriors(createRounds(scores, uniform(3)), NOW_MS, options)[0].quality?.mean).toBeGreaterThan(0.75);
});

it('gives scores half their weight after 15 days', () => {
  const rounds = createRounds(
    layout.keys.map(() => [400, 0.7]),
    uniform(4),
  );
  const countAfter = (days: number) => publishedPriors(rounds, NOW_MS + days * 24 * HOUR_MS, options)[0].scores ?? 0;
  expect(countAfter(15) / countAfter(0)).toBeCloseTo(0.5, 1);
});

it('lets Thompson sampling try a model without a prior', () => {
  const random = uniform(5);
  const priors = indexPriors(
    publishedPriors(
      createRounds(
        layout.keys.map(() => [200, 0.1]),
        random,
      ),
      NOW_MS,
      options,
    ),
  );
  const request = rankRequestSchema.parse({
    task: 'w',
    candidates: ['a', 'new'],
    exploration: 'thompson',
    worth: { quality_usd: 0.1 },
  });
  expect(Array.from({ length: 100 }).filter(() => rank(priors, request, random).best === 'new').length).toBeGreaterThan(
    70,
  );
});
