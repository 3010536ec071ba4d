import { gaussianFrom, uniform } from '@secagg/test-support/random';
import { type RewardObservation } from '../signal/observation';
import { defaultFields } from '../stored-rounds/unsigned-fields';
import { accumulate } from './encode';
import { type FieldSpec } from './fields';
import { type RoundLayout } from './layout';
import { addRounds, decodeTotals } from './pool-rounds';
import { presentResult } from './present-result';
import { buildSignedFields, createSignedLayout } from './signed-layout';
import { computeTotalErrors } from './total-errors';

const HEADER = { aggregation_round: 1, cluster_hash: '', participant_count: 0, timestamp: '' };
const HISTOGRAMS = buildSignedFields(createSignedLayout());

const createRows = (length: number, latency_s: number, cost_usd: number, model = 'a'): RewardObservation[] =>
  Array.from({ length }, () => ({ model, task: 'chat', success: true, latency_s, cost_usd, tokens: 1e6 }));

/** The sums are exact, but declare a noise of `noise` requests at each knot of cost. */
function decode(fields: readonly FieldSpec[], rows: readonly RewardObservation[], noise = 0) {
  const layout = { keys: ['a:chat', 'b:chat'], fields, max_requests_per_router: 100_000 } as RoundLayout;
  const noiseVariance = (noise * (fields.find(({ name }) => name === 'cost_knot')?.scale ?? 0)) ** 2;
  const source = { kind: 'sums', sums: accumulate(layout, rows).vector, noiseVariance } as const;
  const rounds = [{ round: 1, timeMs: 0, participants: 6, layout, source }];
  const totals = addRounds(rounds);
  const result = presentResult({ ...decodeTotals(layout, totals, HEADER), privacy: { unit: 'request' } }, rounds);
  return { result, errors: Object.fromEntries(computeTotalErrors(result, layout, totals)) };
}

const computeErrors = (...args: Parameters<typeof decode>) => decode(...args).errors;

it('assumes the largest deviation for linear fields', () => {
  const errors = computeErrors(defaultFields({ cost: true }), createRows(400, 6, 10))['a:chat'];
  // sqrt(6 * (60 - 6) / 400) and sqrt(10 * (100 - 10) / 400)
  expect(errors.avg_latency).toBeCloseTo(0.9, 3);
  expect(1e6 * errors.cost_efficiency!).toBeCloseTo(1.5, 3);
});

it("uses a histogram's own deviation", () => {
  const errors = computeErrors(HISTOGRAMS, [...createRows(300, 2, 1), ...createRows(100, 4, 8)])['a:chat'];
  // numpy.std([2] * 300 + [4] * 100) / 20 and numpy.std([1] * 300 + [8] * 100) / 20
  expect(errors.avg_latency).toBeCloseTo(0.0433, 4);
  expect(1e6 * errors.cost_efficiency!).toBeCloseTo(0.15155, 4);
});

it.each(['latency_p50', 'latency_p95'] as const)(
  'covers the variation of %s between samples, at most twice',
  (quantity) => {
    const gaussian = gaussianFrom(uniform(1));
    const samples = Array.from({ length: 100 }, () => {
      const rows = createRows(400, 3, 1).map((row) => ({ ...row, latency_s: 3 * Math.exp(0.8 * gaussian()) }));
      const { result, errors } = decode(HISTOGRAMS, rows);
      return { value: result.details['a:chat'][quantity]!, error: errors['a:chat'][quantity]! };
    });
    const average = (values: number[]): number => values.reduce((sum, value) => sum + value) / values.length;
    const mean = average(samples.map(({ value }) => value));
    const deviation = Math.sqrt(average(samples.map(({ value }) => (value - mean) ** 2)));
    const ratio = average(samples.map(({ error }) => error)) / deviation;
    expect(ratio).toBeGreaterThan(0.9);
    expect(ratio).toBeLessThan(2);
  },
);

it('has no error for the latency or cost of 19 requests', () =>
  expect(Object.keys(computeErrors(HISTOGRAMS, createRows(19, 2, 1))['a:chat'])).toEqual(['success_rate']));

it('allows for expensive requests that only a busier model shows', () => {
  const createMix = (length: number, model: string) => [
    ...createRows(0.98 * length, 2, 1, model),
    ...createRows(0.02 * length, 2, 64, model),
  ];
  const errors = computeErrors(HISTOGRAMS, [...createMix(10_000, 'a'), ...createMix(1000, 'b')], 10);
  // The quiet model shows a mean of 1 instead of 0.98 + 0.02 * 64 = 2.26. The allowance is two standard errors.
  expect(1e6 * errors['b:chat'].cost_efficiency!).toBeCloseTo(0.63, 3);
});

describe('if the busiest model is free for most requests', () => {
  const busiest = [...createRows(9900, 2, 0), ...createRows(100, 2, 8)];

  it('does not scale its hidden requests with a price', () => {
    const errors = computeErrors(HISTOGRAMS, [...busiest, ...createRows(1000, 2, 4, 'b')], 10);
    // This is the error of the noise alone: 10 / 1000 * 2 * (2 * 4 - 4).
    expect(1e6 * errors['b:chat'].cost_efficiency!).toBeCloseTo(0.08, 3);
  });

  it('allows for them at an equal model that looks free', () => {
    const quiet = [...createRows(990, 2, 0, 'b'), ...createRows(10, 2, 8, 'b')];
    const errors = computeErrors(HISTOGRAMS, [...busiest, ...quiet], 10);
    // The quiet model shows a mean of 0 instead of 0.08.
    expect(1e6 * errors['b:chat'].cost_efficiency!).toBeCloseTo(0.04, 3);
  });
});
