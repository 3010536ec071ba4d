import { splitSignalKey } from '../signal/key';
import { type RewardObservation } from '../signal/observation';
import { buildWatchKeys } from '../signal/watch-keys';
import { buildSampledFields } from '../stored-rounds/sampled-fields';
import { decodeSums } from './decode';
import { accumulate } from './encode';
import { requestNorm } from './request-norm';
import { encodeRequestTotals } from './encode-totals';
import { KNOTS, selectKnots } from './histogram';
import { type RoundLayout, roundLayoutSchema } from './layout';
import { getChangedRequestFactor } from './request-distance';
import { buildSignedFields, createSignedLayout, getSignedBounds, type SignedLayout } from './signed-layout';

const [WATCHED] = buildWatchKeys(['a', 'b']);
const REQUEST = { model: 'm', task: 't', success: true, latency_s: 1 };

const createLayout = (signed = createSignedLayout(), isSampled = false): RoundLayout =>
  roundLayoutSchema.parse({
    keys: [WATCHED, 'm:t'],
    input: signed.input,
    fields: (isSampled ? buildSampledFields : buildSignedFields)(signed),
    max_requests_per_router: 10_000,
    max_participants: 1000,
    word_bits: 48,
  });

const encode = (layout: RoundLayout, row: RewardObservation): Float64Array => accumulate(layout, [row]).vector;
const sumSquares = (vector: Float64Array): number => vector.reduce((sum, value) => sum + value * value, 0);

/** Returns each knot, its closest neighbours, and values at which the parts round up. */
const listEdges = (knots: readonly number[]): number[] =>
  knots.flatMap((knot) =>
    [1 - 2 ** -53, 1, 1 + 2 ** -52, 1 + 0.5 / 19_200, 1 + 0.5 / 9600, 1.5, 100].map((factor) => knot * factor),
  );

const combine = (key: string, latencies: number[], costs: (number | undefined)[]): RewardObservation[] =>
  latencies.flatMap((latency_s) =>
    costs.flatMap((cost_usd) =>
      [undefined, 0, 0.5, 1].flatMap((quality) =>
        [false, true].map((success) => ({ ...splitSignalKey(key), success, latency_s, cost_usd, tokens: 1, quality })),
      ),
    ),
  );

const SUBSETS = Array.from({ length: 8 }, (_, mask) => [
  'success',
  ...['latency', 'quality', 'cost'].filter((_name, i) => (mask >> i) & 1),
]);
const ODD_UNITS = { units_per_request: 101, max_latency_ms: 7001, max_cost_nano_usd_per_token: 33 };
const listTerms = (input: SignedLayout['input']): SignedLayout[] => [
  ...SUBSETS.map((measures) => createSignedLayout({ input, measures })),
  { ...createSignedLayout({ input }), ...ODD_UNITS },
  createSignedLayout({ input, latencyBoundSeconds: 14_400, costBoundUsdPerToken: 1e-9 }),
  createSignedLayout({ input, latencyBoundSeconds: 0.001, costBoundUsdPerToken: 1 }),
];

describe.each([
  ['requests', false],
  ['signals', false],
  ['requests', true],
] as const)('the sensitivity with input %s (sampled: %s)', (input, isSampled) => {
  const layouts = listTerms(input).map((signed) => createLayout(signed, isSampled));
  const findLongest = (layout: RoundLayout, rows: RewardObservation[]): number =>
    Math.sqrt(Math.max(...rows.map((row) => sumSquares(encode(layout, row)))));

  it('equals the norm of the longest request', () => {
    const rows = [...combine('m:t', listEdges(KNOTS.latency), [10]), ...combine('m:t', [1e6], listEdges(KNOTS.cost))];
    for (const layout of layouts) expect(Math.ceil(findLongest(layout, rows))).toBe(requestNorm(layout));
  });

  it('covers every comparison, and wastes less than 3%', () => {
    for (const layout of layouts) {
      const share = findLongest(layout, combine(WATCHED, [0, 3, 1e6], [undefined, 0, 10])) / requestNorm(layout);
      expect(share).toBeLessThanOrEqual(1);
      expect(share).toBeGreaterThan(0.97);
    }
  });
});

