import { type RewardObservation } from '../signal/observation';
import { decodeSums } from './decode';
import { readDisplayedValue } from './displayed-values';
import { accumulate } from './encode';
import { requestNorm } from './request-norm';
import { omitsFailedLatencies } from './fields';
import { findHistogram, type Histogram, KNOTS, readKnotCounts } from './histogram';
import { type RoundLayout, roundLayoutSchema } from './layout';
import { presentResult } from './present-result';
import { getChangedRequestFactor } from './request-distance';
import { buildSignedFields, createSignedLayout, signedLayoutSchema } from './signed-layout';

const ALL = ['success', 'latency', 'quality', 'cost', 'speed'];
const PAIRS = { models: ['a', 'b'], maxRequests: 10_000 };
const REQUEST = { model: 'a', task: 'general', success: true, latency_s: 4, output_tokens: 200 };

function buildLayout(measures = ALL, routers?: number): RoundLayout {
  const minimum = routers ? { routers, requests: 2 } : undefined;
  const signed = createSignedLayout({ measures, pairs: { ...PAIRS, minimum } });
  return roundLayoutSchema.parse({
    keys: ['a:general', 'b:general'],
    fields: buildSignedFields(signed),
    input: 'requests',
    version: signed.version,
    max_requests_per_router: 20_000,
    max_requests_per_pair: 10_000,
    pair_minimum: minimum,
    max_participants: 1,
    word_bits: 48,
  });
}

it.each<[string, Partial<RewardObservation>, number | undefined]>([
  ['divides the output by the latency', {}, 50],
  ['does not count reasoning twice', { reasoning_tokens: 150 }, 50],
  ['adds reasoning that the output cannot contain', { output_tokens: 40, reasoning_tokens: 360 }, 100],
  ['accepts 100 tokens', { output_tokens: 100 }, 25],
  ['counts as at most the last knot', { latency_s: 1e-9 }, 4096],
  ['omits a shorter answer', { output_tokens: 99 }, undefined],
  ['omits an answer of unknown length', { output_tokens: undefined, tokens: 900 }, undefined],
  ['omits a failure', { success: false }, undefined],
  ['omits a call that was not timed', { latency_s: 0 }, undefined],
])('%s', (_, changes, expected) => {
  const layout = buildLayout();
  const { vector } = accumulate(layout, [{ ...REQUEST, ...changes }]);
  const counts = readKnotCounts(findHistogram(layout.fields, 'speed') as Histogram, vector, 0);
  const knots = [0, 1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096];
  expect(counts.reduce((sum, count) => sum + count)).toBeCloseTo(expected === undefined ? 0 : 1, 9);
  expect(counts.reduce((sum, count, i) => sum + count * knots[i], 0)).toBeCloseTo(expected ?? 0, 2);
});

describe.each([undefined, 3])('the sensitivity with a minimum of %s', (routers) => {
  const combine = (latencies: number[], lengths: (number | undefined)[]): RewardObservation[] =>
    latencies.flatMap((latency_s) =>
      lengths.flatMap((output_tokens) =>
        [false, true].flatMap((success) =>
          [undefined, 0, 1].flatMap((quality) =>
            [undefined, 0, 1].map((cost_usd) => ({
              ...REQUEST,
              success,
              latency_s,
              output_tokens,
              quality,
              cost_usd,
              tokens: 1,
            })),
          ),
        ),
      ),
    );

  it.each([0, 1, 2, 3, 4, 5, 6, 7])('equals the norm of the longest request for subset %i', (mask) => {
    const layout = buildLayout(
      ALL.filter((_, i) => i === 0 || i === 4 || mask & (1 << (i - 1))),
      routers,
    );
    // With a latency of 128 s, these lengths are at, around and between the knots.
    const lengths = KNOTS.speed.flatMap((knot) => [128 * knot - 1, 128 * knot, 128 * knot + 1, 192 * knot]);
    const norms = combine([128], lengths).map((row) => Math.hypot(...accumulate(layout, [row]).vector));
    expect(Math.ceil(Math.max(...norms))).toBe(requestNorm(layout));
  });

  it('bounds a changed request by the stated factor', () => {
    const layout = buildLayout(ALL, routers);
    const rows = combine([0, 128, 4096], [undefined, 4096, 1e9]).flatMap((row) => [row, { ...row, model: 'b' }]);
    const vectors = rows.map((row) => accumulate(layout, [row]).vector);
    let largest = 0;
    for (const a of vectors)
      for (const b of vectors)
        largest = Math.max(
          largest,
          a.reduce((sum, value, i) => sum + (value - b[i]) ** 2, 0),
        );
    expect(largest / requestNorm(layout) ** 2).toBeLessThanOrEqual(getChangedRequestFactor(layout.fields, 2));
    expect(largest / requestNorm(layout) ** 2).toBeCloseTo(2, 3);
  });
});

it('raises the other noise by 4.3%', () => {
  expect(requestNorm(buildLayout()) / requestNorm(buildLayout(ALL.slice(0, 4)))).toBeCloseTo(1.043, 3);
});

describe('the result', () => {
  function present(requests: number) {
    const layout = buildLayout();
    const rows = Array.from({ length: requests }, (_, i) => ({ ...REQUEST, output_tokens: 160 + (i % 81) }));
    const short = Array.from({ length: 3000 }, () => ({ ...REQUEST, output_tokens: 4 }));
    const noiseVariance = (30 * layout.fields[0].scale) ** 2;
    const source = { kind: 'sums', sums: accumulate(layout, [...rows, ...short]).vector, noiseVariance } as const;
    const header = { aggregation_round: 1, cluster_hash: '', timestamp: '', participant_count: 6 };
    const stored = { ...decodeSums(layout, source.sums, { noiseVariance, header }), privacy: { unit: 'request' } };
    return presentResult(stored, [{ round: 1, timeMs: 0, participants: 6, layout, source }]);
  }

  it('has the median and its interval, but no new field in the signal', () => {
    const result = present(5000);
    const { value = NaN, low, high } = readDisplayedValue(result, 'a:general', 'speed_p50') ?? {};
    expect(Math.abs(value / 50 - 1)).toBeLessThan(0.03);
    expect([low, high]).toEqual([expect.closeTo(44, -0.8), expect.closeTo(56, -0.8)]);
    expect(Object.keys(result.signal.reward_signals['a:general'])).toEqual([
      'success_rate',
      'avg_latency',
      'total_samples',
    ]);
  });

  it('has no speed if the noise hides it', () => {
    expect(readDisplayedValue(present(100), 'a:general', 'speed_p50')).toBeUndefined();
  });
});

describe('the signed terms', () => {
  const signed = createSignedLayout({ measures: ['success', 'speed'], pairs: PAIRS });

  it('have version 2 without a minimum', () => expect(signedLayoutSchema.parse(signed).version).toBe(2));

  it('define no latency without that measure', () =>
    expect(omitsFailedLatencies(buildSignedFields(signed))).toBe(false));

  it.each([{ version: undefined }, { input: 'signals' }])('are rejected with %j', (changes) => {
    expect(signedLayoutSchema.safeParse({ ...signed, ...changes }).error?.message).toContain('speed requires');
  });

  it('are required in an announcement', () => {
    expect(roundLayoutSchema.safeParse({ ...buildLayout(), version: undefined }).error?.message).toContain(
      'speed requires',
    );
  });

  it('cannot be created without pairs', () =>
    expect(() => createSignedLayout({ measures: ALL })).toThrow('speed requires'));
});
