/** `libs/schema/test/neighbours` searches for neighbours that these fields do not cover. */
import { addTotals, sumRequestSignal } from '../signal/totals';
import { decodeSums } from './decode';
import { defaultFields } from '../stored-rounds/unsigned-fields';
import { accumulate } from './encode';
import { requestNorm } from './request-norm';
import { coversExchange } from './exchange';
import { fieldMagnitude, type FieldSpec, fieldSpecSchema, listRowKinds } from './fields';
import { type RoundLayout } from './layout';
import { encodeAndReport } from './signal-report';
import { buildSignedFields, createSignedLayout } from './signed-layout';

type Options = NonNullable<Parameters<typeof createSignedLayout>[0]> & { readonly hasMinimum?: boolean };

const KEY = 'a:general';
const MINIMUM = { routers: 3, requests: 400 };
const HEADER = { aggregation_round: 1, cluster_hash: '0'.repeat(64), timestamp: '', participant_count: 1 };

function createLayout({ hasMinimum, ...options }: Options, quotas: boolean, maxScores?: number): RoundLayout {
  const minimum = hasMinimum ? MINIMUM : undefined;
  const signed = createSignedLayout({
    ...options,
    pairs: { models: ['a'], maxRequests: 2500, minimum, quotas, maxScores },
  });
  const limits = { max_requests_per_router: 2500, max_requests_per_pair: 2500, max_participants: 1, word_bits: 48 };
  return { keys: [KEY], fields: buildSignedFields(signed), input: signed.input, pair_minimum: minimum, ...limits };
}

const ALL_OPTIONS = ['latency', 'quality', 'cost', 'speed']
  .reduce((sets, measure) => sets.flatMap((set) => [set, [...set, measure]]), [['success']])
  .flatMap((measures): Options[] => [
    { measures },
    ...(measures.includes('speed') ? [] : [{ measures, input: 'signals' } as const]),
  ])
  .flatMap((options) => [options, { ...options, suites: ['rlwe-2048'] }])
  .flatMap((options) => [options, { ...options, hasMinimum: true }]);

const isCount = ({ name }: FieldSpec): boolean => name === 'presence' || name.endsWith('samples');

describe('for every set of measures', () => {
  it('recognises exactly the fields of a quota', () => {
    for (const options of ALL_OPTIONS)
      expect([true, false].map((quotas) => coversExchange(createLayout(options, quotas).fields))).toEqual([
        true,
        false,
      ]);
  });

  it('raises every count, and changes no other field', () => {
    for (const options of ALL_OPTIONS) {
      const [raised, plain] = [true, false].map((quotas) => createLayout(options, quotas).fields);
      expect(raised.map(({ scale }, f) => Math.sign(scale - plain[f].scale))).toEqual(plain.map(isCount).map(Number));
    }
  });

  it('has valid fields, to which a request adds at most 2^15', () => {
    for (const options of ALL_OPTIONS)
      for (const field of listRowKinds(createLayout(options, true).fields).request) {
        expect(fieldSpecSchema.safeParse(field).success).toBe(true);
        expect(fieldMagnitude(field)).toBeLessThanOrEqual(2 ** 15);
      }
  });

  it('gives presence the scale of samples', () => {
    for (const options of ALL_OPTIONS.filter(({ hasMinimum }) => hasMinimum)) {
      const { fields } = createLayout(options, true);
      expect(fields.find(({ name }) => name === 'presence')?.scale).toBe(fields[0].scale);
    }
  });

  it('keeps a comparison within the norm of a request', () => {
    for (const options of ALL_OPTIONS) {
      const { fields } = createLayout(options, true);
      const withoutComparisons = fields.map((field) => ({ ...field, comparison_scale: undefined }));
      expect(requestNorm({ fields })).toBe(requestNorm({ fields: withoutComparisons }));
    }
  });
});

