import { UnsafeDraw, unsafeSeededRandom } from '@secagg/test-support/random';
import { type RewardObservation } from '../signal/observation';
import { type RequestSignal } from '../signal/request-signal';
import { sumRequestSignal } from '../signal/totals';
import { accumulate, encodeSignal } from './encode';
import { requestNorm } from './request-norm';
import { encodeRequestTotals } from './encode-totals';
import { type RoundLayout } from './layout';
import { buildSignedFields, createSignedLayout } from './signed-layout';

const LIMIT = 8;
const fields = buildSignedFields(createSignedLayout({ input: 'signals', measures: ['success', 'latency'] }));
const layout: RoundLayout = {
  keys: ['a:t', 'b:t'],
  fields,
  max_requests_per_pair: LIMIT,
  max_requests_per_router: 2 * LIMIT,
  max_participants: 10,
  word_bits: 48,
};
const random = new UnsafeDraw('signals');

const createRequests = (model: string, length: number): RewardObservation[] =>
  Array.from({ length }, () => ({ model, task: 't', success: random.chance(0.8), latency_s: random.pick([0, 1, 60]) }));

function createSignal(...pairs: RewardObservation[][]): RequestSignal {
  const entries = pairs.map((rows) => {
    const entry = {
      total_samples: rows.length,
      success_rate: rows.filter(({ success }) => success).length / rows.length,
      avg_latency: rows.reduce((sum, row) => sum + row.latency_s!, 0) / rows.length,
    };
    return [`${rows[0].model}:t`, entry] as const;
  });
  return { request_bounds: { latency_s: 60 }, reward_signals: Object.fromEntries(entries) } as RequestSignal;
}

it('accumulates observations up to the limit of each pair', () => {
  expect(accumulate(layout, [...createRequests('a', LIMIT), ...createRequests('b', LIMIT)]).taken).toBe(2 * LIMIT);
  expect(() => accumulate(layout, createRequests('a', LIMIT + 1))).toThrow('of a:t for one round (limit: 8)');
});

it('scales only the pairs of a signal that exceed the limit', () => {
  const { vector, scaledBy } = encodeSignal(layout, createSignal(createRequests('a', 80), createRequests('b', 3)));
  expect([vector[0] / fields[0].scale, vector[fields.length] / fields[0].scale, scaledBy]).toEqual([LIMIT, 3, 0.1]);
});

it("counts a signal's quality for at most the limit on scores", () => {
  const pairs = { models: ['a'], maxRequests: LIMIT, quotas: true, maxScores: 3 };
  const limited = {
    ...layout,
    fields: buildSignedFields(createSignedLayout({ measures: ['success', 'quality'], pairs })),
  };
  const entry = { total_samples: 6, success_rate: 1, avg_latency: 1, quality_score: 1 };
  const rows = createRequests('a', 6).map((row, i) => ({ ...row, success: true, ...(i < 3 && { quality: 1 }) }));
  expect(encodeSignal(limited, { reward_signals: { 'a:t': entry } }).vector).toEqual(accumulate(limited, rows).vector);
});

it.each([2, LIMIT, LIMIT + 1, LIMIT + 2, 60])("bounds the effect of each of a signal's %i requests", (count) => {
  const others = createRequests('a', 30);
  const encode = (rows: RewardObservation[]): Float64Array =>
    encodeRequestTotals(layout, sumRequestSignal(createSignal(others, rows)), unsafeSeededRandom('offsets'));
  const norm = requestNorm(layout);
  const bound = count <= LIMIT ? norm : (2 * norm * LIMIT) / count + 2 * Math.sqrt(fields.length);
  for (let repetition = 0; repetition < 10; repetition++) {
    const rows = createRequests('b', count);
    const all = encode(rows);
    for (const removed of rows) {
      const change = encode(rows.filter((row) => row !== removed)).map((units, i) => units - all[i]);
      expect(Math.hypot(...change.subarray(0, fields.length))).toBe(0);
      expect(Math.hypot(...change)).toBeLessThanOrEqual(bound);
    }
  }
});
