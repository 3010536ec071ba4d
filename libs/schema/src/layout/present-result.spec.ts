import { decodeSums } from './decode';
import { defaultFields } from './default-fields';
import { accumulate } from './encode';
import { type RoundLayout } from './layout';
import { withholdNoisyValues } from './noisy-values';
import { presentResult } from './present-result';
import { buildSignedFields, createSignedLayout } from './signed-layout';

const COUNT_ERROR = 30;
const HISTOGRAMS = buildSignedFields(createSignedLayout());
const header = { aggregation_round: 1, cluster_hash: 'ab'.repeat(16), timestamp: '', participant_count: 6 };

/** Repeats each of a model's latencies. The sums are exact, but declare noise. */
function present(fields: RoundLayout['fields'], models: Record<string, [repetitions: number, ...latencies: number[]]>) {
  const keys = Object.keys(models).map((model) => `${model}:t`);
  const layout = { keys, fields, max_requests_per_router: 100_000 } as RoundLayout;
  const rows = Object.entries(models).flatMap(([model, [length, ...latencies]]) =>
    latencies.flatMap((latency_s) => Array.from({ length }, () => ({ model, task: 't', success: true, latency_s }))),
  );
  const noiseVariance = (COUNT_ERROR * fields[0].scale) ** 2;
  const source = { kind: 'sums', sums: accumulate(layout, rows).vector, noiseVariance } as const;
  const stored = { ...decodeSums(layout, source.sums, { noiseVariance, header }), privacy: { unit: 'request' } };
  const served = presentResult(stored, [{ round: 1, timeMs: 0, participants: 6, layout, source }]);
  return { stored, served, latencies: keys.map((key) => served.signal.reward_signals[key].avg_latency) };
}

describe('with linear fields', () => {
  const { stored, served, latencies } = present(defaultFields(), { a: [7200, 0.1], b: [1500, 2.3], c: [7200, 8] });

  it('serves a noisy estimate, but at least two standard errors', () => {
    const floor = 2 * stored.details['a:t'].standard_errors.avg_latency;
    expect(latencies).toEqual([floor, expect.closeTo(2.3, 1), expect.closeTo(8, 1)]);
  });

  it('retains every mark of a withheld latency', () => {
    expect(served.details['b:t'].latency_withheld).toBe(true);
    expect(served).toEqual({ ...withholdNoisyValues(stored), signal: served.signal });
  });

  it('needs neither the sums nor the bounds of a stored result', () => {
    expect(presentResult(stored, [])).toEqual(served);
  });
});

describe('with histograms', () => {
  const scattered: [number, ...number[]] = [50, 0.125, 1, 8, 64];

  it('serves the highest of the three busiest adjacent knots', () => {
    const { served, latencies } = present(HISTOGRAMS, { a: [70, 0.25, 0.5, 1], b: [5000, 8] });
    expect(served.details['a:t'].latency_withheld).toBe(true);
    expect(latencies).toEqual([1, 8]);
  });

  it('serves the highest published latency if no knots stand out', () => {
    expect(present(HISTOGRAMS, { a: scattered, b: [5000, 8], c: [5000, 2] }).latencies).toEqual([8, 8, 2]);
  });

  it('serves the bound if no latency is published', () => {
    expect(present(HISTOGRAMS, { a: scattered }).latencies).toEqual([4096]);
  });

  it.each([
    ['400 requests', 400, 8, ['mean', 'p95']],
    ['5,000 requests', 5000, 8, []],
    ['latencies above the last knot', 5000, 9000, ['mean', 'p50', 'p95']],
  ])('states only the upper bounds that %s support', (_, requests, latency, unbounded) => {
    const { latency_intervals: intervals } = present(HISTOGRAMS, { a: [requests, latency] }).served.details['a:t'];
    expect((['mean', 'p50', 'p95'] as const).filter((name) => !intervals?.[name].high)).toEqual(unbounded);
  });
});
