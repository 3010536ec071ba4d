import { gaussianFrom, hashSeed, uniform } from '@secagg/test-support/random';
import { decodeSums } from './decode';
import { type DisplayedValue, readDisplayedValue } from './displayed-values';
import { accumulate } from './encode';
import { type RoundLayout } from './layout';
import { profileModels } from './model-profiles';
import { presentResult } from './present-result';
import { buildSignedFields, createSignedLayout } from './signed-layout';

const KEY = 'm:general';
const PAIRS = { models: ['m'], maxRequests: 2500 };
const LAYOUTS = {
  earlier: createSignedLayout({ pairs: PAIRS }),
  speed: createSignedLayout({ measures: ['success', 'latency', 'speed'], pairs: PAIRS }),
  minimum: createSignedLayout({ pairs: { ...PAIRS, minimum: { routers: 3, requests: 400 } } }),
};
const header = { aggregation_round: 1, cluster_hash: '', timestamp: '', participant_count: 6 };
const normal = gaussianFrom(uniform(hashSeed('limited mean')));

const drawLatencies = (median: number, spread: number, length = 15_000): number[] =>
  Array.from({ length }, () => median * Math.exp(spread * normal()));
const getMean = (values: readonly number[]): number => values.reduce((sum, value) => sum + value) / values.length;

function computeLimitedMean(latencies: readonly number[]): number {
  const median = Float64Array.from(latencies).sort()[Math.floor(latencies.length / 2)];
  return getMean(latencies.map((latency) => Math.min(latency, 8 * median)));
}

function encode(name: keyof typeof LAYOUTS, latencies: readonly (number | undefined)[], failures = 0) {
  const layout = { keys: [KEY], fields: buildSignedFields(LAYOUTS[name]), max_requests_per_router: 1e5 } as RoundLayout;
  const rows = latencies.map((latency_s) => ({ model: 'm', task: 'general', success: true, latency_s }));
  const failed = Array.from({ length: failures }, () => ({ ...rows[0], success: false }));
  return { layout, vector: accumulate(layout, [...rows, ...failed]).vector };
}

const present = (name: keyof typeof LAYOUTS, latencies: readonly number[]) => addNoise(encode(name, latencies));

function addNoise({ layout, vector }: ReturnType<typeof encode>) {
  const deviation = 30 * layout.fields[0].scale;
  const sums = vector.map((sum) => sum + Math.round(deviation * normal()));
  const source = { kind: 'sums', sums, noiseVariance: deviation ** 2 } as const;
  const stored = { ...decodeSums(layout, sums, { ...source, header }), privacy: { unit: 'request' } };
  const round = { round: 1, timeMs: 0, participants: 6, layout, source };
  const served = presentResult(stored, [round]);
  return { stored, round, served, shown: readDisplayedValue(served, KEY, 'avg_latency') as DisplayedValue };
}

describe('when one of six routers reports milliseconds', () => {
  const latencies = drawLatencies(2, 0.4).map((latency, i) => (i % 6 === 0 ? 1000 * latency : latency));
  const expected = computeLimitedMean(latencies);

  it.each(['earlier', 'speed', 'minimum'] as const)('caps and marks the mean of the layout "%s"', (name) => {
    const { stored, served, shown } = present(name, latencies);
    const signed = stored.signal.reward_signals[KEY].avg_latency;
    expect(signed).toBeGreaterThan(300);
    expect(served.signal.reward_signals[KEY].avg_latency).toBe(shown.value);
    expect(Math.abs(shown.value / expected - 1)).toBeLessThan(0.15);
    expect([shown.low < expected, expected < shown.high, shown.high < 1.4 * expected]).toEqual([true, true, true]);
    expect(shown.unlimited).toBe(signed);
    expect(served.details[KEY]).toMatchObject({
      clamped: expect.arrayContaining(['avg_latency']),
      latency_limit_s: expect.closeTo(19, -1),
    });
  });

  it("limits and marks a model's pooled mean", () => {
    const { round } = present('speed', latencies);
    const { value = NaN, unlimited } = profileModels([round, round], header)[0].estimates?.avg_latency ?? {};
    expect(Math.abs(value / expected - 1)).toBeLessThan(0.15);
    expect(unlimited).toBeGreaterThan(300);
  });
});

it.each([0.002, 2])('neither changes nor marks similar latencies around %d s', (median) => {
  const { stored, served, shown } = present('speed', drawLatencies(median, 0.3));
  expect(served.signal).toEqual(stored.signal);
  expect(shown.unlimited).toBeUndefined();
  expect(served.details[KEY].latency_limit_s).toBeGreaterThan(7 * median);
});

