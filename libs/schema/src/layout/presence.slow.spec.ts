/** Measures the effect of one request in layouts with a minimum per pair, by trying every case in a range. */
import { unsafeSeededRandom } from '@secagg/test-support/random';
import { type RewardObservation } from '../signal/observation';
import { sumRequestSignal } from '../signal/totals';
import { buildWatchKeys } from '../signal/watch-keys';
import { accumulate } from './encode';
import { requestNorm } from './request-norm';
import { encodeRequestTotals, findMaxRoundedEffect } from './encode-totals';
import { type RoundLayout, roundLayoutSchema } from './layout';
import { findPresence } from './presence';
import { getChangedRequestFactor } from './request-distance';
import { buildSignedFields, createSignedLayout, signedLayoutSchema } from './signed-layout';

const MEASURE_SETS = [0, 1, 2, 3, 4, 5, 6, 7].map((mask) => [
  'success',
  ...['latency', 'quality', 'cost'].filter((_, bit) => mask & (1 << bit)),
]);
const [WATCHED] = buildWatchKeys(['a', 'b']);

function buildLayout(input: 'requests' | 'signals', cap: number, measures?: string[], limit = 1000): RoundLayout {
  const minimum = { routers: 3, requests: cap };
  const signed = createSignedLayout({ input, measures, pairs: { models: ['a', 'b'], maxRequests: limit, minimum } });
  return roundLayoutSchema.parse({
    keys: [WATCHED, 'a:general', 'b:general'],
    fields: buildSignedFields(signed),
    input,
    version: signed.version,
    max_requests_per_router: 2 * limit + 200,
    max_requests_per_pair: limit,
    pair_minimum: minimum,
    max_participants: 1,
    word_bits: 48,
  });
}

const getDistance = (a: Float64Array, b: Float64Array): number => Math.hypot(...a.map((value, i) => value - b[i]));

function readPresence({ keys, fields }: RoundLayout, vector: Float64Array): number[] {
  const offset = findPresence(fields);
  return keys.map((_, k) => vector[k * fields.length + offset] / fields[offset].scale);
}

/** Every combination of the extreme values of a request. */
const EXTREMES: RewardObservation[] = ['a', 'b'].flatMap((model) =>
  [false, true].flatMap((success) =>
    [0, 4096].flatMap((latency_s) =>
      [undefined, 0, 1].flatMap((quality) =>
        [undefined, 0, 1].map((cost_usd) => ({
          model,
          task: 'general',
          success,
          latency_s,
          quality,
          cost_usd,
          tokens: 1,
        })),
      ),
    ),
  ),
);

describe('the presence of a router', () => {
  const layout = buildLayout('requests', 3);
  const failure = { model: 'a', task: 'general', success: false, latency_s: 1 };

  it.each([0, 1, 2, 3, 4, 50])('counts %i failed requests up to the cap', (count) => {
    const { vector } = accumulate(layout, new Array<RewardObservation>(count).fill(failure));
    expect(readPresence(layout, vector)).toEqual([0, Math.min(count, 3), 0]);
  });

  it('ignores comparisons', () => {
    const { vector } = accumulate(layout, [{ ...failure, model: '["a","b"]', task: 'secagg.watch', quality: 1 }]);
    expect(readPresence(layout, vector)).toEqual([0, 0, 0]);
  });

  it('equals the cap if a signal is scaled down', () => {
    const signals = buildLayout('signals', 400);
    const totals = { bounds: {}, pairs: { 'a:general': { samples: 7777, successes: 1 }, 'b:general': { samples: 9 } } };
    expect(readPresence(signals, encodeRequestTotals(signals, totals, unsafeSeededRandom('cap')))).toEqual([0, 400, 9]);
  });
});

