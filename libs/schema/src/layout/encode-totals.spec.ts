import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { SignalAccumulator } from '../signal/accumulator';
import { type RewardObservation } from '../signal/observation';
import { checkEntries, checkPeriod } from '../signal/declarations';
import { type RequestSignal } from '../signal/request-signal';
import { addTotals, type SignalTotals, sumRequestSignal } from '../signal/totals';
import { defaultFields, type FieldOptions, QUALITY_FIELD_OPTIONS } from '../stored-rounds/unsigned-fields';
import { accumulate } from './encode';
import { requestNorm } from './request-norm';
import { findMaxRoundedEffect } from './encode-totals';
import { type RoundLayout } from './layout';
import { encodeAndReport, reportTotals } from './signal-report';

const createLayout = (options: FieldOptions, maxRequests = 1_000_000): RoundLayout => ({
  keys: ['a:x', 'b:x'],
  fields: defaultFields({ quality: true, cost: true, ...options }),
  max_requests_per_router: maxRequests,
  max_participants: 3,
  word_bits: 48,
});

function summarise(requests: readonly RewardObservation[], clock = () => 0): RequestSignal {
  const accumulator = new SignalAccumulator({ clock });
  for (const request of requests) accumulator.add(request);
  return { ...accumulator.take(), cluster_hash: 'ab'.repeat(16) };
}

const between = (max: number) =>
  fc.oneof(
    fc.constantFrom(0, max),
    fc.integer({ min: 0, max: 1e6 }).map((n) => (n * max) / 1e6),
  );
const request = fc.record(
  {
    model: fc.constantFrom('a', 'b', 'unlisted'),
    task: fc.constant('x'),
    success: fc.boolean(),
    latency_s: fc.oneof(between(60), between(1e6)),
    quality: between(1),
    cost_usd: fc.oneof(between(1e-4), between(1000)),
    tokens: fc.constant(1),
  },
  { requiredKeys: ['model', 'task', 'success', 'latency_s'] },
);
const requests = fc.array(request, { maxLength: 60 });
const fieldOptions = fc.constantFrom<FieldOptions>(
  {},
  { latencySamples: true },
  { unitsPerRequest: 17 },
  { ...QUALITY_FIELD_OPTIONS, unitsPerRequest: 256 },
  { latencyBoundSeconds: 5, costBoundUsdPerToken: 1e-6 },
);
const distance = (a: Float64Array, b: Float64Array) => Math.hypot(...a.map((value, i) => value - b[i]));

const createRandom = () => {
  let calls = 0;
  return (outputLength: number) => createHash('shake256', { outputLength }).update(`${calls++}`).digest();
};

const privacy = { unit: 'request', clip_norm: Infinity, noise_variance_numerator: 1 };
const encode = (layout: RoundLayout, totals: SignalTotals) =>
  encodeAndReport({ layout, privacy }, totals, createRandom()).vector;

const omit = (signal: RequestSignal, field: string): RequestSignal =>
  JSON.parse(JSON.stringify(signal, (name, value) => (name === field ? undefined : value)));
const omitted = fc.constantFrom('nothing', 'request_bounds', 'quality_samples', 'cost_samples');

describe('when one request is added to a signal', () => {
  const measureEffect = (layout: RoundLayout, others: RewardObservation[], added: RewardObservation, field: string) => {
    const [before, after] = [others, [...others, added]].map((all) => omit(summarise(all), field));
    checkEntries(after, {});
    // Both signals are encoded with the same random numbers.
    const [first, second] = [before, after].map((signal) => encode(layout, sumRequestSignal(signal)));
    return distance(first, second);
  };

  it('moves the vector by at most the sensitivity', async () => {
    const property = fc.property(fieldOptions, requests, request, omitted, (options, others, added, field) => {
      const layout = createLayout(options);
      expect(measureEffect(layout, others, added, field)).toBeLessThanOrEqual(requestNorm(layout));
    });
    await fc.assert(property, { numRuns: 600 });
  });

  it('moves a vector that is scaled down by at most twice that', async () => {
    const property = fc.property(fieldOptions, requests, request, omitted, (options, others, added, field) => {
      const layout = createLayout(options, 10);
      expect(measureEffect(layout, others, added, field)).toBeLessThanOrEqual(2 * requestNorm(layout));
    });
    await fc.assert(property, { numRuns: 300 });
  });

  it('does not change the rounding of every key in a coarse layout', () => {
    const models = Array.from({ length: 1000 }, (_, i) => `model-${1000 + i}`);
    const others = models.map((model) => ({ model, task: 'x', success: true, latency_s: 0 }));
    const names = ['samples', 'successes', 'latency'] as const;
    const layout = {
      ...createLayout({}, models.length / 2),
      keys: models.map((model) => `${model}:x`),
      fields: names.map((name) => ({ name, scale: 1, bound_units: 1, centre_units: 0 })),
    };
    expect(measureEffect(layout, others, others[0], 'nothing')).toBeLessThanOrEqual(2 * requestNorm(layout));
  });
});