it('covers one more request in a precomputed signal', () => {
  for (const signed of listTerms('signals')) {
    const [layout, bounds] = [createLayout(signed), getSignedBounds(signed)];
    const encodeTotal = (samples: number, sum: number): Float64Array => {
      const counts = { samples, latency_samples: samples, quality_samples: samples, cost_samples: samples };
      const sums = { successes: Math.floor(sum), quality: sum, latency: sum * bounds.latency, cost: sum * bounds.cost };
      return encodeRequestTotals(
        layout,
        { bounds, pairs: { 'm:t': { ...counts, ...sums } } },
        (n) => new Uint8Array(n),
      );
    };
    let longest = 0;
    for (let count = 0; count < 100; count++)
      for (const value of [0, 1]) {
        const [before, after] = [encodeTotal(count, count / Math.PI), encodeTotal(count + 1, count / Math.PI + value)];
        longest = Math.max(longest, sumSquares(after.map((units, i) => units - before[i])));
      }
    expect(longest).toBeLessThanOrEqual(requestNorm(layout) ** 2);
  }
});

it.each([
  ['requests', 'request'],
  ['signals', 'request'],
  ['requests', 'comparison'],
] as const)('with %s, states the largest distance of a changed %s', (input, kind) => {
  const layout = createLayout(createSignedLayout({ input }));
  const rows = combine(kind === 'request' ? 'm:t' : WATCHED, [0, 3, 1e6], [undefined, 0, 1]);
  const vectors = rows.map((row) => encode(layout, row));
  const distances = vectors.flatMap((a) => vectors.map((b) => sumSquares(a.map((units, i) => units - b[i]))));
  expect(getChangedRequestFactor(layout.fields, 1, kind)).toBeCloseTo(
    Math.max(...distances) / requestNorm(layout) ** 2,
    9,
  );
});

describe('decoding', () => {
  const header = { aggregation_round: 1, cluster_hash: 'ab'.repeat(16), timestamp: '', participant_count: 6 };
  function decode(latencies: number[], layout = createLayout(), noiseVariance = 0) {
    const { vector } = accumulate(
      layout,
      latencies.map((latency_s) => ({ ...REQUEST, latency_s })),
    );
    const { signal, details, withheld } = decodeSums(layout, vector, { noiseVariance, header });
    return { ...signal.reward_signals['m:t'], ...details['m:t'], withheld };
  }

  it.each([0.01, 0.3, 86, 574, 2000])('preserves an arithmetic mean of %f s', (mean) => {
    expect(decode([0.1 * mean, 1.9 * mean]).avg_latency / mean).toBeCloseTo(1, 3);
  });

  it('estimates the percentiles of an exponential distribution within 15%', () => {
    const result = decode(Array.from({ length: 1000 }, (_, i) => -Math.log((i + 0.5) / 1000)));
    expect(Math.abs(Number(result.latency_p50) / Math.log(2) - 1)).toBeLessThan(0.15);
    expect(Math.abs(Number(result.latency_p95) / Math.log(20) - 1)).toBeLessThan(0.15);
  });

  it('states the knot above which it omits rare requests', () => {
    const result = decode([...Array<number>(99).fill(3), 600], createLayout(), 19_200 ** 2);
    expect(result).toMatchObject({ avg_latency: 3, highest_knots: { avg_latency: 4 } });
    expect(result.withheld).toContainEqual({ key: 'm:t', measure: 'cost_efficiency', reason: 'noise' });
  });

  it('uses the slowest placeholder if latency is not collected', () => {
    const result = decode([1], createLayout(createSignedLayout({ measures: ['success'] })));
    expect(result).toMatchObject({ success_rate: 1, avg_latency: 4096, latency_withheld: true });
  });

  it('selects peaks and their unbroken runs of neighbours', () => {
    expect(selectKnots([4, 1, 2, 2, 5, 3, 1.9, 4.9], 1).map(Number)).toEqual([0, 0, 1, 1, 1, 1, 0, 0]);
  });
});

describe('the schema of a round', () => {
  const layout = createLayout();
  const shorter = layout.fields.slice(0, -1);

  it.each([
    ['a missing knot', { fields: shorter }],
    ['a knot with its own scale', { fields: [...shorter, { ...shorter.at(-1), scale: 99_999, bound_units: 99_999 }] }],
    ['histograms without an input', { input: undefined }],
  ])('rejects %s', (_, change) => {
    expect(roundLayoutSchema.safeParse({ ...layout, ...change }).success).toBe(false);
  });
});

it.each([
  { measures: ['latency'] },
  { measures: ['success', 'size'] },
  { latencyBoundSeconds: 0 },
  { latencyBoundSeconds: 1e5 },
  { costBoundUsdPerToken: 1.5e-9 },
])('rejects the settings %j', (options) => {
  expect(() => createSignedLayout(options)).toThrow(/^invalid .*: expected .*, got /);
});