it('covers the limited mean of heavy tails', () => {
  const isCovered = Array.from({ length: 30 }, (_, i) => {
    const latencies = drawLatencies(2 ** (i / 10), 1 + (i % 3) / 2, 5000);
    const [{ low, high }, truth] = [present('speed', latencies).shown, computeLimitedMean(latencies)];
    return Number(low <= truth && truth <= high && high < Infinity);
  });
  expect(getMean(isCovered)).toBeGreaterThanOrEqual(0.9);
});

const mix = (length: number, slowShare: number): number[] =>
  Array.from({ length }, (_, i) => (i < length * slowShare ? 200 : 1));

describe.each([
  { name: 'speed', requests: 2000, slowShare: 0.01, failures: 0 },
  { name: 'speed', requests: 6000, slowShare: 0.01, failures: 0 },
  { name: 'speed', requests: 6000, slowShare: 0.01, failures: 3000 },
  { name: 'earlier', requests: 6000, slowShare: 0.01, failures: 3000 },
  { name: 'speed', requests: 3000, slowShare: 0.03, failures: 0 },
  { name: 'speed', requests: 15_000, slowShare: 0.004, failures: 0 },
] as const)('if the noise hides a tail (%j)', ({ name, requests, slowShare, failures }) => {
  const encoded = encode(name, mix(requests, slowShare), failures);
  // Without signed pairs for successes, the failures have the latency of the first request, which is slow.
  const timed = encoded.layout.fields.some((field) => field.successes_only) ? 0 : failures;
  const truth = 1 + (7 * (requests * slowShare + timed)) / (requests + timed);
  const runs = Array.from({ length: 300 }, () => addNoise(encoded));

  it('covers the capped mean in 93 of 100 rounds', () => {
    const isCovered = runs.map(({ shown: { low, high } }) => Number(low <= truth && truth <= high && high < Infinity));
    expect(getMean(isCovered)).toBeGreaterThanOrEqual(0.93);
  });

  it('is no wider than the noise requires', () =>
    expect(getMean(runs.map(({ shown }) => Math.min(shown.high, 3) - truth))).toBeLessThan(900 / requests));

  it('states a standard error that reaches both ends', () => {
    const { served, shown } = runs.find((run) => run.shown.high < Infinity)!;
    const margin = 2 * served.details[KEY].standard_errors.avg_latency;
    expect(margin).toBeCloseTo(Math.max(shown.high - shown.value, shown.value - shown.low), 9);
  });
});

it.each([
  ['a steady model with 1,200 requests', mix(1200, 0), 0.85, 1],
  ['a very fast model with 600 requests', drawLatencies(0.01, 0, 600), 0.9, 1],
  ['a steady model with 500 requests', mix(500, 0), 0, 0.02],
  ['a model whose hidden tail doubles its mean', [...mix(800, 0), ...drawLatencies(300, 2.5, 200)], 0, 0.1],
])('bounds the mean of %s in the expected share of rounds', (_, latencies, min, max) => {
  const encoded = encode('speed', latencies);
  const share = getMean(Array.from({ length: 300 }, () => Number(addNoise(encoded).shown?.high < Infinity)));
  expect(share).toBeGreaterThanOrEqual(min);
  expect(share).toBeLessThanOrEqual(max);
});

it('covers requests just below the cap, which are divided with a knot above it', () => {
  const latencies = [...drawLatencies(2.5, 0, 90_000), ...drawLatencies(19, 0, 10_000)];
  const { value, high } = present('speed', latencies).shown;
  expect([value < 0.97 * getMean(latencies), getMean(latencies) < high]).toEqual([true, true]);
});

describe('when some successes have no latency', () => {
  const latencies = drawLatencies(2, 0.4, 10_000);
  const addUntimed = (count: number) => encode('speed', [...latencies, ...new Array<undefined>(count).fill(undefined)]);

  it('counts them only as successes', () => {
    const [{ layout, vector }, timed] = [addUntimed(5000), addUntimed(0)];
    const changed = layout.fields.filter((_, f) => vector[f] !== timed.vector[f]);
    expect(changed.map(({ name }) => name)).toEqual(['samples', 'successes']);
  });

  it.each([300, 5000, 50_000])('bounds the mean of the others despite %i of them', (count) => {
    const { value, low, high } = addNoise(addUntimed(count)).shown;
    const expected = computeLimitedMean(latencies);
    expect(Math.abs(value / expected - 1)).toBeLessThan(0.1);
    expect([low < expected, expected < high, high < 1.5 * expected]).toEqual([true, true, true]);
  });
});
