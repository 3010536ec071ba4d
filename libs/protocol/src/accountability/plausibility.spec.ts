import { type ClusterHash, type RewardObservation, type RoundConfig } from '@secagg/schema';
import { accumulate, encodeSignal } from '@secagg/schema/internal/layout/encode';
import { requiredWordBits } from '@secagg/schema/internal/layout/layout';
import { requestNorm } from '@secagg/schema/internal/layout/request-norm';
import { defaultFields } from '@secagg/schema/internal/stored-rounds/unsigned-fields';
import { clipToL2Ball } from '@secagg/dp-noise';
import { gaussianFrom, uniform } from '@secagg/test-support/random';
import * as fc from 'fast-check';
import { type GroupSums, implausibility } from './plausibility';

const fields = defaultFields({ quality: true, cost: true });
const shape = { keys: ['m:a', 'm:b', 'm:c'], fields, max_requests_per_router: 20, max_participants: 100 };
const width = fields.length;
const at = (name: string): number => fields.findIndex((field) => field.name === name);

function makeConfig(noise: number, unit: 'request' | 'router' = 'request', clip = requestNorm(shape)): RoundConfig {
  const digest = new Uint8Array(32);
  return {
    v: 1,
    fleet: 'f',
    cluster: 'ab'.repeat(8) as ClusterHash,
    round: 1 as RoundConfig['round'],
    round_time_ms: 0,
    send_from_ms: 0,
    deadline_ms: 1,
    coordinator: 'c' as RoundConfig['coordinator'],
    epoch: 1 as RoundConfig['epoch'],
    epoch_hash: digest,
    policy_version: 1,
    roster_version: 1,
    suite: 'pad',
    layout: { ...shape, word_bits: requiredWordBits({ ...shape, noiseStdDevUnits: Math.ceil(10 * noise) }) },
    privacy: {
      unit,
      clip_norm: clip,
      noise_variance_numerator: noise ** 2,
      noise_variance_denominator: 1,
      assumed_colluders: 0,
      delta_inverse: 1000,
    },
    groups: 3,
    combination: 'median',
    min_participants_per_group: 1,
    max_participants: 100,
  };
}

const observation: fc.Arbitrary<RewardObservation> = fc.record(
  {
    model: fc.constant('m'),
    task: fc.constantFrom('a', 'b', 'c'),
    success: fc.boolean(),
    latency_s: fc.double({ min: 0, max: 1000, noNaN: true }),
    quality: fc.double({ min: 0, max: 1, noNaN: true }),
    cost_usd: fc.double({ min: 0, max: 5, noNaN: true }),
    tokens: fc.integer({ min: 1, max: 1000 }),
  },
  { requiredKeys: ['model', 'task', 'success', 'latency_s'] },
);
const honestGroup = fc.array(fc.array(observation, { maxLength: 20 }), { minLength: 1, maxLength: 6 });

const sumVectors = (vectors: readonly Float64Array[]): GroupSums => {
  const values = new Float64Array(shape.keys.length * width);
  for (const vector of vectors)
    vector.forEach((value, i) => {
      values[i] += value;
    });
  return { group: 0, size: vectors.length, values };
};

/** Builds a plausible group of two routers whose requests all have mid-range values. */
const example = (): GroupSums => {
  const vector = encodeSignal(makeConfig(0).layout, {
    reward_signals: Object.fromEntries(
      shape.keys.map((key) => [
        key,
        { success_rate: 0.5, avg_latency: 30, total_samples: 3, quality_score: 0.5, cost_efficiency: 5e-5 },
      ]),
    ),
  }).vector;
  return sumVectors([vector, vector]);
};
const withValue = (sums: GroupSums, index: number, change: (value: number) => number): GroupSums => ({
  ...sums,
  values: sums.values.map((value, i) => (i === index ? change(value) : value)),
});