describe('when a router rounds its rates', () => {
  const fleet = createLayout({ ...QUALITY_FIELD_OPTIONS, cost: false, latencySamples: true });
  const uncentred = { ...fleet, fields: fleet.fields.slice(0, 3).map((field) => ({ ...field, centre_units: 0 })) };

  /** Tries every number of successes and both outcomes, and returns the largest effect relative to the sensitivity. */
  function findLargestEffect(layout: RoundLayout, decimals: number, maxEffect: number): number {
    let largest = 0;
    for (const round of [Math.round, Math.floor])
      for (const requests of [0, 1, 2, 7, 19, 70, 71, 150, 999]) {
        const encodeCounts = (successes: number, total_samples: number) => {
          const success_rate = round((successes / total_samples) * 10 ** decimals) / 10 ** decimals;
          const entries = total_samples > 0 ? [['a:x', { success_rate, total_samples, avg_latency: successes }]] : [];
          return encode(
            layout,
            sumRequestSignal({ reward_signals: Object.fromEntries(entries) }, { decimals, maxEffect }),
          );
        };
        const after = Array.from({ length: requests + 2 }, (_, successes) => encodeCounts(successes, requests + 1));
        for (let successes = 0; successes <= requests; successes++) {
          const before = encodeCounts(successes, requests);
          largest = Math.max(largest, distance(before, after[successes]), distance(before, after[successes + 1]));
        }
      }
    return largest / requestNorm(layout);
  }

  it.each([
    ['the default fields', fleet, 2, 1.7],
    ['the default fields', fleet, 1, 1.7],
    ['fields without centres', uncentred, 1, 1.7],
    ['few fields', createLayout({ quality: false, cost: false }), 1, 1.7],
    ['all fields', createLayout({}), 2, findMaxRoundedEffect(createLayout({}).fields)],
  ])('uses most of the sensitivity of %s, but never more', (_, layout, decimals, maxEffect) => {
    const effect = findLargestEffect(layout, decimals, maxEffect);
    expect(effect).toBeLessThanOrEqual(1);
    expect(effect).toBeGreaterThan(0.7);
  });
});

it('encodes the same sums as the individual requests', async () => {
  const layout = createLayout({ latencySamples: true });
  const property = fc.property(requests, requests, (first, second) => {
    const merged = addTotals([first, second].map((part) => sumRequestSignal(summarise(part))));
    const expected = accumulate(layout, [...first, ...second]).vector;
    // Each request is rounded by up to half a unit, and the signal's sums are shrunk by up to a quarter.
    const tolerance = 0.75 * (first.length + second.length) + 0.5;
    encode(layout, merged).forEach((value, i) => {
      expect(Math.abs(value - expected[i])).toBeLessThanOrEqual(tolerance);
    });
  });
  await fc.assert(property, { numRuns: 100 });
});

describe('with a signal that has every field', () => {
  const row = { model: 'a', task: 'x', success: true, latency_s: 2, quality: 1, cost_usd: 1e-5, tokens: 1 };
  const signal = summarise([row, { ...row, success: false }, row]);
  const entry = signal.reward_signals['a:x'];

  it.each([
    ['nothing', {}, []],
    ['request_bounds', {}, ['avg_latency', 'cost_efficiency']],
    ['quality_samples', {}, ['quality_score']],
    ['cost_samples', {}, ['cost_efficiency']],
    ['nothing', { latencyBoundSeconds: 30 }, ['avg_latency']],
  ])('lists what is withheld without %s and with the fields %j', (field, options, expected) => {
    const { withheld } = reportTotals(createLayout(options), sumRequestSignal(omit(signal, field)));
    expect(withheld.map(({ field }) => field)).toEqual(expected);
  });

  it.each([{ success_rate: 0.7 }, { quality_samples: 4 }, { avg_latency: 61 }, { cost_efficiency: 1 }])(
    'rejects an entry with %j',
    (change) => {
      const changed = { ...signal, reward_signals: { 'a:x': { ...entry, ...change } } };
      expect(() => checkEntries(changed, {})).toThrow(Object.keys(change)[0]);
    },
  );

  it('rejects a timestamp in the future', () => {
    expect(() => checkPeriod(signal, {}, undefined, -3_600_000)).toThrow('is in the future');
  });
});
