/** Tests how evidence is pooled across rounds. The sums declare a noise variance but contain the exact true values. */
import * as fc from 'fast-check';
import { TOTALS } from '@secagg/schema/internal/messages/total';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { priorOf, priorOptionsSchema } from '.';
import { type CataloguedRound, publishedPriors } from './pack';

const NOW_MS = Date.UTC(2026, 0, 20);
const HOUR_MS = 3_600_000;
const fields = defaultFields();
const options = priorOptionsSchema.parse({});

interface RoundSpec {
  /** The request count of each pair, or a single count for all pairs. */
  readonly requests: number | readonly number[];
  readonly rate?: number;
  /** Standard deviation of the noise on a count. */
  readonly noise?: number;
  readonly hours?: number;
  readonly cluster?: string;
}

function round(
  { requests, rate = 0.9, noise = 29, hours = 0, cluster = 'ab' }: RoundSpec,
  keys = ['m:a'],
): CataloguedRound {
  const layout = { keys, fields };
  const sums = keys.flatMap((_, key) =>
    fields.map(({ name, scale, centre_units }) => {
      const count = typeof requests === 'number' ? requests : requests[key];
      const mean = { samples: 1, successes: rate, latency: 2 }[name as 'samples'];
      return count * (mean * scale - centre_units);
    }),
  );
  const source = {
    kind: 'sums' as const,
    layout,
    sums: Float64Array.from(sums),
    noiseVariance: (noise * fields[0].scale) ** 2,
  };
  return { cluster, round: 1, timeMs: NOW_MS - hours * HOUR_MS, participants: 40, layout, source };
}
const computePrior = (rounds: readonly CataloguedRound[]) =>
  priorOf('m:a', { rounds, nowMs: NOW_MS, isListed: true }, options);
const spread = ({ alpha, beta }: { alpha: number; beta: number }): number =>
  Math.sqrt((alpha * beta) / (alpha + beta) ** 2 / (alpha + beta + 1));

it.each([200, 1000])('preserves the mass of %d requests across idle rounds', (requests) => {
  const busy = round({ requests, hours: 48 });
  const idle = Array.from({ length: 47 }, (_, i) => round({ requests: 0, hours: 47 - i }));
  const [before, after] = [computePrior([busy]), computePrior([...idle, busy])];
  expect(after.state).toBe('usable');
  expect(Math.abs(after.mass / before.mass - 1)).toBeLessThan(0.05);
});

it("preserves a model's mass after traffic moves to another model", () => {
  const keys = ['m:a', 'n:a'];
  const before = round({ requests: [1000, 0], hours: 48 }, keys);
  const since = Array.from({ length: 47 }, (_, i) => round({ requests: [0, 1000], hours: 47 - i }, keys));
  expect(computePrior([...since, before]).mass).toBeGreaterThan(0.9 * computePrior([before]).mass);
});

it('ignores noisy totals from cohorts that do not use the model', () => {
  const own = [1, 2].map((hours) => round({ requests: 10_000, noise: 613, hours }));
  const totals = Array.from({ length: 24 }, (_, i) =>
    round({ requests: 0, noise: 8676, hours: i + 1, cluster: TOTALS }),
  );
  const ofNoKey = round({ requests: 0, cluster: TOTALS }, []);
  expect(computePrior([...own, ofNoKey, ...totals]).mass).toBeGreaterThan(0.95 * computePrior(own).mass);
});

it('limits the influence of a malicious router in another cohort', () => {
  const own = round({ requests: 2000, noise: 20 });
  const lie = round({ requests: 17_000, rate: 0.1, noise: 28, cluster: TOTALS });
  const { alpha, beta } = computePrior([own, lie]).success;
  expect(alpha / (alpha + beta)).toBeGreaterThan(0.85);
  // The capped weight is still enough to make a locally untested model usable.
  const { state, mass } = computePrior([round({ requests: 2000, noise: 28, cluster: TOTALS })]);
  expect(state).toBe('usable');
  expect(mass).toBeLessThan(25);
});

const KEYS = ['m', 'n'].flatMap((model) => ['a', 'b', 'c', 'd'].map((task) => `${model}:${task}`));
const anyRounds = fc.record({
  rate: fc.double({ min: 0.1, max: 0.9, noNaN: true }),
  noise: fc.constantFrom(1, 5, 15, 50),
  requests: fc.array(fc.constantFrom(0, 20, 100, 1000), { minLength: 2, maxLength: 7 }),
});

it('does not materially widen the posterior when consistent evidence is added', () =>
  fc.assert(
    fc.property(anyRounds, ({ rate, noise, requests }) => {
      const rounds = requests.map((requestCount) => round({ requests: requestCount, rate, noise }, KEYS));
      const [before, after] = [rounds.slice(1), rounds].map((all) => publishedPriors(all, NOW_MS, options)[0].success);
      expect(spread(after)).toBeLessThan(1.03 * spread(before));
    }),
    { numRuns: 15 },
  ));

it('gives the same result for any order of rounds', () =>
  fc.assert(
    fc.property(anyRounds, ({ rate, noise, requests }) => {
      const rounds = requests.map((requestCount, hours) => round({ requests: requestCount, rate, noise, hours }, KEYS));
      const [one, other] = [rounds, [...rounds].reverse()].map((all) => publishedPriors(all, NOW_MS, options)[0]);
      expect(other.success.alpha / one.success.alpha).toBeCloseTo(1, 9);
      expect(other.success.beta / one.success.beta).toBeCloseTo(1, 9);
    }),
    { numRuns: 5 },
  ));
