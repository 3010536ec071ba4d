/** Calibration at production success rates, with the catalogue that a node passes to `priorOf`. */
import { uniform } from '@secagg/test-support/random';
import {
  noOwnStatistics,
  type OwnBucket,
  type Prior,
  priorOf,
  priorOptionsSchema,
  type RoundEvidence,
  type SummedRound,
} from '../src';
import { catalogueOf } from '../src/catalogue';
import { betaCdf } from '../src/special';
import { layout, NOW_MS, SimulatedFleet } from './simulated-fleet';

const options = priorOptionsSchema.parse({});
const REPETITIONS = 100;
/** Six models at seven tasks. The first seven pairs belong to one model. */
const pairs = Array.from({ length: 42 }, (_, i) => `m${Math.floor(i / 7)}:t${i % 7}`);

const bucket = (count: number, successes: number): OwnBucket[] => [
  { timeMs: NOW_MS, statistics: { ...noOwnStatistics, count, successes } },
];

function computePriors(buckets: readonly OwnBucket[][], rounds: readonly RoundEvidence[] = []): Prior[] {
  const own = (pair: string) => buckets[pairs.indexOf(pair)] ?? [];
  const catalogue = catalogueOf(pairs, { rounds, own, nowMs: NOW_MS }, options);
  return pairs.map((pair) =>
    priorOf(pair, { rounds, own: own(pair), nowMs: NOW_MS, isListed: true, catalogue }, options),
  );
}

/** Simulates `count` requests per pair: the node's own if `noise` is 0, otherwise those of one noisy round. */
function simulate(world: SimulatedFleet, rates: readonly number[], count: number, noise: number): Prior[] {
  const outcomes = rates.map((success) => world.requests(count, { success, latency: 1, quality: 0.5, cost: 1e-5 }));
  if (noise === 0) return computePriors(outcomes.map(({ successes }) => bucket(count, successes)));
  const rounds = outcomes.map((outcome) => world.round(outcome, noise));
  const sources = rounds.map(({ source }) => source as SummedRound);
  const sums = Float64Array.from(sources.flatMap((source) => [...source.sums.subarray(0, layout.fields.length)]));
  return computePriors([], [{ ...rounds[0], source: { ...sources[0], layout: { ...layout, keys: pairs }, sums } }]);
}

describe.each([
  { name: 'all models succeed 97% to 99.9% of the time', unreliablePairs: 0 },
  { name: 'one model succeeds only 60% to 80% of the time', unreliablePairs: 7 },
])('when $name', ({ unreliablePairs }) => {
  it.each([
    { count: 10, noise: 0 },
    { count: 30, noise: 0 },
    { count: 100, noise: 0 },
    { count: 300, noise: 0 },
    { count: 1000, noise: 0 },
    { count: 300, noise: 15 },
    { count: 1000, noise: 15 },
  ])('calibrates the 90% interval with $count requests and noise $noise', ({ count, noise }) => {
    const world = new SimulatedFleet(uniform(count + noise));
    let covered = 0;
    for (let repetition = 0; repetition < REPETITIONS; repetition++) {
      const rates = pairs.map((_, i) =>
        i < unreliablePairs ? 0.6 + 0.2 * world.random() : 0.97 + 0.029 * world.random(),
      );
      simulate(world, rates, count, noise).forEach(({ success: { alpha, beta } }, i) => {
        covered += Number(Math.abs(betaCdf(rates[i], alpha, beta) - 0.5) <= 0.45);
      });
    }
    const coverage = covered / (REPETITIONS * pairs.length);
    expect(coverage).toBeGreaterThanOrEqual(0.85);
    expect(coverage).toBeLessThanOrEqual(0.95);
  });
});

describe('when every other pair succeeds 99% of the time', () => {
  const priorAfter = (count: number, successes: number): Prior =>
    computePriors(pairs.map((_, i) => (i === 0 ? bucket(count, successes) : bucket(300, 297))))[0];

  it('lowers the estimate for a pair that keeps failing', () => {
    const { alpha, beta } = priorAfter(5, 0).success;
    expect(alpha / (alpha + beta)).toBeLessThan(0.7);
  });

  it('does not mark a pair usable after one request', () => {
    expect(priorAfter(1, 1).state).toBe('uncertain');
  });
});