describe.each(['requests', 'signals'] as const)('a layout for %s', (input) => {
  it.each(MEASURE_SETS.map((measures) => [measures]))('bounds an added request exactly with %j', (measures) => {
    const layout = buildLayout(input, 2, measures);
    const distances = [0, 1, 2, 3].flatMap((count) => {
      const others = new Array<RewardObservation>(count).fill(EXTREMES[0]);
      const before = accumulate(layout, others).vector;
      return EXTREMES.map((added) => getDistance(accumulate(layout, [...others, added]).vector, before));
    });
    expect(Math.ceil(Math.max(...distances))).toBe(requestNorm(layout));
  });

  it('bounds a changed request by the stated factor', () => {
    const layout = buildLayout(input, 2);
    const distances = [0, 2].flatMap((count) => {
      const others = new Array<RewardObservation>(count).fill(EXTREMES[0]);
      const vectors = EXTREMES.map((request) => accumulate(layout, [...others, request]).vector);
      return vectors.flatMap((a) => vectors.map((b) => getDistance(a, b)));
    });
    const measured = (Math.max(...distances) / requestNorm(layout)) ** 2;
    const stated = getChangedRequestFactor(layout.fields, 2);
    expect(measured).toBeLessThanOrEqual(stated);
    expect(measured).toBeCloseTo(stated, 3);
  });
});

describe('a rounded signal', () => {
  const MAX_REQUESTS = 120;

  /** Returns the largest effect of adding a request to any signal of up to `MAX_REQUESTS`, divided by the sensitivity. */
  function measureEffect(layout: RoundLayout, decimals: number, maxEffect: number): number {
    const random = unsafeSeededRandom('rounded');
    const encode = (requests: number, successes: number): Float64Array => {
      const entry = {
        total_samples: requests,
        success_rate: Number((successes / requests).toFixed(decimals)),
        avg_latency: 0,
      };
      const signal = { reward_signals: { ...(requests > 0 && { 'a:general': entry }) } };
      return encodeRequestTotals(layout, sumRequestSignal(signal, { decimals, maxEffect }), random);
    };
    let largest = 0;
    let previous = [encode(0, 0)];
    for (let requests = 1; requests <= MAX_REQUESTS; requests++) {
      const next = Array.from({ length: requests + 1 }, (_, successes) => encode(requests, successes));
      for (const [successes, before] of previous.entries())
        largest = Math.max(largest, getDistance(before, next[successes]), getDistance(before, next[successes + 1]));
      previous = next;
    }
    return largest / requestNorm(layout);
  }

  describe.each([[['success']], [MEASURE_SETS[7]]])('with the measures %j', (measures) => {
    it.each([
      [1, 5],
      [2, 400],
    ])('stays within the sensitivity with %i decimals and a cap of %i', (decimals, cap) => {
      const layout = buildLayout('signals', cap, measures);
      for (const maxEffect of [1.7, findMaxRoundedEffect(layout.fields)])
        expect(measureEffect(layout, decimals, maxEffect)).toBeLessThanOrEqual(1);
    });

    // The search above cannot reach the worst case of the analysis, in which all three sums move by their bounds.
    it('reserves a part of the sensitivity for presence', () => {
      const layout = buildLayout('signals', 400, measures);
      const totals = {
        bounds: { rounded: 1.7 },
        pairs: { 'a:general': { rounded_samples: 1, rounded_successes: 2.2 } },
      };
      const norm = Math.hypot(...encodeRequestTotals(layout, totals, unsafeSeededRandom('worst')));
      expect(norm).toBeLessThanOrEqual(requestNorm(layout));
      expect(norm).toBeGreaterThan(0.999 * requestNorm(layout));
    });
  });
});

describe('the signed terms', () => {
  const pairs = { models: ['a'], maxRequests: 400, minimum: { routers: 3, requests: 400 } };
  const signed = createSignedLayout({ pairs });

  it('have the same fields for every minimum', () => {
    const other = createSignedLayout({ pairs: { ...pairs, minimum: { routers: 4, requests: 7 } } });
    expect(buildSignedFields(other)).toEqual(buildSignedFields(signed));
  });

  it('allow version 2 without a minimum', () => {
    const layout = { ...signed, pairs: { ...signed.pairs, minimum: undefined } };
    expect(findPresence(buildSignedFields(signedLayoutSchema.parse(layout)))).toBe(-1);
  });

  it.each([
    ['requires version 2', { ...signed, version: undefined }],
    ['requires pairs', { ...signed, pairs: undefined }],
    ['requires proofs', { ...signed, pairs: { ...signed.pairs, proofs: false } }],
    ['must not exceed max_requests', { ...signed, pairs: { ...signed.pairs, max_requests: 399 } }],
  ])('are rejected with "%s"', (message, layout) => {
    expect(signedLayoutSchema.safeParse(layout).error?.issues[0].message).toContain(message);
  });
});
