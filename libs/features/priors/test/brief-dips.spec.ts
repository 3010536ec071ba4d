/** Tests the priors that a router with no traffic of its own derives from rounds that contain an outage. */
import { type RoundLayout } from '@secagg/schema';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { gaussianFrom, uniform } from '@secagg/test-support/random';
import { indexPriors, priorOf, priorOptionsSchema, rank, rankRequestSchema, type RoundEvidence } from '../src';
import { catalogueOf } from '../src/catalogue';

const options = priorOptionsSchema.parse(undefined);
const TASKS = ['code', 'maths', 'writing'];
const keys = ['best', 'rival'].flatMap((model) => TASKS.map((task) => `${model}:${task}`));
const fields = defaultFields({ quality: false, cost: false });
const layout: RoundLayout = { keys, fields, max_requests_per_router: 1e6, max_participants: 1000, word_bits: 48 };
const FAILURE_RATE = { best: 0.005, rival: 0.02 };
const TIMEOUT_S = 60;
/** A 30-minute outage affects this share of a six-hour round. */
const OUTAGE = 1 / 12;

interface Fleet {
  /** For each round, oldest first, the share of calls to `best` that an outage makes time out. */
  readonly outages: readonly number[];
  /** The standard deviation of the noise on a count of 5,000 requests. */
  readonly noise?: number;
  readonly intervalMinutes?: number;
  readonly seed?: number;
}

function simulateRounds({ outages, noise = 30, intervalMinutes = 360, seed = 1 }: Fleet): RoundEvidence[] {
  const gaussian = gaussianFrom(uniform(seed));
  const requests = 5000;
  const deviation = noise * fields[0].scale;
  return outages.map((outage, index) => {
    const sums = keys.flatMap((key) => {
      const timeouts = key.startsWith('best') ? outage * requests : 0;
      const expected = (requests - timeouts) * (key.startsWith('best') ? FAILURE_RATE.best : FAILURE_RATE.rival);
      const values: Record<string, number> = {
        samples: requests,
        successes: requests - timeouts - Math.round(expected + Math.sqrt(expected) * gaussian()),
        latency: 10 * (requests - timeouts) + TIMEOUT_S * timeouts,
      };
      return fields.map(
        ({ name, scale, centre_units }) => values[name] * scale - centre_units * requests + deviation * gaussian(),
      );
    });
    const source = { kind: 'sums', layout, sums: Float64Array.from(sums), noiseVariance: deviation ** 2 } as const;
    return {
      cluster: 'ab'.repeat(16),
      round: index + 1,
      timeMs: index * intervalMinutes * 60_000,
      participants: 40,
      source,
    };
  });
}

function evaluate(fleet: Fleet) {
  const rounds = simulateRounds(fleet).reverse();
  const nowMs = rounds[0].timeMs;
  const catalogue = catalogueOf(keys, { rounds, nowMs }, options);
  const priors = indexPriors(keys.map((key) => priorOf(key, { rounds, nowMs, isListed: true, catalogue }, options)));
  const { best, ranking } = rank(
    priors,
    rankRequestSchema.parse({ task: 'code', candidates: ['rival', 'best'] }),
    Math.random,
  );
  return { best, estimate: ranking.find(({ model }) => model === 'best'), dips: catalogue.dips };
}

const quiet = (rounds: number): number[] => Array.from({ length: rounds }, () => 0);

describe.each([0, 30])('with noise of %d requests', (noise) => {
  it.each([
    ['in the latest round', [...quiet(3), OUTAGE]],
    ['followed by a normal round', [...quiet(2), OUTAGE, 0]],
    ['across two rounds', [...quiet(2), OUTAGE / 2, OUTAGE / 2]],
  ])('keeps the best model after a 30-minute outage %s', (_when, outages) => {
    const choices = Array.from({ length: 20 }, (_, seed) => evaluate({ outages, noise, seed: seed + 1 }).best);
    expect(new Set(choices)).toEqual(new Set(['best']));
  });

  it('keeps the best model after an outage that fills three short rounds', () => {
    expect(evaluate({ outages: [...quiet(20), 1, 1, 1], intervalMinutes: 10, noise }).best).toBe('best');
  });

  it("ignores the outage's timeouts in the latency", () => {
    expect(evaluate({ outages: [...quiet(3), OUTAGE], noise }).estimate?.latency_s).toBeLessThan(10.5);
  });

  it('accepts a regression that lasts three rounds', () => {
    expect(evaluate({ outages: [...quiet(8), 0.1, 0.1, 0.1], noise }).best).toBe('rival');
  });

  it('counts the outages of a model that has one every day', () => {
    expect(evaluate({ outages: quiet(16).map((_, i) => (i % 4 === 1 ? 0.2 : 0)), noise }).best).toBe('rival');
  });

  it('counts the only round that it has', () => {
    expect(evaluate({ outages: [OUTAGE], noise }).best).toBe('rival');
  });

  it('ignores fewer than 1% of rounds without an outage', () => {
    const ignored = Array.from(
      { length: 100 },
      (_, seed) => evaluate({ outages: quiet(12), noise, seed: seed + 1 }).dips?.get('rival:code')?.size ?? 0,
    );
    expect(ignored.reduce((sum, count) => sum + count) / 1200).toBeLessThan(0.01);
  });
});