describe('implausibility', () => {
  it('accepts any honest requests', async () => {
    await fc.assert(
      fc.property(honestGroup, (routers) => {
        const config = makeConfig(0);
        expect(
          implausibility(config, sumVectors(routers.map((rows) => accumulate(config.layout, rows).vector))),
        ).toBeUndefined();
      }),
    );
  });

  it('accepts signals that are scaled and clipped as a whole', async () => {
    const entry = fc.record({
      success_rate: fc.double({ min: 0, max: 1, noNaN: true }),
      avg_latency: fc.double({ min: 0, max: 200, noNaN: true }),
      total_samples: fc.integer({ min: 1, max: 100 }),
      quality_score: fc.double({ min: 0, max: 1, noNaN: true }),
      cost_efficiency: fc.double({ min: 0, max: 1e-3, noNaN: true }),
    });
    const signal = fc.dictionary(fc.constantFrom(...shape.keys), entry);
    await fc.assert(
      fc.property(
        fc.array(signal, { minLength: 1, maxLength: 5 }),
        fc.integer({ min: 100, max: 10_000_000 }),
        (signals, clip) => {
          const config = makeConfig(0, 'router', clip);
          const vectors = signals.map((reward_signals) => {
            const { vector } = encodeSignal(config.layout, { reward_signals });
            clipToL2Ball(vector, clip);
            return vector;
          });
          expect(implausibility(config, sumVectors(vectors))).toBeUndefined();
        },
      ),
    );
  });

  it('accepts honest sums with noise', () => {
    const gaussian = gaussianFrom(uniform(2));
    const config = makeConfig(1e6);
    for (let i = 0; i < 300; i++) {
      const sums = example();
      expect(
        implausibility(config, {
          ...sums,
          values: sums.values.map((value) => Math.round(value + 1e6 * Math.SQRT2 * gaussian())),
        }),
      ).toBeUndefined();
    }
  });

  it.each([
    [
      'more requests than two routers may send',
      at('samples'),
      () => 41 * 65536,
      { reason: 'out_of_range', key: 'm:a', field: 'samples' },
    ],
    [
      'a negative count',
      width + at('quality_samples'),
      () => -1,
      { reason: 'out_of_range', key: 'm:b', field: 'quality_samples' },
    ],
    [
      'a latency sum above the upper bound',
      at('latency'),
      () => 40 * 2 ** 16 * 60,
      { reason: 'out_of_range', key: 'm:a', field: 'latency' },
    ],
    [
      'more successes than requests',
      at('successes'),
      () => 7 * 65536,
      { reason: 'inconsistent', key: 'm:a', field: 'successes' },
    ],
    [
      'a negative number of successes',
      2 * width + at('successes'),
      () => -7 * 65536,
      { reason: 'inconsistent', key: 'm:c', field: 'successes' },
    ],
    [
      'more cost samples than requests',
      at('cost_samples'),
      () => 7 * 65536,
      { reason: 'inconsistent', key: 'm:a', field: 'cost_samples' },
    ],
  ])('detects %s', (_what, index, change, expected) => {
    expect(implausibility(makeConfig(0), example())).toBeUndefined();
    expect(implausibility(makeConfig(0), withValue(example(), index, change))).toEqual(expected);
  });

  it('detects too many requests in total when each key is in range', () => {
    let sums = example();
    for (let k = 0; k < 3; k++) sums = withValue(sums, k * width + at('samples'), () => 15 * 65536);
    expect(implausibility(makeConfig(0), sums)).toEqual({ reason: 'too_many_requests' });
  });

  it('tolerates exactly 12 standard deviations of noise', () => {
    const noise = 1000;
    const margin = 12 * noise * Math.SQRT2;
    const highest = 40 * 65536;
    const sums = (excess: number) => withValue(example(), at('samples'), () => highest + Math.round(excess));
    expect(implausibility(makeConfig(noise), sums(0.99 * margin))?.reason).not.toBe('out_of_range');
    expect(implausibility(makeConfig(noise), sums(1.01 * margin))).toEqual({
      reason: 'out_of_range',
      key: 'm:a',
      field: 'samples',
    });
  });

  it('bounds coordinates by the clip norm for privacy unit `router`', () => {
    const clip = 65536;
    expect(
      implausibility(
        makeConfig(0, 'router', clip),
        withValue(example(), at('samples'), () => 3 * clip),
      ),
    ).toEqual({ reason: 'out_of_range', key: 'm:a', field: 'samples' });
  });
});