describe('with a limit on scores', () => {
  const SCORED = ALL_OPTIONS.filter(({ input, measures }) => !input && measures?.includes('quality'));
  const square = (units: number): number => units * units;

  it('has a norm that covers an added row with an exchanged score', () => {
    for (const options of SCORED) {
      const { fields } = createLayout(options, true, 250);
      const { request } = listRowKinds(fields);
      const getDistance = (field: FieldSpec): number =>
        ({ quality: field.bound_units, quality_samples: 0 })[field.name as string] ?? fieldMagnitude(field);
      const distance = request.reduce((sum, field) => sum + square(getDistance(field)), 0);
      expect(square(requestNorm({ fields }))).toBeGreaterThanOrEqual(distance);
      expect(coversExchange(fields)).toBe(true);
    }
  });

  it('raises no noise by more than 7% with the default measures', () => {
    const options = { measures: ['success', 'latency', 'quality', 'cost', 'speed'], hasMinimum: true };
    const [limited, plain] = [250, undefined].map((maxScores) => createLayout(options, true, maxScores));
    const getNoise = (layout: RoundLayout, f: number): number => requestNorm(layout) / layout.fields[f].scale;
    const factors = plain.fields.map((_, f) => getNoise(limited, f) / getNoise(plain, f));
    expect(Math.max(...factors)).toBeCloseTo(1.063, 3);
  });

  it.each<[string, Options, boolean, number]>([
    ['no quotas', {}, false, 250],
    ['signals', { input: 'signals' }, true, 250],
    ['no quality', { measures: ['success'] }, true, 250],
    ['as many scores as requests', {}, true, 2500],
  ])('omits the limit with %s', (_, options, quotas, maxScores) => {
    expect(createLayout(options, quotas, maxScores)).toEqual(createLayout(options, quotas));
  });

  it('rejects a sum with too many scores', () => {
    const rows = new Array(251).fill({ model: 'a', task: 'general', success: true, latency_s: 1, quality: 1 });
    const layout = createLayout({}, true, 250);
    expect(accumulate(layout, rows.slice(1)).taken).toBe(250);
    expect(() => accumulate(layout, rows)).toThrow('too many scores of a:general for one round (limit: 250)');
  });
});

it('does not mistake an unsigned layout with a heavy count for a quota', () => {
  expect(coversExchange(defaultFields({ weights: { samples: 8 } }))).toBe(false);
});

it('decodes the same values with and without quotas', () => {
  const rows = Array.from({ length: 1000 }, (_, i) => ({
    model: 'a',
    task: 'general',
    success: i % 10 > 0,
    latency_s: i % 7,
    ...(i % 4 === 0 && { quality: (i % 3) / 2, cost_usd: 0.01, tokens: 1000 }),
  }));
  for (const input of ['requests', 'signals'] as const) {
    const [raised, plain] = [true, false].map((quotas) => {
      const layout = createLayout({ input, hasMinimum: true }, quotas);
      return decodeSums(layout, accumulate(layout, rows).vector, { noiseVariance: 0, header: HEADER }).signal;
    });
    expect(raised).toEqual(plain);
    expect(raised.reward_signals[KEY]).toMatchObject({ total_samples: 1000, success_rate: 0.9 });
  }
});

describe('when exact and rounded signals meet', () => {
  const entry = { total_samples: 10, success_rate: 0.8, avg_latency: 3, quality_score: 1, quality_samples: 10 };
  const signal = { reward_signals: { [KEY]: entry }, request_bounds: { latency_s: 60 } };
  const totals = addTotals([sumRequestSignal(signal), sumRequestSignal(signal, { decimals: 2, maxEffect: 1.7 })]);

  it.each([
    [true, ['samples', 'successes']],
    [false, ['samples', 'successes', 'latency', 'quality', 'quality_samples', 'latency_samples']],
  ])('with quotas %s, sends %j', (quotas, sent) => {
    const layout = createLayout({ input: 'signals' }, quotas);
    const privacy = { unit: 'request', clip_norm: requestNorm(layout), noise_variance_numerator: 1 } as const;
    const { vector } = encodeAndReport({ layout, privacy }, totals, (length) => new Uint8Array(length));
    expect(layout.fields.filter((_, f) => vector[f] !== 0).map(({ name }) => name)).toEqual(sent);
  });
});
